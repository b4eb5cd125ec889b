import { describe, expect, test } from "@jest/globals";
import { readKernelSetting } from "../../../../speaker/host/proc-files.ts";
import { usableInterfaces, withParsedSubnets } from "../../../../speaker/layer2/candidates/interfaces.ts";
import {
  findKernelAnsweredAddresses,
  localAddresses,
  parseLocalRoutes,
  parseNetworkRanges,
} from "../../../../speaker/layer2/candidates/kernel-replies.ts";
import type { Link, LinkAddress } from "../../../../speaker/sockets/link.ts";
import { virtualIP } from "../../../sim/world/objects.ts";

const at = (address: string, prefixLength: number): LinkAddress => ({ address, prefixLength, metric: 0 });

function link(name: string, index: number, addresses: readonly LinkAddress[], broadcast = true): Link {
  const mac = `02:00:00:00:00:0${index}`;
  return { index, name, mac, carrier: broadcast, master: "", kind: "", broadcast, addresses };
}

const OWN = [at("10.0.0.1", 24), at("fd99::1", 64)];
const V4 = "10.0.0.100";
const V6 = "fd99::100";

describe("addresses that the kernel itself replies for", () => {
  test.each<[string, string, readonly Link[], Readonly<Record<string, number>>, boolean]>([
    ["no interface has the address", V4, [link("eth0", 1, OWN)], { eth0: 0 }, false],
    [
      "kube-ipvs0 has the address",
      V4,
      [link("eth0", 1, OWN), link("kube-ipvs0", 2, [at(V4, 32)], false)],
      { eth0: 0 },
      true,
    ],
    ["strictARP", V4, [link("eth0", 1, OWN), link("kube-ipvs0", 2, [at(V4, 32)], false)], { eth0: 1 }, false],
    ["arp_ignore 2", V4, [link("eth0", 1, OWN), link("kube-ipvs0", 2, [at(V4, 32)], false)], { eth0: 2 }, false],
    ["arp_ignore not known", V4, [link("eth0", 1, OWN), link("lo", 2, [at(V4, 32)], false)], {}, true],
    [
      "kube-ipvs0 has a different address",
      V4,
      [link("eth0", 1, OWN), link("x", 2, [at("10.0.0.101", 32)], false)],
      {},
      false,
    ],
    ["IPv6 on another device", V6, [link("eth0", 1, OWN), link("kube-ipvs0", 2, [at(V6, 128)], false)], {}, false],
    ["on the interface, whatever arp_ignore", V4, [link("eth0", 1, [...OWN, at(V4, 32)])], { eth0: 8 }, true],
    ["IPv6 on the interface", V6, [link("eth0", 1, [...OWN, at(V6, 128)])], { eth0: 0 }, true],
    [
      "one of two interfaces in the subnet replies",
      V4,
      [link("eth0", 1, OWN), link("eth1", 2, OWN), link("lo", 3, [at(V4, 32)], false)],
      { eth0: 1, eth1: 0 },
      true,
    ],
    ["no interface is in the address's subnet", V4, [link("lo", 3, [at(V4, 32)], false)], {}, false],
  ])("%s (%s)", (_name, address, links, ignore, answered) => {
    const facts = {
      interfaces: withParsedSubnets(usableInterfaces(links)),
      local: localAddresses(links),
      localRoutes: [],
      arpIgnore: new Map(Object.entries(ignore)),
    };
    expect(findKernelAnsweredAddresses([virtualIP(address, 1)], facts)).toEqual(answered ? [address] : []);
  });

  test("sorts the result, whatever the input order", () => {
    const links = [link("eth0", 1, [...OWN, at("10.0.0.103", 32), at("10.0.0.102", 32)])];
    const facts = {
      interfaces: withParsedSubnets(usableInterfaces(links)),
      local: localAddresses(links),
      localRoutes: [],
      arpIgnore: new Map(),
    };
    const vips = ["10.0.0.103", "10.0.0.102"].map((address) => virtualIP(address, 1));
    expect(findKernelAnsweredAddresses(vips, facts)).toEqual(["10.0.0.102", "10.0.0.103"]);
  });
});

describe("local routes", () => {
  const trie = (table: string, ...routes: readonly string[]) =>
    `${table}:\n  +-- 0.0.0.0/0 2 0 2\n${routes.join("\n")}\n`;
  const network = (first: string, ...routes: readonly string[]) =>
    [`     |-- ${first}`, ...routes.map((route) => `        ${route}`)].join("\n");
  const ADDRESS = network("10.0.0.1", "/32 host LOCAL");
  const CONNECTED = network("10.0.0.0", "/24 link UNICAST");

  test.each<[string, string, readonly string[]]>([
    [
      "ignores interface addresses and their networks",
      trie("Main", CONNECTED, ADDRESS) + trie("Local", CONNECTED, ADDRESS),
      [],
    ],
    ["ignores the loopback network", trie("Local", network("127.0.0.0", "/8 host LOCAL")), []],
    ["one address", trie("Local", ADDRESS, network(V4, "/32 host LOCAL")), [`${V4}/32`]],
    [
      "finds a local network among other routes to it",
      trie("Main", network("10.0.0.96", "/32 link BROADCAST", "/28 host LOCAL")),
      ["10.0.0.96/28"],
    ],
    [
      "ignores a transparent proxy's default route, which is only for marked packets",
      trie("Id 2004", network("0.0.0.0", "/0 host LOCAL")),
      [],
    ],
    ["no such file", "", []],
  ])("%s", (_, text, expected) => {
    expect(parseLocalRoutes(text, localAddresses([link("eth0", 1, OWN)]))).toEqual(expected);
  });

  test.each<[string, string, number, boolean]>([
    [V4, `${V4}/32`, 0, true],
    [V4, "10.0.0.96/28", 0, true],
    [V4, "10.0.0.96/28", 1, false],
    [V4, "10.0.0.0/28", 0, false],
    [V6, "10.0.0.96/28", 0, false],
  ])("the kernel replies for %s with a local route to %s and arp_ignore %i: %s", (address, route, ignore, answered) => {
    const facts = {
      interfaces: withParsedSubnets(usableInterfaces([link("eth0", 1, OWN)])),
      local: localAddresses([link("eth0", 1, OWN)]),
      localRoutes: parseNetworkRanges([route]),
      arpIgnore: new Map([["eth0", ignore]]),
    };
    expect(findKernelAnsweredAddresses([virtualIP(address, 1)], facts)).toEqual(answered ? [address] : []);
  });
});

test.each<[string, Readonly<Record<string, string>>, readonly [string, number][]]>([
  ["its own", { all: "0\n", eth0: "1\n" }, [["eth0", 1]]],
  ["the value of all", { all: "2\n", eth0: "0\n" }, [["eth0", 2]]],
  ["an interface that is gone", { all: "1\n" }, []],
])("arp_ignore: handles %s", (_name, files, expected) => {
  const read = (path: string): string => {
    const text = files[path.split("/").at(-2) ?? ""];
    if (text === undefined) throw new Error("ENOENT");
    return text;
  };
  expect([...readKernelSetting("arp_ignore", ["eth0"], read)]).toEqual(expected);
});
