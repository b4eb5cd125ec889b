/** Link attributes that neither the test host's kernel nor the recordings have, built byte by byte (rtnetlink(7)). */
import { expect, test } from "@jest/globals";
import { parseMac } from "../../../lib/address/mac.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { createLinks, type LinksInput, listLinks } from "../../../speaker/sockets/link-state.ts";
import { parseNetlink } from "../../../speaker/sockets/netlink.ts";
import { replay } from "./recorded.ts";

const IFLA = { ADDRESS: 1, IFNAME: 3, MASTER: 10, LINKINFO: 18, PROP_LIST: 52, ALT_IFNAME: 53, PERM_ADDRESS: 54 };
const IFLA_INFO_KIND = 1;

type Attribute = readonly [type: number, value: Uint8Array];

function attributes(...all: readonly Attribute[]): Uint8Array {
  return Buffer.concat(
    all.map(([type, value]) => {
      const bytes = Buffer.alloc((4 + value.length + 3) & ~3);
      bytes.writeUInt16LE(4 + value.length, 0);
      bytes.writeUInt16LE(type, 2);
      bytes.set(value, 4);
      return bytes;
    }),
  );
}

const text = (value: string): Uint8Array => Buffer.from(`${value}\0`);
const number32 = (value: number): Uint8Array => new Uint8Array(new Uint32Array([value]).buffer);
const mac = (value: string): Uint8Array => {
  const parsed = parseMac(value);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.value;
};

/** RTM_NEWLINK of an Ethernet device that is up. */
function newLink(index: number, name: string, kind: string, ...more: readonly Attribute[]): readonly LinksInput[] {
  const info: Attribute = [IFLA.LINKINFO, attributes([IFLA_INFO_KIND, text(kind)])];
  const body = attributes([IFLA.IFNAME, text(name)], info, ...more);
  const head = Buffer.alloc(32);
  head.writeUInt32LE(32 + body.length, 0);
  head.writeUInt16LE(16, 4);
  head.writeUInt16LE(1, 18);
  head.writeInt32LE(index, 20);
  head.writeUInt32LE(0x1_1043, 24);
  const parsed = parseNetlink(Buffer.concat([head, body]));
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.value;
}

function linksAfter(...inputs: readonly (readonly LinksInput[])[]) {
  const done = [2, 3].map((sequence): LinksInput => ({ type: "done", sequence, interrupted: false }));
  return listLinks(replay(createLinks(), [{ type: "resync" }, ...inputs.flat(), ...done]).state) ?? [];
}

test("a bond and upper devices with its MAC list the current and permanent MACs of all members", () => {
  const [A, B, C, D] = ["a", "b", "c", "d"].map((last) => `02:00:00:00:00:0${last}`) as [
    string,
    string,
    string,
    string,
  ];
  const links = linksAfter(
    newLink(2, "eth0", "", [IFLA.ADDRESS, mac(A)], [IFLA.MASTER, number32(5)], [IFLA.PERM_ADDRESS, mac(B)]),
    newLink(3, "eth1", "", [IFLA.ADDRESS, mac(C)], [IFLA.MASTER, number32(5)], [IFLA.PERM_ADDRESS, mac(C)]),
    newLink(4, "eth2", "", [IFLA.ADDRESS, mac(D)], [IFLA.PERM_ADDRESS, mac(D)]),
    newLink(5, "bond0", "bond", [IFLA.ADDRESS, mac(A)]),
    newLink(6, "bond0.7", "vlan", [IFLA.ADDRESS, mac(A)]),
    newLink(7, "br0", "bridge", [IFLA.ADDRESS, mac("02:00:00:00:00:0e")]),
    newLink(8, "eth3", "", [IFLA.ADDRESS, mac("02:00:00:00:00:0f")], [IFLA.MASTER, number32(7)]),
  );
  expect(usableInterfaces(links).map((one) => [one.name, one.mac, one.bondMacs ?? []])).toEqual([
    ["eth2", D, []],
    ["bond0", A, [B, C]],
    ["bond0.7", A, [B, C]],
    ["br0", "02:00:00:00:00:0e", []],
  ]);
});

test("reads every alternative name of an interface, and forgets previous ones", () => {
  const names = (...all: readonly string[]): Attribute => [
    // NLA_F_NESTED.
    IFLA.PROP_LIST | 0x8000,
    attributes(...all.map((name): Attribute => [IFLA.ALT_IFNAME, text(name)])),
  ];
  const eth0 = (...more: readonly Attribute[]) =>
    newLink(2, "eth0", "", [IFLA.ADDRESS, mac("02:00:00:00:00:0a")], ...more);
  const altNamesAfter = (...inputs: readonly (readonly LinksInput[])[]) =>
    linksAfter(...inputs).map((one) => one.altNames);
  expect(altNamesAfter(eth0(names("enp1s0", "enx02000000000a")))).toEqual([["enp1s0", "enx02000000000a"]]);
  expect(altNamesAfter(eth0(names("enp1s0")), eth0())).toEqual([[]]);
});
