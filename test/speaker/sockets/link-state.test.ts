import { describe, expect, test } from "@jest/globals";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import type { Link } from "../../../speaker/sockets/link.ts";
import { createLinks, type LinksInput, type LinksState, listLinks } from "../../../speaker/sockets/link-state.ts";
import { encodeDumpRequest, parseNetlink, RTM_GETADDR, RTM_GETLINK } from "../../../speaker/sockets/netlink.ts";
import { datagrams, messages, replay } from "./recorded.ts";

const resync: LinksInput = { type: "resync" };
/** The sequence numbers of the recording are those of the first dump of a fresh state. */
const dumped = replay(createLinks(), [resync, ...messages("dump-links"), ...messages("dump-addresses")]).state;
const link = (state: LinksState, index: number): Link | undefined =>
  listLinks(state)?.find((one) => one.index === index);
const having = (...names: string[]) => replay(dumped, names.flatMap(messages)).state;

const ETH0: Link = {
  index: 2,
  name: "eth0",
  altNames: [],
  mac: "02:00:00:00:00:0a",
  carrier: true,
  master: "",
  kind: "veth",
  broadcast: true,
  addresses: [
    { address: "fe80::ff:fe00:a", prefixLength: 64, metric: 0 },
    { address: "192.0.2.10", prefixLength: 24, metric: 100 },
    { address: "2001:db8::10", prefixLength: 64, metric: 0 },
  ],
};

/** Sets the lowest bit of IFA_FLAGS, the eighth attribute of struct ifaddrmsg, in every message of the datagram. */
function withFirstFlag(bytes: Uint8Array): Uint8Array {
  const changed = bytes.slice();
  const view = new DataView(changed.buffer);
  for (let at = 0; at + 24 <= changed.length; at += (view.getUint32(at, true) + 3) & ~3) {
    const end = at + view.getUint32(at, true);
    for (let one = at + 24; one + 4 <= end; one += (view.getUint16(one, true) + 3) & ~3) {
      if (view.getUint16(one + 2, true) === 8) view.setUint32(one + 4, view.getUint32(one + 4, true) | 1, true);
    }
  }
  return changed;
}

test.each([
  ["Ethernet", 0x1_1043, true],
  ["without ARP, as kube-ipvs0 and every dummy", 0x82, false],
  ["without ARP, up", 0x1_10c3, false],
])("a link %s: %#x can send replies: %s", (_name, flags, broadcast) => {
  const input: LinksInput = {
    type: "link",
    index: 9,
    name: "x",
    altNames: [],
    mac: ETH0.mac,
    permanentMac: "",
    master: 0,
    kind: "",
    deviceType: 1,
    flags,
    hasPathChanged: false,
  };
  const state = replay(createLinks(), [{ type: "resync" }, input]).state;
  const sequence = (offset: number): LinksInput => ({
    type: "done",
    sequence: state.dump * 2 + offset,
    interrupted: false,
  });
  expect(listLinks(replay(state, [sequence(0), sequence(1)]).state)?.map((one) => one.broadcast)).toEqual([broadcast]);
});

test("a VRF member is usable, but a bridge port is not", () => {
  const like = {
    type: "link",
    altNames: [],
    mac: ETH0.mac,
    permanentMac: "",
    deviceType: 1,
    flags: 0x1_1043,
    hasPathChanged: false,
  } as const;
  const found: LinksInput[] = [
    { ...like, index: 2, name: "blue", master: 0, kind: "vrf", flags: 0x1_04c1 },
    { ...like, index: 3, name: "br0", master: 0, kind: "bridge" },
    { ...like, index: 4, name: "eth0", master: 2, kind: "" },
    { ...like, index: 5, name: "eth1", master: 3, kind: "" },
    { ...like, index: 6, name: "nk0", master: 0, kind: "netkit" },
    { type: "address", index: 4, address: "10.0.0.1", prefixLength: 24, metric: 0, createdCs: 0 },
  ];
  const done = [2, 3].map((sequence): LinksInput => ({ type: "done", sequence, interrupted: false }));
  const links = listLinks(replay(createLinks(), [resync, ...found, ...done]).state) ?? [];
  expect(links.map(({ name, master }) => [name, master])).toEqual([
    ["blue", ""],
    ["br0", ""],
    ["eth0", ""],
    ["eth1", "br0"],
    ["nk0", ""],
  ]);
  // The host end of a pod's veth is not used either.
  expect(usableInterfaces(links).map((one) => one.name)).toEqual(["eth0", "br0"]);
});

