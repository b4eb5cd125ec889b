import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { loadKubeConfig } from "../../../lib/kube/kubeconfig.ts";
import { createLogger } from "../../../lib/runtime/log.ts";
import { json, startFakeServer } from "./fake-server.ts";

let directory = "";
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "berth-kubeconfig-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Writes a kubeconfig for one user and returns its path. */
function write(user: object, server = "https://127.0.0.1:1", cluster: object = {}): string {
  const file = join(directory, "kubeconfig");
  const clusters = [{ name: "c", cluster: { server, "insecure-skip-tls-verify": true, ...cluster } }];
  const contexts = [{ name: "c", context: { cluster: "c", user: "u" } }];
  writeFileSync(file, JSON.stringify({ clusters, users: [{ name: "u", user }], contexts, "current-context": "c" }));
  return file;
}

describe("loadKubeConfig", () => {
  const helpers = [
    ["exec", { exec: { command: "log-me-in" } }, "with exec"],
    ["a provider", { "auth-provider": { name: "oidc", config: { "id-token": "x" } } }, "with auth-provider oidc"],
  ] as const;
  test.each(helpers)("a user who logs in through %s is rejected", (_, user, expected) => {
    const file = write(user);
    expect(() => loadKubeConfig(file)).toThrow(
      expect.objectContaining({ code: "bad-config", message: expect.stringContaining(expected) }),
    );
  });

  test("allows only exec login plugins, and only for interactive use", () => {
    const at = { isInteractive: true };
    expect(loadKubeConfig(write({ exec: { command: "log-me-in" } }), at).getCurrentUser()).toMatchObject({ name: "u" });
    expect(() => loadKubeConfig(write({ "auth-provider": { name: "oidc" } }), at)).toThrow("with auth-provider oidc");
  });

  test("reports that a proxy or a prompt requires kubectl", () => {
    const at = { isInteractive: true };
    const prompting = write({ exec: { command: "log-me-in", interactiveMode: "Always" } });
    expect(() => loadKubeConfig(prompting, at)).toThrow("with exec, which requires kubectl");
    const proxied = write({}, undefined, { "proxy-url": "http://127.0.0.1:2" });
    expect(() => loadKubeConfig(proxied, at)).toThrow("sets proxy-url, which requires kubectl");
    expect(() => loadKubeConfig(proxied)).toThrow("sets proxy-url, which is not supported");
  });

  test.each([
    ["is empty", ""],
    ["has only a comment", "# nothing yet\n"],
    ["has incomplete entries", "contexts: [{ name: x, context: { cluster: '' } }]\nclusters: [{ name: x }]\n"],
  ])("accepts a file in KUBECONFIG that %s", (_, content) => {
    const other = join(directory, "other");
    writeFileSync(other, content);
    const before = process.env;
    process.env = { KUBECONFIG: [other, write({})].join(delimiter) };
    try {
      expect(loadKubeConfig(undefined).getCurrentCluster()?.server).toBe("https://127.0.0.1:1");
      expect(() => loadKubeConfig(other)).toThrow("no current context with a cluster");
    } finally {
      process.env = before;
    }
  });

  test("reports a missing kubeconfig as bad-config", () => {
    expect(() => loadKubeConfig("/nonexistent/kubeconfig")).toThrow(expect.objectContaining({ code: "bad-config" }));
  });

  test("suggests a remedy when there is no kubeconfig outside a pod", () => {
    const before = process.env;
    process.env = { HOME: directory };
    try {
      expect(() => loadKubeConfig(undefined)).toThrow(
        expect.objectContaining({ code: "bad-config", message: expect.stringContaining("--kubeconfig FILE") }),
      );
    } finally {
      process.env = before;
    }
  });

  test("reports the position of a syntax error without logging the file's content", () => {
    const file = join(directory, "kubeconfig");
    writeFileSync(file, "users:\n- name: u\n  user:\n    token: hunter2\n   client: bad\n");
    const lines: string[] = [];
    const log = createLogger({ name: "c", level: "debug", sink: { write: (line) => lines.push(line) } });
    try {
      loadKubeConfig(file);
    } catch (error) {
      log.error({ error }, "Failed to start controller");
    }
    expect(lines.join("")).toContain("bad indentation of a mapping entry (5:4)");
    expect(lines.join("")).not.toContain("hunter2");
  });

  test("prefers earlier files in KUBECONFIG, as kubectl does, and skips missing ones", () => {
    const named = (name: string, cluster: string): string => {
      const file = join(directory, name);
      const clusters = [{ name: "c", cluster: { server: `http://${cluster}` } }];
      const contexts = ["c", name].map((one) => ({ name: one, context: { cluster: "c", user: "u" } }));
      writeFileSync(
        file,
        JSON.stringify({ clusters, users: [{ name: "u", user: {} }], contexts, "current-context": name }),
      );
      return file;
    };
    const before = process.env;
    process.env = { KUBECONFIG: ["missing", named("first", "a"), named("second", "b")].join(delimiter) };
    try {
      const config = loadKubeConfig(undefined);
      expect(config.getCurrentContext()).toBe("first");
      expect(config.getCurrentCluster()?.server).toBe("http://a");
      expect(config.getContexts().map(({ name }) => name)).toEqual(["c", "first", "second"]);
      process.env = { KUBECONFIG: "missing" };
      expect(() => loadKubeConfig(undefined)).toThrow("cannot read the kubeconfig missing");
    } finally {
      process.env = before;
    }
  });

  test("reports a missing token file as bad-config", () => {
    const file = write({ tokenFile: "token" });
    const message = expect.stringContaining(join(directory, "token"));
    expect(() => loadKubeConfig(file)).toThrow(expect.objectContaining({ code: "bad-config", message }));
  });
});

