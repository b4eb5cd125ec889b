/** What `status`, `explain`, `doctor` and the status page show for a pool with `spec.dynamicIPv6`. */

import { describe, expect, test } from "@jest/globals";
import { renderStatus } from "../../cli/output/status.ts";
import { buildStatus } from "../../controller/view/status.ts";
import { buildPageState } from "../../controller/web-ui/page-state.ts";
import { fields, type Json } from "../../lib/model/decode.ts";
import { formatPrefixWait, NO_PREFIX_MESSAGE } from "../../lib/model/messages.ts";
import { controller, pool, service, slice, speaker, vip } from "../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, observe } from "./fixtures.ts";
import { doctor, explain, status } from "./reports.ts";

const PREFIX = "2001:db8:a::/64";
const ADDRESS = "2001:db8:a::1:53";
const CAUSE = "No router advertises an IPv6 prefix";
const CAUSE_LINE = `IPPool lan: ${CAUSE}`;
const WAITING = formatPrefixWait("lan");

const ADVERTISED = {
  type: "IPv6Prefix",
  status: "True",
  reason: "Advertised",
  message: `A router advertises ${PREFIX}`,
};
const NOT_ADVERTISED = { type: "IPv6Prefix", status: "False", reason: "NotAdvertised", message: CAUSE };
const NOT_READY = {
  type: "Ready",
  status: "False",
  reason: "NoIPv6Prefix",
  message: NO_PREFIX_MESSAGE,
};

function dynamicPool(status: Json, addresses = ["10.0.0.10-10.0.0.11"], name = "lan"): Json {
  return { ...fields(pool(name, addresses, { dynamicIPv6: { suffixes: ["::1:0-::1:ff"] } })), status };
}

function leasesIn(...subnets: readonly string[]): readonly Json[] {
  const interfaces = JSON.stringify([{ name: "eth0", mac: "02:00:00:00:00:01", subnets, carrier: true }]);
  return [...["n1", "n2"].map((name) => speaker(name, 0, { "berth.dev/interfaces": interfaces })), controller()];
}

const IPV6_SERVICE = { spec: { ipFamilies: ["IPv6"] }, annotations: { "berth.dev/ips": "::1:53" } };

const FOLLOWING: Lists = {
  ...HEALTHY_CLUSTER,
  ippools: [dynamicPool({ ipv6Prefix: PREFIX, conditions: [ADVERTISED] })],
  services: [service("web", { ...IPV6_SERVICE, ip: ADDRESS, condition: ["Assigned", `${ADDRESS} from IPPool lan`] })],
  virtualips: [vip(ADDRESS, "web", { holder: "n1" })],
  endpointslices: [{ ...fields(slice("web", "n2")), addressType: "IPv6" }],
  leases: leasesIn("10.0.0.0/24", PREFIX),
};