describe("a recorded dump", () => {
  test("gives the links with their addresses, oldest first", () => {
    expect(link(dumped, 2)).toEqual(ETH0);
    expect(
      listLinks(dumped)?.map(({ index, name, kind, master, carrier, broadcast }) => [
        index,
        name,
        kind,
        master,
        carrier,
        broadcast,
      ]),
    ).toEqual([
      [1, "lo", "", "", true, false],
      [2, "eth0", "veth", "", true, true],
      [3, "eth1", "veth", "br0", true, true],
      [4, "br0", "bridge", "", true, true],
      [5, "lan1", "veth", "", false, true],
      [6, "lan0", "veth", "", false, true],
      [7, "mv0", "macvlan", "", false, true],
    ]);
  });

  test("is requested in two parts and reported when both have arrived", () => {
    const begun = replay(createLinks(), [resync]);
    expect(begun.effects).toEqual([{ type: "dump-links", sequence: 2 }]);
    const half = replay(begun.state, messages("dump-links"));
    expect(half.effects).toEqual([{ type: "dump-addresses", sequence: 3 }]);
    expect([listLinks(createLinks()), listLinks(begun.state), listLinks(half.state)]).toEqual([
      undefined,
      undefined,
      undefined,
    ]);
  });

  test("restarts if it was interrupted", () => {
    const inputs = messages("dump-links").map((m): LinksInput => (m.type === "done" ? { ...m, interrupted: true } : m));
    expect(replay(createLinks(), [resync, ...inputs]).effects.at(-1)).toEqual({ type: "dump-links", sequence: 4 });
  });

  test("restarts once, at its end, if only its first message is flagged as interrupted", () => {
    const inputs = datagrams("dump-links").flatMap((bytes, index) => {
      const parsed = parseNetlink(index === 0 ? bytes.with(6, (bytes[6] ?? 0) | 0x10) : bytes);
      return parsed.ok ? parsed.value : [];
    });
    const done: LinksInput = { type: "done", sequence: 4, interrupted: false };
    expect(replay(createLinks(), [resync, ...inputs, done]).effects.slice(1)).toEqual([
      { type: "dump-links", sequence: 4 },
      { type: "dump-addresses", sequence: 5 },
    ]);
  });

  test("restarts if the kernel rejected it", () => {
    const refused: LinksInput = { type: "error", sequence: 2, errno: 16 };
    expect(replay(createLinks(), [resync, refused]).effects.at(-1)).toEqual({ type: "dump-links", sequence: 4 });
    expect(replay(dumped, [refused]).effects).toEqual([]);
  });

  test("after lost events, removes missing links and keeps changes reported meanwhile", () => {
    const [first, ...rest] = messages("dump-links");
    const relabelled = (inputs: readonly LinksInput[], sequence: number) =>
      inputs.map((m): LinksInput => (m.type === "done" ? { ...m, sequence } : m));
    const again = replay(having("renamed"), [
      resync,
      ...relabelled([first, ...rest].filter((m) => m?.type !== "link" || m.index !== 5) as LinksInput[], 4),
      ...messages("address-added"),
      ...relabelled(messages("dump-addresses"), 5),
    ]).state;
    expect(listLinks(again)?.map(({ index }) => index)).toEqual([1, 2, 3, 4, 6, 7]);
    expect(link(again, 4)?.addresses.map(({ address }) => address)).toContain("203.0.113.1");
  });
});

