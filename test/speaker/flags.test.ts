import { afterEach, describe, expect, test } from "@jest/globals";
import { readSpeakerFlags, speakerCommand } from "../../speaker/flags.ts";

const before = { ...process.env };
afterEach(() => {
  process.env = { ...before };
});

function read(args: readonly string[], env: Readonly<Record<string, string>> = {}): unknown {
  Object.assign(process.env, env);
  const output: string[] = [];
  const command = speakerCommand()
    .exitOverride()
    .configureOutput({ writeErr: (text) => output.push(text), writeOut: (text) => output.push(text) });
  try {
    return readSpeakerFlags(["node", "speaker", ...args], command);
  } catch {
    return output.join("");
  }
}

describe("flags of the speaker", () => {
  test("a node name is enough", () => {
    for (const name of ["NODE_NAME", "POD_NAME", "POD_UID", "POD_NAMESPACE"]) delete process.env[name];
    expect(read(["--node-name", "n1"])).toMatchObject({
      nodeName: "n1",
      namespace: "berth-system",
      healthPort: 7473,
      probePort: 17473,
      healthHost: "",
      logLevel: "info",
      uplinkCheck: false,
      announceEvery: 0,
      strictExcludeLabel: false,
      keepConnections: false,
      connectionDrainSeconds: 3600,
      answerPing: false,
      avoidDeadNodes: false,
    });
  });

  test.each([
    ["NODE_NAME", "n2", "nodeName", "n2"],
    ["POD_NAMESPACE", "berth", "namespace", "berth"],
    ["POD_UID", "u", "podUid", "u"],
    ["POD_NAME", "p", "podName", "p"],
    ["BERTH_LOG_LEVEL", "debug", "logLevel", "debug"],
    ["BERTH_HEALTH_PORT", "9000", "healthPort", 9000],
    ["BERTH_PROBE_PORT", "9001", "probePort", 9001],
    ["BERTH_HEALTH_HOST", "127.0.0.1", "healthHost", "127.0.0.1"],
    ["BERTH_KUBECONFIG", "/k", "kubeconfig", "/k"],
    ["BERTH_UPLINK_CHECK", "true", "uplinkCheck", true],
    ["BERTH_ANNOUNCE_EVERY", "60", "announceEvery", 60],
    ["BERTH_STRICT_EXCLUDE_LABEL", "true", "strictExcludeLabel", true],
    ["BERTH_KEEP_CONNECTIONS", "true", "keepConnections", true],
    ["BERTH_CONNECTION_DRAIN_SECONDS", "60", "connectionDrainSeconds", 60],
    ["BERTH_ANSWER_PING", "true", "answerPing", true],
    ["BERTH_AVOID_DEAD_NODES", "all", "avoidDeadNodes", "all"],
    ["BERTH_AVOID_DEAD_NODES", "true", "avoidDeadNodes", true],
  ])("%s=%s is read", (variable, text, flag, value) => {
    expect(read(variable === "NODE_NAME" ? [] : ["--node-name", "n1"], { [variable]: text })).toMatchObject({
      [flag]: value,
    });
  });

  test.each([
    [["--node-name", ""], "--node-name"],
    [["--node-name", "n", "--health-port", "0"], "--health-port"],
    [["--node-name", "n", "--probe-port", "0"], "--probe-port"],
    [["--node-name", "n", "--health-port", "7e3"], "--health-port"],
    [["--node-name", "n", "--log-level", "loud"], "--log-level"],
    [["--node-name", "n", "--uplink-check", "yes"], "--uplink-check"],
    [["--node-name", "n", "--announce-every", "1m"], "--announce-every"],
    [["--node-name", "n", "--strict-exclude-label", "1"], "--strict-exclude-label"],
    [["--node-name", "n", "--connection-drain-seconds", "0"], "--connection-drain-seconds"],
    [["--node-name", "n", "--colour"], "--colour"],
    [["--node-name", "n", "more"], "too many arguments"],
  ])("rejects %j and names the flag", (args, named) => {
    expect(read(args)).toMatch(new RegExp(`error: .*${named}`));
  });

  test("every flag is in the help, with its variable", () => {
    // Lines are wrapped anywhere between words.
    const help = speakerCommand().helpInformation().replace(/\s+/g, " ");
    expect(help).toContain("--version");
    for (const option of speakerCommand().options.filter(({ long }) => long !== "--version")) {
      expect(help).toContain(option.long);
      expect(help).toContain(`env: ${option.envVar}`);
    }
  });
});
