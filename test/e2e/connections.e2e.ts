/** Tests keepConnections, answerPing and `kubectl berth rebalance`. The tests run in order and change the settings. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { CONNECTIONS, ConnectionsFixture, ns } from "../bench/connections/fixture.ts";
import { SCENARIOS } from "../bench/connections/scenarios.ts";
import { HttpClient, unusedPorts } from "../speaker/nftables/http-client.ts";
import { berthNamespace, target } from "./berth.ts";
import { useBerth } from "./fixture.ts";
import { pool, service } from "./manifests.ts";

const ALL_SURVIVE = { open: { ok: CONNECTIONS }, lost: {} };
const ALL_RESET = { "connection reset by peer": CONNECTIONS };

const { lab, berth, onCleanUp } = useBerth();
const fixture = new ConnectionsFixture(berth);

beforeAll(() => fixture.build(), 600_000);

onCleanUp(async () => {
  await fixture.clear();
  await berth.kubectl("-n", berthNamespace, "delete", "daemonset", "berth-speaker", "--cascade=foreground");
  for (const { name } of lab.nodes) await deleteTables(name);
  await berth.install();
});

async function deleteTables(node: string): Promise<void> {
  for (const family of ["ip", "ip6"]) await lab.exec(node, ["nft", "delete", "table", family, "berth"]);
}

const tablesOn = async (node: string) => (await lab.exec(node, ["nft", "list", "tables"])).stdout.match(/\w+ berth/g);

const rulesOn = async (node: string) => (await lab.exec(node, ["nft", "list table ip berth"])).stdout;

async function isPingAnswered(host: string, address: string): Promise<boolean> {
  const { stdout } = await lab.exec(host, ["ping", "-n", "-c1", "-W1", address]);
  return stdout.includes(`bytes from ${address}:`);
}

describe("without the capability", () => {
  test("by default there is no table and no reply to ping, and rebalance warns of resets", async () => {
    await fixture.moveTo("n1");
    expect(await tablesOn("n1")).toBeNull();
    expect(await isPingAnswered("c1", fixture.movable[0] ?? "")).toBe(false);
    const before = await berth.snapshot();
    expect(await fixture.cli("rebalance", "--dry-run")).toMatch(
      /^Moving .* resets open connections.*n1 2, n2 2, n3 2 \(dry run\)\n$/s,
    );
    expect(await berth.snapshot()).toEqual(before);
  });

  test("the settings change nothing, and an event and doctor say why", async () => {
    await berth.setSpeakerEnv("BERTH_KEEP_CONNECTIONS=true", "BERTH_ANSWER_PING=true");
    const problem = "keepConnections does not work: the speaker lacks the NET_ADMIN capability";
    await lab.waitUntil("doctor's warning", async () =>
      (await fixture.cli("doctor")).includes(`Nodes n1, n2, n3: ${problem}`),
    );
    expect(await berth.kubectl("describe", "node", "n3")).toMatch(RegExp(`NftablesUnavailable.*${problem}`));
    expect(await SCENARIOS["move"]?.(fixture)).toEqual({ open: ALL_RESET, lost: {} });
  }, 240_000);
});

describe("with both settings", () => {
  beforeAll(() => berth.enableNftables(), 240_000);

  test.each(Object.keys(SCENARIOS))(
    "%s: all open connections survive, and no new one is lost",
    async (name) => {
      expect(await SCENARIOS[name]?.(fixture)).toEqual(ALL_SURVIVE);
    },
    240_000,
  );

  test.each([
    ["back to the first node", "n1"],
    ["on to a third node", "n3"],
  ])(
    "connections from reused client ports survive a second move, %s",
    async (_, last) => {
      const [reused, fresh] = [unusedPorts(10), unusedPorts(10)];
      const client = new HttpClient(lab.namespaceOf("c1"), fixture.movable);
      try {
        await fixture.moveTo("n1");
        expect(await client.run("open-and-close", reused)).toEqual({ ok: 40 });
        await fixture.moveTo("n2");
        expect(await client.run("open", [...reused, ...fresh])).toEqual({ ok: 80 });
        await fixture.moveTo(last);
        expect([await client.run("request", reused), await client.run("request", fresh)]).toEqual([
          { ok: 40 },
          { ok: 40 },
        ]);
      } finally {
        await client.end();
      }
    },
    120_000,
  );

  test("rebalance spreads the addresses, and their connections survive", async () => {
    await fixture.moveTo("n2");
    const outcome = await fixture.during(async () => {
      expect(await fixture.cli("rebalance")).toMatch(/^Open TCP connections survive.*n1 2, n2 2, n3 2\n$/s);
    });
    expect(outcome).toEqual(ALL_SURVIVE);
    expect(await fixture.cli("rebalance")).toMatch(/^Nothing to move/);
  });

  test("connections survive a crash of the forwarding speaker, and the deletion of the previous holder's", async () => {
    await fixture.moveTo("n1");
    const outcome = await fixture.during(async () => {
      await fixture.moveTo("n2");
      const before = (await berth.speakerLease("n2"))?.instance;
      await lab.kill({ node: "n2", pod: await berth.speakerOn("n2") });
      await lab.waitUntil("a new process on n2", async () => (await berth.speakerLease("n2"))?.instance !== before);
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn("n1"));
      await berth.ready();
    });
    expect(outcome.open).toEqual({ ok: CONNECTIONS });
  }, 120_000);

  test("connections survive the move that the deletion of their holder's speaker causes", async () => {
    await fixture.moveTo("n3");
    const outcome = await fixture.during(async () => {
      await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn("n3"));
      await berth.ready();
    });
    expect(outcome).toEqual(ALL_SURVIVE);
  }, 120_000);

  test("every address replies to ping, from a client and from its holder", async () => {
    for (const address of fixture.movable)
      for (const host of ["c1", await berth.holder(address)])
        expect([host, address, await isPingAnswered(host, address)]).toEqual([host, address, true]);
  });

  test("only the Service's source ranges get a reply", async () => {
    const { ipv4, ipv6 } = lab.host("c1");
    const limit = (loadBalancerSourceRanges: readonly string[]) =>
      berth.kubectl("-n", ns, "patch", "service/cluster", "-p", JSON.stringify({ spec: { loadBalancerSourceRanges } }));
    await limit([` ${ipv4}/32`, `${ipv6}/128`, "192.0.2.0/24", "192.0.2.7/25"]);
    for (const address of fixture.addressesOf("cluster")) {
      await lab.waitUntil(`${address} to ignore c2`, async () => !(await isPingAnswered("c2", address)));
      expect(await isPingAnswered("c1", address)).toBe(true);
    }
    await limit([]);
    await lab.waitUntil("a reply to c2", () => isPingAnswered("c2", fixture.movable[0] ?? ""));
  });

  test("a BGP address replies to ping on any node", async () => {
    const annotations = { "berth.dev/pool": "routed" };
    await berth.apply(
      pool("routed", ["10.77.0.1"], { autoAssign: false, bgp: {} }),
      service("routed", { namespace: ns, annotations, app: "web" }),
    );
    const address = await berth.address("routed", ns);
    try {
      for (const { ipv4 } of lab.nodes) {
        await lab.exec("c1", ["ip", "route", "replace", address, "via", ipv4]);
        await lab.waitUntil(`a reply from ${ipv4}`, () => isPingAnswered("c1", address));
      }
    } finally {
      await lab.exec("c1", ["ip", "route", "del", address]);
    }
  });

  test("a packet that kube-proxy does not translate leaves no conntrack entry", async () => {
    for (const address of fixture.addressesOf("cluster")) {
      const connect = [lab.toolsPath, "connect", "--mode=tcp", "--duration=100ms", "--timeout=200"];
      await lab.exec("c1", [...connect, target(address, 81)]);
      const family = address.includes(":") ? "ipv6" : "ipv4";
      const list = ["conntrack", "-L", "-f", family, "-p", "tcp", "-d", address, "--dport", "81"];
      expect(await lab.exec(await berth.holder(address), list)).toMatchObject({ code: 0, stdout: "" });
    }
  });

  test("the speaker restores its tables after a firewall reload", async () => {
    await deleteTables("n3");
    await lab.waitUntil("both tables", async () => (await tablesOn("n3"))?.length === 2);
    await fixture.moveTo("n1");
    expect(await fixture.during(() => fixture.moveTo("n3"))).toEqual(ALL_SURVIVE);
  });

  test("connections survive without nf_conntrack_tcp_loose", async () => {
    const setLoose = async (value: number): Promise<void> => {
      for (const { name } of lab.nodes)
        await lab.exec(name, ["sysctl", `net.netfilter.nf_conntrack_tcp_loose=${value}`]);
      for (const { name } of lab.nodes)
        await lab.waitUntil(
          `new rules on ${name}`,
          async () => (await rulesOn(name)).includes("invalid") === (value === 1),
        );
    };
    await setLoose(0);
    try {
      expect(await SCENARIOS["two-moves"]?.(fixture)).toEqual(ALL_SURVIVE);
    } finally {
      await setLoose(1);
    }
  });

  test("the addresses in the table expire within ten minutes, and the rules have no effect without them", async () => {
    const [address = ""] = fixture.movable;
    const node = await berth.holder(address);
    expect(await rulesOn(node)).toMatch(RegExp(`timeout 10m.*${address} expires \\dm`, "s"));
    for (const { name } of lab.nodes) await lab.exec(name, ["nft", "flush set ip berth live"]);
    expect(await isPingAnswered("c1", address)).toBe(false);
    for (const { name } of lab.nodes) await deleteTables(name);
    for (const { name } of lab.nodes)
      await lab.waitUntil(`the tables on ${name}`, async () => (await tablesOn(name))?.length === 2);
  });

  test("connections are reset when their previous holder dies", async () => {
    await fixture.moveTo("n1");
    // With the Cluster policy, new connections would still be sent to the dead node's pod.
    const { open } = await fixture.during(async () => {
      await fixture.moveTo("n2");
      await lab.pullCable("n1");
    }, fixture.addressesOf("local"));
    await lab.plugCable("n1");
    expect(open).toEqual(ALL_RESET);
  }, 120_000);

  test("connections are reset when the drain time ends", async () => {
    await berth.setSpeakerEnv("BERTH_CONNECTION_DRAIN_SECONDS=5");
    await fixture.moveTo("n1");
    const { open } = await fixture.during(async () => {
      await fixture.moveTo("n2");
      // The speaker checks the time every five seconds.
      await sleep(11_000);
    });
    expect(open).toEqual(ALL_RESET);
  }, 240_000);
});
