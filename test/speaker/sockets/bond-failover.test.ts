/** Which link events make the speaker announce its addresses again. test/guest checks this on real bonds. */
import { expect, test } from "@jest/globals";
import { createLinks, type LinksInput } from "../../../speaker/sockets/link-state.ts";
import type { LinkMessage } from "../../../speaker/sockets/netlink.ts";
import { replay } from "./recorded.ts";

const CARRIER = 0x1_1043;
const NO_CARRIER = 0x1003;
const BOND_MAC = "02:00:00:00:00:0a";

const bond: LinkMessage = {
  type: "link",
  index: 2,
  name: "bond0",
  altNames: [],
  mac: BOND_MAC,
  permanentMac: "",
  master: 0,
  kind: "bond",
  deviceType: 1,
  flags: CARRIER,
  hasPathChanged: false,
};
const vlan = { ...bond, index: 3, name: "bond0.7", kind: "vlan" };
const sameMac = { ...bond, index: 4, name: "eth0", kind: "", master: bond.index };
const ownMac = { ...sameMac, index: 5, name: "eth1", mac: "02:00:00:00:00:0b" };
const bridge = { ...bond, index: 6, name: "cni0", kind: "bridge", mac: "02:00:00:00:00:0c" };
const port = { ...bond, index: 7, name: "veth0", kind: "veth", mac: "02:00:00:00:00:0d", master: bridge.index };
const down = (link: LinkMessage): LinkMessage => ({ ...link, flags: NO_CARRIER });

test.each<[string, readonly LinksInput[], readonly LinkMessage[]]>([
  ["a member with its own MAC loses carrier", [down(ownMac), down(ownMac)], [bond, vlan]],
  ["a member with its own MAC is released", [{ ...ownMac, master: 0 }], [bond, vlan]],
  ["a member with its own MAC is removed", [{ type: "link-gone", index: ownMac.index }], [bond, vlan]],
  ["a member takes over the bond's MAC", [down(sameMac), { ...ownMac, mac: BOND_MAC }], [bond, vlan]],
  ["the kernel reports a failover", [{ ...vlan, hasPathChanged: true }], [vlan]],
  ["a member with the bond's MAC loses carrier", [down(sameMac)], []],
  ["a member is reported unchanged", [ownMac], []],
  ["a bridge port loses carrier", [down(port)], []],
  ["the bond regains carrier", [down(bond), { ...bond, hasPathChanged: true }], []],
  ["a link is removed after its failover", [down(ownMac), { type: "link-gone", index: vlan.index }], [bond]],
])("failovers counted when %s", (_, events, expected) => {
  const { state } = replay(createLinks(), [bond, vlan, sameMac, ownMac, bridge, port, ...events]);
  expect([...state.failovers]).toEqual(expected.map(({ index }) => [index, 1]));
});
