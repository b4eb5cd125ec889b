/** Device types that the test host's kernel lacks, recorded in a VM that has them (fixtures/guest/record.sh). */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "@jest/globals";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { arpFilter } from "../../../speaker/layer2/packet/bpf.ts";
import type { Link } from "../../../speaker/sockets/link.ts";
import { createLinks, type LinksState, listLinks } from "../../../speaker/sockets/link-state.ts";
import { isWireless } from "../../../speaker/sockets/wireless.ts";
import { toHex } from "../layer2/packet/fixtures.ts";
import { messages, replay } from "./recorded.ts";

const recorded = (name: string) => messages(`guest/${name}`);
const lines = (name: string) =>
  readFileSync(new URL(`./fixtures/guest/${name}.txt`, import.meta.url), "utf8")
    .split("\n")
    .filter((line) => line !== "" && !line.startsWith("#"));
const dump = [{ type: "resync" } as const, ...recorded("dump-links"), ...recorded("dump-addresses")];
const having = (...names: string[]) => replay(createLinks(), [...dump, ...names.flatMap(recorded)]).state;
const link = (state: LinksState, name: string): Link | undefined => listLinks(state)?.find((one) => one.name === name);
const used = (state: LinksState) => usableInterfaces(listLinks(state) ?? []).map((one) => one.name);

describe("in the dump", () => {
  const state = having();
  test("uses VLAN sub-interfaces, bonds, bridges, macvlans and their parent devices", () => {
    expect(used(state)).toEqual(expect.arrayContaining(["eth0", "eth0.7", "bond0", "bond0.30", "br0", "mv0", "wlan0"]));
    expect([link(state, "eth0.7")?.kind, link(state, "bond0")?.kind, link(state, "mv0")?.kind]).toEqual([
      "vlan",
      "bond",
      "macvlan",
    ]);
  });
  test("does not use bond members or bridge ports", () => {
    expect(["eth1", "eth2", "eth3"].map((name) => link(state, name)?.master)).toEqual(["bond0", "bond0", "br0"]);
    expect(used(state).filter((name) => ["eth1", "eth2", "eth3"].includes(name))).toEqual([]);
  });
  test("does not use a wireless monitor interface, which is not Ethernet", () => {
    expect([link(state, "hwsim0")?.broadcast, used(state).includes("hwsim0")]).toEqual([false, false]);
  });
  test("each has the subnets of its own addresses", () => {
    const subnets = Object.fromEntries(usableInterfaces(listLinks(state) ?? []).map((one) => [one.name, one.subnets]));
    expect(subnets).toMatchObject({
      eth0: ["192.0.2.0/24"],
      "eth0.7": ["198.51.100.0/25"],
      bond0: ["203.0.113.0/25"],
      "bond0.30": ["203.0.113.128/25"],
      wlan0: ["2001:db8:9::/64"],
    });
  });
});

describe("events", () => {
  test("a bond and its VLAN keep their MAC when the active member loses carrier", () => {
    const state = having("bond-slave-lost");
    expect(link(state, "eth1")).toMatchObject({ carrier: false, master: "bond0" });
    for (const name of ["bond0", "bond0.30"])
      expect(link(state, name)).toMatchObject({ carrier: true, mac: "02:00:00:00:01:0a" });
  });
  test("both must be announced to switches again after the failover (IFLA_EVENT)", () => {
    const state = having("bond-slave-lost");
    const moved = [...state.rejoins.keys()].map((index) => listLinks(state)?.find((one) => one.index === index)?.name);
    expect(moved.sort()).toEqual(["bond0", "bond0.30"]);
  });
  test("releasing the last member with carrier takes carrier from the bond and its VLAN, and restores the member's MAC", () => {
    const state = having("bond-slave-lost", "bond-slave-released");
    expect(["bond0", "bond0.30"].map((name) => link(state, name)?.carrier)).toEqual([false, false]);
    expect(link(state, "eth2")).toMatchObject({ master: "", mac: "02:00:00:00:02:0a" });
  });
  test("a VLAN and a macvlan lose carrier when their parent goes down", () => {
    const state = having("vlan-parent-down");
    expect(["eth0", "eth0.7", "mv0"].map((name) => link(state, name)?.carrier)).toEqual([false, false, false]);
  });
  test("a VLAN is removed", () => {
    expect(used(having("vlan-parent-down", "vlan-removed"))).not.toContain("eth0.7");
  });
  test("ignores wireless events (IFLA_WIRELESS), which carry no link state", () => {
    expect(recorded("wireless-scanned")).toEqual([{ type: "other" }]);
    expect(link(having("wireless-scanned"), "wlan0")).toEqual(link(having(), "wlan0"));
    expect(link(having(), "wlan0")?.mac).toBe("02:00:00:00:00:00");
  });
});

test("the filter leaves a request for VLAN 7 to eth0.7 although eth0 sees it, and drops one for VLAN 8", () => {
  const sockets = lines("vlan-frames").map((line) => line.split(" "));
  expect(sockets.filter(([kind]) => kind === "filter")).toEqual([
    ["filter", "eth0", toHex(arpFilter(10, []))],
    ["filter", "eth0.7", toHex(arpFilter(20, []))],
  ]);
  expect(sockets.filter(([kind]) => kind !== "filter")).toEqual([
    ["none", "eth0-without-filter", "1"],
    ["none", "eth0-with-filter", "1"],
    ["none", "eth0.7-with-filter", "0"],
    ["7", "eth0-without-filter", "1"],
    ["7", "eth0-with-filter", "0"],
    ["7", "eth0.7-with-filter", "1"],
    ["8", "eth0-without-filter", "1"],
    ["8", "eth0-with-filter", "0"],
    ["8", "eth0.7-with-filter", "0"],
  ]);
});

describe("recorded ARP replies of the frame worker in the VM", () => {
  const [answers, after] = ["answers", "answers-after-failover"].map((name) => lines(name));
  const ETH0 = "02:00:00:00:00:0a";
  const BOND = "02:00:00:00:01:0a";
  test("each interface replies for its addresses with its own MAC, and ignores other VLAN tags", () => {
    expect(answers).toEqual([
      `192.0.2.100 eth0 eth0 ${ETH0}`,
      "192.0.2.100 eth0 eth0.7 none",
      `198.51.100.100 eth0.7 eth0.7 ${ETH0}`,
      "198.51.100.100 eth0.7 eth0 none",
      `203.0.113.100 bond0 eth1 ${BOND}`,
      // Sent to the inactive member.
      "203.0.113.100 bond0 eth2 none",
      `203.0.113.200 bond0.30 eth1.30 ${BOND}`,
      "203.0.113.200 bond0.30 eth1 none",
      "198.51.100.200 br0 eth3 02:00:00:00:03:0a",
    ]);
  });
  test("the bond replies through the other member, with the same MAC, after the active one loses carrier", () => {
    expect(after).toEqual([`203.0.113.100 bond0 eth2 ${BOND}`, `203.0.113.200 bond0.30 eth2.30 ${BOND}`]);
  });
});

test("detects wireless interfaces from sysfs, since rtnetlink does not report them", () => {
  const marks = new Map(
    lines("sysfs")
      .map((line) => line.split(" "))
      .map(([name = "", ...rest]) => [name, rest]),
  );
  const exists = (path: string) => {
    const [, name = "", mark = ""] = /^\/sys\/class\/net\/([^/]+)\/(.+)$/.exec(path) ?? [];
    return marks.get(name)?.includes(mark) === true;
  };
  expect([...marks.keys()].filter((name) => isWireless(name, exists))).toEqual(["wlan0", "wlan1"]);
});