describe("a user's tokenFile", () => {
  /** The credentials sent before and after the token in the file is rotated. */
  async function loginsOf(user: object, load: (file: string) => ReturnType<typeof loadKubeConfig>) {
    let accepted = "Bearer first";
    const server = await startFakeServer(({ headers }, response) =>
      json(response, headers["authorization"] === accepted ? 200 : 401, {}),
    );
    mkdirSync(join(directory, "secrets"));
    writeFileSync(join(directory, "secrets/token"), "first\n");
    const config = load(write(user, server.config().getCurrentCluster()?.server));
    const api = createKubeApi({ config, userAgent: "berth-test/0" });
    try {
      await api.get("/a");
      writeFileSync(join(directory, "secrets/token"), "second\n");
      accepted = "Bearer second";
      await expect(api.get("/a")).rejects.toMatchObject({ status: 401 });
      await api.get("/a");
      return server.seen.map(({ headers }) => headers["authorization"]);
    } finally {
      api.closeConnections();
      await server.close();
    }
  }
  const logins = ["Bearer first", "Bearer first", "Bearer second"];

  test("is resolved relative to the kubeconfig and reread when it changes", async () => {
    expect(await loginsOf({ tokenFile: "secrets/token" }, loadKubeConfig)).toEqual(logins);
  });

  test("takes precedence over an inline token", async () => {
    expect(await loginsOf({ token: "old", tokenFile: "secrets/token" }, loadKubeConfig)).toEqual(logins);
  });

  test("also works for a file named in KUBECONFIG", async () => {
    const before = process.env["KUBECONFIG"];
    const load = (file: string) => {
      process.env["KUBECONFIG"] = file;
      return loadKubeConfig(undefined);
    };
    try {
      expect(await loginsOf({ tokenFile: "secrets/token" }, load)).toEqual(logins);
    } finally {
      if (before === undefined) delete process.env["KUBECONFIG"];
      else process.env["KUBECONFIG"] = before;
    }
  });
});
