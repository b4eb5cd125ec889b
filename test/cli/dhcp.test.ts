/** What `status`, `explain` and `doctor` show for a pool with `spec.dhcp`. */

import { describe, expect, test } from "@jest/globals";
import { leaseLinks } from "../../cli/explain/dhcp.ts";
import { explainFromNamespace } from "../../cli/explain/namespace-view.ts";
import { renderExplanation } from "../../cli/explain/render.ts";
import { renderStatus } from "../../cli/output/status.ts";
import { parseVirtualIP } from "../../lib/model/virtual-ip.ts";
import { DhcpCluster, leasedCluster } from "../controller/scenarios/dhcp/dhcp-cluster.ts";
import { DUAL_STACK } from "../controller/scenarios/dynamic-ipv6/lan-cluster.ts";
import { controller, must, pool, service, vip, withMetadata, withSpec } from "../objects.ts";
import { LEASE_END, LEASED_CLUSTER, leasedVip, MAC } from "./dhcp-cluster.ts";
import { HEALTHY_CLUSTER, type Lists, loadSubject } from "./fixtures.ts";
import { doctor, explain, status } from "./reports.ts";

const plain = (_colour: string, text: string) => text;
const render = async (lists: Lists, isWide: boolean) => renderStatus(await status(lists), isWide, 0, plain);

/** A cluster with leases for web and, given a second reason, for dns. */
function withLeases(reasons: readonly string[]): Lists {
  const leases = reasons.map((reason, index) => ({ reason, ip: `10.0.0.1${index}`, name: index ? "dns" : "web" }));
  return {
    ...LEASED_CLUSTER,
    virtualips: leases.map(({ ip, name, reason }) => leasedVip(ip, name, reason)),
    services: leases.map(({ ip, name }) => service(name, { ip, condition: ["Assigned", ip] })),
  };
}

describe("status", () => {
  test("counts the leases against maxLeases, and has the lease in the wide table", async () => {
    expect(await render(LEASED_CLUSTER, false)).toMatch(/No problems found.*1 of 16 IPv4 +DHCP\n(?!.*DHCP MAC)/s);
    expect(await render(LEASED_CLUSTER, true)).toMatch(
      new RegExp(`DHCP MAC +DHCP SERVER +LEASE END\n.* ${MAC} +10.0.0.254 +${LEASE_END}\n`),
    );
  });

  test("shows a pool with IPv6 addresses too, and more leases than a lowered maxLeases", async () => {
    const ippools = [pool("lan", ["fd00::1"], { dhcp: { maxLeases: 1 } })];
    const lists = { ...withLeases(["Bound", "Bound"]), ippools };
    expect(await render(lists, false)).toMatch(/█{10} +2 of 1 IPv4 +DHCP, fd00::1\n.* 0 of 1 IPv6/);
  });

  test("marks a lease that is not renewed, whose address is still announced", async () => {
    expect(await render(withLeases(["Expired"]), false)).toMatch(/10.0.0.10 +default.web +NotRenewed +n1 /);
  });

  test("does not mention DHCP in a cluster without it", async () => {
    expect(JSON.stringify(await status(HEALTHY_CLUSTER)) + (await render(HEALTHY_CLUSTER, true))).not.toMatch(/dhcp/i);
  });
});

/** The objects that a real controller has written, beside healthy nodes. */
function listsOf(cluster: DhcpCluster, speakers = HEALTHY_CLUSTER["leases"]?.slice(0, -1) ?? []): Lists {
  const annotations = cluster.process.leaseAnnotations();
  return {
    ...HEALTHY_CLUSTER,
    ippools: cluster.api.list("ippools"),
    virtualips: cluster.api.list("virtualips"),
    services: cluster.api.list("services"),
    namespaces: cluster.api.list("namespaces"),
    leases: [...speakers, withMetadata(controller(), { annotations })],
  };
}

/** web and dns have leases. Then the client reports `state`, or stops, and three more Services are created. */
async function withPendingServices(state: "NoOffer" | "Refused" | undefined): Promise<DhcpCluster> {
  const cluster = await leasedCluster({ addresses: ["fd00::1-fd00::9"] });
  await cluster.add({ dns: {} });
  if (state === undefined) {
    cluster.client = undefined;
    cluster.reportLeases("n1", new Map());
  } else cluster.state = state;
  await cluster.add({ a: {}, b: DUAL_STACK, c: { ...DUAL_STACK, policy: "RequireDualStack" } });
  await cluster.settle(40_000);
  return cluster;
}

const PENDING = "default/a, default/b, default/c";
const LEASED = "10.0.0.100 (default/web), 10.0.0.101 (default/dns)";

