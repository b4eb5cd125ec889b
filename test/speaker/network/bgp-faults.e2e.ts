/** The BGP engine with several faulty routers at once. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { sessionConfig } from "../bgp/protocol/fixtures.ts";
import { EngineProcess, eventually } from "./bgp-harness.ts";
import { buildNamespaces, CLIENT_NS, NamespaceProcess, NODE_NS, removeNamespaces } from "./namespaces.ts";

jest.setTimeout(60_000);

let routers: NamespaceProcess<{ readonly name: string; readonly notification?: string }>;
let engine: EngineProcess;

beforeAll(async () => {
  if (process.getuid?.() !== 0) throw new Error("this test needs root, for network namespaces");
  buildNamespaces();
  routers = new NamespaceProcess(CLIENT_NS, "test/speaker/network/fixtures/bgp-faulty-router.ts", []);
  engine = new EngineProcess(NODE_NS);
  await Promise.all([routers.waitFor(({ name }) => name === "ready", 0, 30_000), engine.metrics()]);
});

afterAll(async () => {
  await engine?.end();
  await routers?.end();
  removeNamespaces();
});

test("each fault affects only its own session, and keeps one status across retries", async () => {
  const configs = [
    ...["flood", "garbage", "silent", "reset", "refused"].map((peer, index) =>
      sessionConfig("192.0.2.9", { peer, port: 1_790 + index, holdSeconds: 3 }),
    ),
    sessionConfig("198.51.100.9", { peer: "no-route" }),
    sessionConfig("fe80::9%missing", { peer: "no-interface" }),
  ];
  engine.configure(configs, ["203.0.113.1"]);
  await routers.waitFor(({ name, notification }) => name === "silent" && notification === "0400", 0, 20_000);
  expect(routers.messages).toContainEqual({ name: "garbage", notification: "0101" });

  const history = (index: number) =>
    engine.messages
      .flatMap(({ sessions }) => sessions?.[index]?.reason ?? [])
      .filter((reason, at, all) => reason !== (all[at - 1] ?? "Connecting"));
  await eventually(() => expect(history(2).slice(0, 3)).toEqual(["", "HoldTimerExpired", ""]));
  expect([0, 1, 3, 4, 5, 6].map(history)).toEqual(
    ["", "ProtocolError", "ClosedByRouter", "Refused", "Unreachable", "Unreachable"].map((reason) => [reason]),
  );

  const metrics = await engine.metrics();
  const labels = (peer: string) => `peer="${peer}",address="192.0.2.9"`;
  expect(metrics).toContain(`berth_speaker_bgp_session_up{${labels("flood")}} 1`);
  expect(metrics).toContain(`berth_speaker_bgp_session_up{${labels("refused")}} 0`);
  expect(metrics).toContain(`berth_speaker_bgp_routes{${labels("flood")}} 1`);
  expect(metrics).toContain(`berth_speaker_bgp_session_downs_total{${labels("silent")},reason="HoldTimerExpired"}`);
  expect(metrics).toMatch(new RegExp(`messages_total{${labels("flood")},direction="received",type="update"} \\d{5}`));

  // These routers never close their side, which must not keep the engine from stopping.
  await engine.stop("withdraw");
  await routers.waitFor(({ name, notification }) => name === "flood" && notification === "0602");
  expect(engine.child.exitCode).toBe(0);
});