describe("recorded events", () => {
  test("carrier lost and back", () => {
    expect(link(having("carrier-lost"), 2)).toEqual({ ...ETH0, carrier: false });
    expect(link(having("carrier-lost", "carrier-back"), 2)).toEqual(ETH0);
  });
  test("MAC changed", () => {
    expect(link(having("mac-changed"), 2)?.mac).toBe("02:00:00:00:00:99");
  });
  test("address added and removed", () => {
    const added = { address: "203.0.113.1", prefixLength: 24, metric: 0 };
    expect(link(having("address-added"), 4)?.addresses).toContainEqual(added);
    expect(link(having("address-added", "address-removed"), 4)).toEqual(link(dumped, 4));
  });
  test("renamed", () => {
    expect(link(having("renamed"), 6)?.name).toBe("lan2");
  });
  test("enslaved and released; the bridge's own port messages are ignored", () => {
    expect(link(having("enslaved"), 5)?.master).toBe("br0");
    expect(link(having("port-released"), 3)?.master).toBe("");
    expect(link(having("port-released"), 4)?.carrier).toBe(false);
  });
  test("a flap or MAC change marks only the affected link for re-announcement to switches", () => {
    expect([...having("carrier-lost").rejoins, ...having("mac-changed").rejoins, ...dumped.rejoins]).toEqual([]);
    expect([...having("carrier-lost", "carrier-back", "carrier-lost", "carrier-back").rejoins]).toEqual([[2, 2]]);
    expect([...having("carrier-lost", "carrier-back", "removed").rejoins]).toEqual([]);
  });
  test("marks only addresses that are undergoing or have failed duplicate address detection", () => {
    const [recorded = new Uint8Array()] = datagrams("address-added");
    // IFA_FLAGS begins at 48; without it the eight bits of the fixed part count.
    for (const [at, flag, tentative] of [
      [52, 0x40, true],
      [52, 0x08, true],
      [52, 0x04, undefined],
    ] as const) {
      const withFlag = parseNetlink(recorded.with(at, 0x80 | flag));
      const short = parseNetlink(
        recorded
          .with(50 - 2, 4)
          .with(50, 7)
          .with(18, 0x80 | flag)
          .with(52, 4),
      );
      for (const parsed of [withFlag, short]) {
        if (!parsed.ok) throw new Error(parsed.reason);
        const state = replay(dumped, [...parsed.value]).state;
        const address = link(state, 4)?.addresses.find((one) => one.address === "203.0.113.1");
        expect([at, flag, address?.tentative]).toEqual([at, flag, tentative]);
      }
    }
  });
  test("reads the temporary flag for IPv6 only, since for IPv4 it means secondary", () => {
    const flagged = datagrams("dump-addresses").map(withFirstFlag);
    const inputs = flagged.flatMap((bytes) => {
      const parsed = parseNetlink(bytes);
      if (!parsed.ok) throw new Error(parsed.reason);
      return parsed.value;
    });
    const state = replay(createLinks(), [resync, ...messages("dump-links"), ...inputs]).state;
    expect(link(state, 2)?.addresses).toEqual(
      ETH0.addresses.map((one) => (one.address.includes(":") ? { ...one, temporary: true } : one)),
    );
  });
  test("removed, with its addresses", () => {
    const state = having("removed");
    expect(link(state, 2)).toBeUndefined();
    expect([...state.addresses.values()].some(({ value }) => value.index === 2)).toBe(false);
  });
  test("a master in another namespace has no name, but owns the link", () => {
    const [eth1] = messages("dump-links").filter((m) => m.type === "link" && m.index === 3);
    const state = replay(dumped, [{ ...eth1, master: 77 } as LinksInput]).state;
    expect(link(state, 3)?.master).toBe("#77");
  });
});

describe("malformed netlink", () => {
  const good = datagrams("address-added")[0] ?? new Uint8Array();
  const changed = (...pairs: [number, number][]) => {
    const bytes = good.slice();
    for (const [at, value] of pairs) bytes[at] = value;
    return bytes;
  };
  const BROKEN: readonly (readonly [string, Uint8Array, string])[] = [
    ["half a header", good.subarray(0, 10), "netlink-short"],
    ["a length below the header", changed([0, 15]), "netlink-length"],
    ["a length beyond the datagram", changed([1, 2]), "netlink-length"],
    ["a message cut inside its fixed part", changed([0, 20]).subarray(0, 20), "netlink-length"],
    ["an attribute of length 3", changed([24, 3]), "netlink-attribute"],
    ["an attribute beyond the message", changed([25, 1]), "netlink-attribute"],
  ];
  test.each(BROKEN)("%s", (_what, bytes, reason) => {
    expect(parseNetlink(good).ok).toBe(true);
    expect(parseNetlink(bytes)).toEqual({ ok: false, reason });
  });
  test("every truncation of a recorded dump is refused or read, never thrown", () => {
    const bytes = datagrams("dump-addresses")[0] ?? new Uint8Array();
    for (let end = 0; end < bytes.length; end++) expect(typeof parseNetlink(bytes.subarray(0, end)).ok).toBe("boolean");
  });
});

test("the requests are struct nlmsghdr and the fixed part", () => {
  expect(Buffer.from(encodeDumpRequest(RTM_GETADDR, 7)).toString("hex")).toBe(
    "180000001600010307000000000000000000000000000000",
  );
  const links = Buffer.from(encodeDumpRequest(RTM_GETLINK, 7)).toString("hex");
  expect(links).toBe(`280000001200010307000000${"00".repeat(20)}08001d0008000000`);
});