describe("doctor", () => {
  const problemsOf = async (lists: Lists) => (await status(lists)).problems;

  test.each([
    [["Bound", "Bound"], "IPPool lan: 2 of 16 DHCP leases in use, from 10.0.0.254"],
    [[], "The DHCP server was not checked: no Service uses IPPool lan"],
    [["NoReply", "Expired"], "(default/web), 10.0.0.11 (default/dns): IPPool lan: The DHCP server does not reply"],
    [["Bound", "OtherAddress"], "10.0.0.11 (default/dns): OtherAddress"],
  ])("has one line for the leases %j", async (reasons, line) => {
    expect(await doctor(withLeases(reasons))).toEqual([expect.stringContaining(line)]);
  });

  test.each([
    ["NoOffer", [`${PENDING}, ${LEASED}: IPPool lan: The DHCP server does not reply`]],
    [undefined, [`${PENDING}, ${LEASED}: IPPool lan: No speaker renews the DHCP leases`]],
    ["Refused", [`${PENDING}: No DHCP lease for the Service's MAC`, `${LEASED}: The DHCP server did not renew`]],
  ] as const)("merges the controller's messages if the client reports %s", async (state, lines) => {
    const problems = await problemsOf(listsOf(await withPendingServices(state)));
    expect(problems).toEqual(lines.map((line) => expect.stringContaining(line)));
  });

  test("blames only the speakers if none is running", async () => {
    expect(await problemsOf(listsOf(await withPendingServices(undefined), []))).toEqual([
      expect.stringContaining(`${PENDING}, ${LEASED}: No speaker is running on n1, n2`),
    ]);
  });

  test("keeps the hint about free addresses without a failing lease, and a Service's second cause", async () => {
    const cluster = new DhcpCluster();
    cluster.state = "NoOffer";
    cluster.dhcpPool();
    await cluster.add({ a: {}, b: {}, c: { ...DUAL_STACK, policy: "RequireDualStack" } });
    expect(await doctor(listsOf(cluster))).toEqual([
      expect.stringMatching(/^default.a, default.b: No DHCP server has offered .* free addresses/),
      expect.stringMatching(/^default.c: .*IPv6/),
    ]);
  });

  test("still checks the pool's IPv6 ranges", async () => {
    expect(await doctor({ ...LEASED_CLUSTER, ippools: [pool("lan", ["fd00::1"], { dhcp: {} })] })).toContainEqual(
      expect.stringMatching(/^IPPool lan: no node has an interface for fd00::1/),
    );
  });
});

describe("explain", () => {
  test.each(["svc/web", "10.0.0.10"])(
    "%s shows the MAC, the server, the end and the renewing node",
    async (subject) => {
      const { links, conclusion } = await explain(LEASED_CLUSTER, subject);
      expect(links).toContainEqual({
        what: "DHCP lease",
        state: "ok",
        lines: [
          `MAC ${MAC}, server 10.0.0.254`,
          expect.stringMatching(/^ends in /),
          "the DHCP client runs on n2 (eth0)",
        ],
      });
      expect(conclusion).toMatch(/^No problems found/);
    },
  );

  test("shows the lease to a user who may read only VirtualIPs and the namespace", async () => {
    const { services, vips } = (await loadSubject(LEASED_CLUSTER, "web")).snapshot;
    const view = { service: must(services[0]), vips, backends: undefined, events: [], wallMs: 0 };
    expect(renderExplanation(explainFromNamespace(view), plain)).toContain(MAC);
  });

  test.each([
    [-90_000, "ends in 90s"],
    [600_000, "ended 10m ago"],
  ])("%i ms after its end, the lease %s", (offsetMs, text) => {
    const [link] = leaseLinks(must(parseVirtualIP(leasedVip("10.0.0.10", "web"))), Date.parse(LEASE_END) + offsetMs);
    expect(link?.lines[1]).toBe(`${text} (${LEASE_END})`);
  });

  test("ticks no lease that a server has yet to grant, and neither does doctor", async () => {
    const virtualips = [withSpec(vip("10.0.0.10", "web", { holder: "n1" }), { dhcp: { mac: MAC } })];
    const lists = { ...LEASED_CLUSTER, virtualips };
    const { links, conclusion } = await explain(lists, "svc/web");
    expect(links.find(({ what }) => what === "DHCP lease")).toMatchObject({
      state: "open",
      lines: [`MAC ${MAC}`, "not granted yet"],
    });
    expect(conclusion).toMatch(/^No DHCP server has granted 10.0.0.10 yet/);
    expect(await doctor(lists)).toEqual(["IPPool lan: no DHCP server has granted a lease yet"]);
  });

  test.each(["NoReply", "Expired", "NoReport"])("warns once of %s, and breaks no link", async (reason) => {
    for (const subject of ["svc/web", "10.0.0.10"]) {
      const { links, conclusion } = await explain(withLeases([reason]), subject);
      expect(links.filter(({ wayOut }) => wayOut)).toMatchObject([{ what: "DHCP lease", state: "open" }]);
      expect(conclusion).toMatch(/^IPPool lan: .*\. Check .* Services keep their addresses/);
    }
  });

  test("gives a pending Service's cause, MAC and remedy, and the pool's leases", async () => {
    const cluster = await withPendingServices("NoOffer");
    const explanation = await explain(listsOf(cluster), "svc/a");
    const { mac } = must(cluster.requests().find(({ hostname }) => hostname === "a-default"));
    expect(explanation.conclusion).toMatch(new RegExp(`^No DHCP server has offered .* MAC ${mac} .* snooping`));
    expect(renderExplanation(explanation, plain)).toContain("lan: 2 of 16 DHCP leases in use");
    expect(renderExplanation(explanation, plain)).not.toContain("Waiting for a DHCP lease");
  });
});

test("a server's text cannot control the terminal", async () => {
  const lists = { ...LEASED_CLUSTER, virtualips: [leasedVip("10.0.0.10", "web", "Refused", "no\x1b[2J\nway")] };
  for (const text of [await render(lists, true), renderExplanation(await explain(lists, "svc/web"), plain)]) {
    expect(text).toContain("no\\x1b[2J\\x0away");
    expect(text).not.toContain("\x1b");
  }
});