const WITHOUT_PREFIX: Lists = {
  ...HEALTHY_CLUSTER,
  ippools: [dynamicPool({ conditions: [NOT_READY, NOT_ADVERTISED] })],
  services: [
    service("web", {
      spec: { ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" },
      ip: "10.0.0.10",
      condition: ["PartlyAssigned", `10.0.0.10 from IPPool lan; ${WAITING}`],
    }),
    service("dns", { ...IPV6_SERVICE, condition: ["PoolNotReady", WAITING] }),
  ],
};

const WITHDRAWN: Lists = { ...FOLLOWING, ippools: [dynamicPool({ ipv6Prefix: PREFIX, conditions: [NOT_ADVERTISED] })] };

/** The nodes' addresses in the withdrawn prefix have expired too. */
const EXPIRED: Lists = {
  ...WITHDRAWN,
  leases: leasesIn("10.0.0.0/24"),
  virtualips: [
    vip(ADDRESS, "web", {
      conditions: [{ type: "Announced", status: "False", reason: "NoInterface", message: "Set l2.interfaces" }],
    }),
  ],
};

describe("status", () => {
  test.each([
    [FOLLOWING, `10.0.0.10-10.0.0.11, ::1:0-::1:ff in ${PREFIX}`],
    [WITHOUT_PREFIX, "10.0.0.10-10.0.0.11, ::1:0-::1:ff (no IPv6 prefix)"],
  ])("and the page show the suffixes and the prefix (%#)", async (lists, addresses) => {
    const view = await observe(fakeApiFor(lists));
    expect(renderStatus(buildStatus(view), false, 0, (_, text) => text)).toContain(addresses);
    expect(buildPageState(view, [], 0).pools).toMatchObject([{ addresses }]);
  });

  test.each([
    ["an advertised prefix", FOLLOWING, []],
    ["a missing prefix, with the Services that wait", WITHOUT_PREFIX, [`default/web, default/dns: ${CAUSE_LINE}`]],
    ["a withdrawn prefix", WITHDRAWN, [CAUSE_LINE]],
    ["a withdrawn prefix, with the unannounced addresses", EXPIRED, [`${ADDRESS} (default/web): ${CAUSE_LINE}`]],
  ])("has at most one line for %s", async (_name, lists, problems) => {
    expect((await status(lists)).problems).toEqual(problems);
  });

  test("keeps the pool's other problems", async () => {
    const problemsWith = async (message: string) => {
      const ippools = [dynamicPool({ ipv6Prefix: PREFIX, conditions: [{ ...NOT_READY, message }, NOT_ADVERTISED] })];
      return (await status({ ...FOLLOWING, ippools })).problems;
    };
    expect(await problemsWith("It overlaps")).toEqual(["IPPool lan: It overlaps", CAUSE_LINE]);
    expect(await problemsWith(`${NOT_READY.message}; It overlaps`)).toEqual([`${CAUSE_LINE}; It overlaps`]);
  });

  test("keeps a waiting Service's other problem", async () => {
    const message = `No free IPv4 addresses; ${WAITING}`;
    const services = [service("web", { condition: ["PoolExhausted", message] })];
    expect((await status({ ...WITHOUT_PREFIX, services })).problems).toEqual([CAUSE_LINE, `default/web: ${message}`]);
  });

  test("suspects an old controller if the pool has no IPv6Prefix condition", async () => {
    expect((await status({ ...HEALTHY_CLUSTER, ippools: [dynamicPool({})] })).problems).toEqual([
      expect.stringMatching(/^IPPool lan: The controller has not looked for an IPv6 prefix.* up to date$/),
    ]);
  });
});

describe("explain", () => {
  test("shows the prefix, and the address of a requested suffix", async () => {
    const { links, conclusion } = await explain(FOLLOWING, "svc/web");
    expect(links).toContainEqual({
      what: "IPv6 prefix",
      state: "ok",
      lines: [`lan: ::1:0-::1:ff in ${PREFIX}`, `the requested suffix ::1:53 is ${ADDRESS}`, ADVERTISED.message],
    });
    expect(conclusion).toMatch(/^No problems found/);
  });

  test.each([
    ["svc/dns", "broken", WITHOUT_PREFIX],
    ["::1:53", "broken", WITHOUT_PREFIX],
    [
      "svc/web",
      "open",
      { ...WITHOUT_PREFIX, endpointslices: [slice("web", "n2"), ...(FOLLOWING["endpointslices"] ?? [])] },
    ],
    ["svc/web", "open", WITHDRAWN],
    [ADDRESS, "open", WITHDRAWN],
    ["svc/web", "broken", EXPIRED],
    [ADDRESS, "broken", EXPIRED],
  ])("%s concludes with the reason for the missing prefix, whose link is %s (%#)", async (subject, state, lists) => {
    const { links, conclusion } = await explain(lists, subject);
    expect(links.filter(({ what }) => what === "IPv6 prefix")).toMatchObject([{ state }]);
    expect(conclusion).toBe(CAUSE_LINE);
  });

  test("lists the pool as having no prefix", async () => {
    const { links } = await explain(WITHOUT_PREFIX, "svc/dns");
    expect(links.find(({ what }) => what === "Address")?.lines).toEqual([WAITING, "lan: no IPv6 prefix"]);
  });

  test("does not mention the prefix for a Service with only IPv4", async () => {
    const { conclusion } = await explain({ ...HEALTHY_CLUSTER, ippools: WITHDRAWN["ippools"] ?? [] }, "svc/web");
    expect(conclusion).toMatch(/^No problems found(?!.*prefix)/);
  });

  test("takes a suffix for its address, preferably one in use", async () => {
    const other = dynamicPool({ ipv6Prefix: "2001:db8:b::/64", conditions: [ADVERTISED] }, [], "dmz");
    const lists = { ...FOLLOWING, ippools: [other, ...(FOLLOWING["ippools"] ?? [])] };
    expect(await explain(lists, "::1:53")).toEqual(await explain(lists, ADDRESS));
    expect((await explain(lists, "::1:54")).subject).toBe("Address 2001:db8:b::1:54");
  });

  test.each([
    [
      "2001:db8:9::1:53",
      `is not in the current prefix of IPPool "lan". The address with that suffix is now ${ADDRESS}`,
    ],
    ["::2:53", "is not among the suffixes of any IPPool. Add it to spec.dynamicIPv6.suffixes"],
    ["2001:db8:a::2:53", "is not in any IPPool. Add it to one if it is unused on your network"],
  ])("says why %s is in no pool", async (subject, text) => {
    expect((await explain(FOLLOWING, subject)).conclusion).toBe(`${subject} ${text}`);
  });
});

describe("doctor", () => {
  test("shows an advertised prefix", async () => {
    expect(await doctor(FOLLOWING)).toEqual([
      "IPPool lan: all ranges are on the nodes' network",
      `IPPool lan: ::1:0-::1:ff in ${PREFIX}. ${ADVERTISED.message}`,
    ]);
  });

  test("blames the router, not the pool's ranges, once the nodes have left the prefix", async () => {
    expect(await doctor(EXPIRED)).toEqual([
      "IPPool lan: all static ranges are on the nodes' network",
      `${ADDRESS} (default/web): ${CAUSE_LINE}`,
    ]);
  });

  test("passes no check of a pool that has no addresses yet", async () => {
    const ippools = [dynamicPool({ conditions: [NOT_READY, NOT_ADVERTISED] }, [])];
    expect(await doctor({ ...HEALTHY_CLUSTER, ippools, services: [], virtualips: [] })).toEqual([CAUSE_LINE]);
  });
});
