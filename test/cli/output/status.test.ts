/** Tests the CLI's output. */

import { describe, expect, test } from "@jest/globals";
import { parseSubject } from "../../../cli/cluster/subject.ts";
import { watchMoves } from "../../../cli/commands/watch.ts";
import { renderExplanation } from "../../../cli/explain/render.ts";
import { renderStatus } from "../../../cli/output/status.ts";
import { formatTable, formatUsageBar } from "../../../cli/output/text.ts";
import { detectMove, formatMove } from "../../../controller/view/moves.ts";
import { buildStatus } from "../../../controller/view/status.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { controller, must, node, pool, service, speaker, type VipParts, vip } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, loadSubject } from "../fixtures.ts";

const NOW_MS = Date.parse("2026-01-01T00:03:12Z");
const noColour = (_: string, text: string): string => text;

test("status: prints a healthy cluster", async () => {
  const { snapshot } = await loadSubject(HEALTHY_CLUSTER, "web");
  expect(renderStatus(buildStatus(snapshot), false, NOW_MS, noColour).split("\n")).toEqual([
    "✓ No problems found",
    "",
    "POOL  MODE                IN USE       ADDRESSES",
    "lan   Layer2  █████░░░░░  1 of 2 IPv4  10.0.0.10-10.0.0.11",
    "",
    "ADDRESS    SERVICE      STATUS     NODE  INTERFACE  SINCE",
    "10.0.0.10  default/web  Announced  n1    eth0       3m12s",
    "",
    "NODE  SPEAKER  ADDRESSES",
    "n1    runs     1",
    "n2    runs     0",
  ]);
});

test("status: lists problems first, each with a remedy", async () => {
  const lists = {
    ...HEALTHY_CLUSTER,
    ippools: [pool("lan", ["10.0.0.10-10.0.0.11"]), pool("large", ["fd00::/64"])],
    services: [service("web", { condition: ["PoolExhausted", "full"] }), service("new")],
    nodes: [node("n1"), node("n2"), node("n3")],
    leases: [speaker("n1"), speaker("n2", 300_000), controller(300_000)],
  };
  const { snapshot } = await loadSubject(lists, "web");
  const text = renderStatus(buildStatus(snapshot), true, NOW_MS, noColour);
  expect(text.split("\n").slice(0, 7)).toEqual([
    '✗ No controller is active. If the pod is running (kubectl -n berth-system get pods -o wide), read its log: kubectl -n berth-system logs POD. "Unauthorized" means invalid credentials, as after its ServiceAccount was recreated: delete the pod',
    "    default/new",
    "✗ No speaker is running on n3. Check: kubectl -n berth-system get pods -o wide",
    '✗ The speaker on n2 is not renewing its Lease. If the pod is running (kubectl -n berth-system get pods -o wide), read its log: kubectl -n berth-system logs POD. "Unauthorized" means invalid credentials, as after its ServiceAccount was recreated: delete the pod. If the log shows connection errors, kube-proxy\'s rules are probably missing, as after a firewall reload: restart kube-proxy on the node',
    "✗ full",
    "    default/web",
    "",
  ]);
  expect(text).toContain("0 of a large IPv6 range");
  expect(text).toMatch(/first-holder +02:00:00:00:00:01 +lan +80\/TCP\n/);
});

test("status: leaves no cell empty for an address that was never announced", async () => {
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, virtualips: [vip("10.0.0.10", "web")] }, "web");
  const text = renderStatus(buildStatus(snapshot), false, NOW_MS, noColour);
  expect(text).toMatch(/^10\.0\.0\.10 +default\/web +NoHolder( +<none>){3}$/m);
});

describe("status: a pending Service without a class or Berth's condition", () => {
  const assigned = { ip: "10.0.0.10", condition: ["Assigned", ""] } as const;
  const spec = { loadBalancerClass: "berth.dev/l2" };
  const problemsBeside = async (...others: readonly Json[]) => {
    const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, services: [service("theirs"), ...others] }, "theirs");
    return buildStatus(snapshot).problems;
  };

  test("is not a problem if the controller has processed only Services of Berth's class", async () => {
    expect(await problemsBeside(service("web", { ...assigned, spec }), service("ours", { spec }))).toEqual([
      "default/ours: The controller has not yet processed the Service",
    ]);
  });

  test.each([
    ["another Service without a class", [service("web", assigned)]],
    ["no Service at all", []],
  ])("is reported if the controller has processed %s", async (_, others) => {
    expect(await problemsBeside(...others)).toEqual([
      expect.stringMatching(/^default\/theirs: .*BERTH_CLASS_LESS=false$/),
    ]);
  });
});

test("status: marks a drained node in every output format", async () => {
  const drained = node("n2", {}, { "berth.dev/drained": "2026-01-01T00:00:00Z" });
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, nodes: [node("n1"), drained] }, "web");
  const status = buildStatus(snapshot);
  const note = "drained: announces only if no other node can (undo with kubectl berth undrain)";
  expect(status.nodes.map(({ notes }) => notes)).toEqual([[], [note]]);
  for (const isWide of [false, true])
    expect(renderStatus(status, isWide, NOW_MS, noColour)).toContain(`n2    runs     0          ${note}`);
});

test("keeps control characters in user-supplied text from reaching the terminal", () => {
  const links = [{ what: "Service", state: "broken", lines: ["\u001b[2Jgone"] }] as const;
  const text = renderExplanation({ subject: "web\u0007", links, conclusion: "a\nb" }, noColour);
  expect(text).toBe("web\\x07\n  ✗ Service  \\x1b[2Jgone\n\n→ a\\x0ab");
  expect(formatTable(["A"], [["\u009b1m"]])).toEqual(["A", "\\x9b1m"]);
});

test.each([
  [0, 0],
  [0.001, 1],
  [0.5, 5],
  [0.999, 9],
  [1, 10],
])("draws the usage bar for a pool with utilisation %d", (share, blocks) => {
  expect(formatUsageBar(share)).toBe("█".repeat(blocks).padEnd(10, "░"));
});

describe("describes moves", () => {
  const one = (parts: VipParts) => must(parseVirtualIP(vip("10.0.0.10", "web", parts)));
  const free = one({});
  const held = one({ holder: "n1" });
  const moved = { ...held, holder: { ...must(held.holder), node: "n2", epoch: 2, reason: "holder-unreachable" } };
  test.each([
    ["new", undefined, free, "was assigned"],
    ["an address that gets its first holder", free, held, "<none> → n1 (first-holder)"],
    ["moved", held, moved, "n1 → n2 (holder-unreachable)"],
    ["ignores a change of conditions", held, { ...held, conditions: [] }, undefined],
    ["gone", held, undefined, "was released"],
  ])("%s", (_, before, after, text) => {
    const move = detectMove(before, after);
    expect(move && formatMove(move)).toBe(text && `10.0.0.10 (default/web)  ${text}`);
  });
});

test("watch: does not report existing addresses as moves", async () => {
  const lines: string[] = [];
  const { promise: listed, resolve } = Promise.withResolvers<void>();
  const stop = watchMoves(fakeApiFor(HEALTHY_CLUSTER), (line) => {
    lines.push(line);
    if (line.includes("Watching")) resolve();
  });
  await listed;
  stop();
  expect(lines).toEqual(["Watching 1 address(es) for moves. Press Ctrl+C to stop"]);
});

describe("resolves the subject argument", () => {
  test.each(["web", "svc/web", "service/web", "Services/web", "default/web", " svc/web "])("%s", async (text) => {
    const { subject } = await loadSubject(HEALTHY_CLUSTER, text);
    expect(subject).toMatchObject({ service: { meta: { name: "web" } } });
  });
  test.each(["10.0.0.10", "10.0.0.10/32", "[fd00::1]"])("%s", async (text) => {
    expect((await loadSubject(HEALTHY_CLUSTER, text)).subject).toHaveProperty("ip");
  });
  test("points to a Service of that name in another namespace", async () => {
    const { snapshot } = await loadSubject(HEALTHY_CLUSTER, "web");
    expect(parseSubject("web", "shop", snapshot.services)).toMatchObject({
      reason: expect.stringContaining("-n default"),
    });
    expect(parseSubject("wab", "shop", snapshot.services)).toMatchObject({
      reason: expect.stringContaining("shop/wab"),
    });
  });
});

test("status: tells a speaker that has never seen kube-proxy from one whose kube-proxy is failing", async () => {
  const waiting = (name: string, unseenBy: string) =>
    speaker(name, 0, { "berth.dev/proxy-ready": "false", "berth.dev/proxy-unseen-by": unseenBy });
  const leases = [waiting("n1", "n1/1"), waiting("n2", ""), controller()];
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, leases }, "web");
  expect(buildStatus(snapshot).nodes.map(({ notes }) => notes)).toEqual([
    [expect.stringMatching(/^starting/)],
    ["kube-proxy is not ready"],
  ]);
});
