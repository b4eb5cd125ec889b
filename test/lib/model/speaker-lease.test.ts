import { describe, expect, test } from "@jest/globals";
import type { Json } from "../../../lib/model/decode.ts";
import { serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import {
  instanceId,
  isSamePod,
  nodeInfoAnnotations,
  parseSpeakerLease,
  type SpeakerLease,
  serializeSpeakerLease,
  speakerLeaseName,
} from "../../../lib/model/speaker-lease.ts";

const raw = (annotations: Record<string, string>, spec: Json = {}, name = "berth-speaker-n1"): Json => ({
  metadata: { name, namespace: "berth-system", uid: "u", resourceVersion: "7", annotations },
  spec,
});
const interfacesOf = (text: string) => parseSpeakerLease(raw({ "berth.dev/interfaces": text }))?.nodeInfo.interfaces;
const eth0 = {
  name: "eth0",
  altNames: ["enp1s0"],
  mac: "02:00:00:00:00:01",
  bondMacs: ["02:00:00:00:00:02", "02:00:00:00:00:03"],
  subnets: ["10.0.0.0/24", "fd00::/64"],
  carrier: true,
  linkLocal: "fe80::1",
  address4: "10.0.0.1",
  addresses: ["10.0.0.1", "10.0.0.7", "fd00::1"],
};

describe("the Lease of a speaker", () => {
  test("every field survives serializing and parsing", () => {
    const read = parseSpeakerLease(
      raw(
        {
          "berth.dev/interfaces": JSON.stringify([eth0]),
          "berth.dev/proxy-ready": "false",
          "berth.dev/kernel-answers": '["10.0.0.9"]',
          "berth.dev/uplink-lost": '["eth0"]',
          "berth.dev/segments": '{"eth0":"n1"}',
          "berth.dev/hearing": '{"eth0":false,"eth1":true}',
          "berth.dev/answers-excluded": "true",
          "berth.dev/leaving": "true",
          "berth.dev/next-instance": "pod/2",
          "berth.dev/previous-instance": "pod/0",
          "berth.dev/fenced-by": "n2",
        },
        { holderIdentity: "pod/1", leaseTransitions: 3, renewTime: "2026-01-01T00:00:00.000000Z" },
      ),
    ) as SpeakerLease;
    expect(read).toMatchObject({
      node: "n1",
      instance: "pod/1",
      transitions: 3,
      nodeInfo: {
        interfaces: [eth0],
        proxyReady: false,
        kernelOwnedAddresses: ["10.0.0.9"],
        uplinkLost: ["eth0"],
        segments: { eth0: "n1" },
        connectivity: { eth0: false, eth1: true },
        announcesDespiteExcludeLabel: true,
      },
      leaving: true,
      nextInstance: "pod/2",
      previousInstance: "pod/0",
    });
    const again = parseSpeakerLease(serializeSpeakerLease(read));
    expect({ ...again, meta: undefined }).toEqual({ ...read, meta: undefined });
    expect(again?.meta).toMatchObject({ name: "berth-speaker-n1", labels: { "berth.dev/component": "speaker" } });
  });

  test("a released Lease has no holder, and empty annotations are omitted", () => {
    const released = parseSpeakerLease(raw({}));
    expect(released).toMatchObject({
      instance: "",
      leaving: false,
      nextInstance: "",
      nodeInfo: {
        interfaces: [],
        proxyReady: true,
        kernelOwnedAddresses: [],
        uplinkLost: [],
        segments: {},
        connectivity: {},
        announcesDespiteExcludeLabel: false,
      },
    });
    const written = serializeSpeakerLease(released as SpeakerLease) as { metadata: Json; spec: Json };
    expect(written.metadata).toMatchObject({
      annotations: { "berth.dev/interfaces": "[]", "berth.dev/proxy-ready": "true", "berth.dev/kernel-answers": "[]" },
    });
    expect(Object.keys((written.metadata as { annotations: object }).annotations)).toEqual([
      "berth.dev/interfaces",
      "berth.dev/proxy-ready",
      "berth.dev/kernel-answers",
      "berth.dev/uplink-lost",
      "berth.dev/segments",
      "berth.dev/hearing",
      "berth.dev/answers-excluded",
      "berth.dev/foreign-hosts",
      "berth.dev/gone-peers",
    ]);
    expect(written.spec).not.toHaveProperty("holderIdentity");
  });

  test.each([
    ["another name", raw({}, {}, "berth-controller")],
    ["a name that ends in the prefix", raw({}, {}, "berth-speaker-")],
    ["no metadata", {}],
    ["no object", "x"],
  ])("%s is not a speaker Lease", (_, object) => {
    expect(parseSpeakerLease(object)).toBeUndefined();
  });

  test.each<[string, string, Json]>([
    ["not JSON", "{", []],
    ["not a list", "{}", []],
    [
      "an interface without a MAC is left out",
      '[{"name":"a"},{"name":"b","mac":"02:00:00:00:00:0A"}]',
      [
        {
          name: "b",
          mac: "02:00:00:00:00:0a",
          subnets: [],
          carrier: false,
          linkLocal: "",
          address4: "",
          addresses: [],
        },
      ],
    ],
    [
      "an invalid subnet is left out",
      '[{"name":"b","mac":"02:00:00:00:00:0a","subnets":["10.0.0.0/24","x",7],"carrier":true}]',
      [
        {
          name: "b",
          mac: "02:00:00:00:00:0a",
          subnets: ["10.0.0.0/24"],
          carrier: true,
          linkLocal: "",
          address4: "",
          addresses: [],
        },
      ],
    ],
    [
      "what a newer version adds is ignored",
      '[{"name":"b","mac":"02:00:00:00:00:0a","speed":10}]',
      [
        {
          name: "b",
          mac: "02:00:00:00:00:0a",
          subnets: [],
          carrier: false,
          linkLocal: "",
          address4: "",
          addresses: [],
        },
      ],
    ],
    ["an interface with an invalid name is left out", JSON.stringify([{ ...eth0, name: "x".repeat(16) }]), []],
    ["an interface with an invalid MAC is left out", JSON.stringify([{ ...eth0, mac: "02:00:00:00:00" }]), []],
    [
      "an invalid bond MAC is left out",
      JSON.stringify([{ ...eth0, bondMacs: ["eth1", 7, "02:00:00:00:00:0C"] }]),
      [{ ...eth0, bondMacs: ["02:00:00:00:00:0c"] }],
    ],
  ])("node info: %s", (_, text, expected) => {
    expect(interfacesOf(text)).toEqual(expected);
  });

  test.each<[string, string, string, string]>([
    ["junk", "junk", "", ""],
    ["of the other family", "fe80::1", "fe80::1", ""],
    ["IPv4", "10.0.0.1", "", "10.0.0.1"],
    ["not link-local", "2001:db8::1", "", ""],
    ["just before fe80::/10", "fe7f:ffff::1", "", ""],
    ["just after fe80::/10", "fec0::1", "", ""],
    ["its last", "febf:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "febf:ffff:ffff:ffff:ffff:ffff:ffff:ffff", ""],
    ["with a zone", "fe80::1%eth0", "", ""],
    ["not in canonical form", "FE80:0::1", "fe80::1", ""],
    ["an invalid IPv4 address", "10.0.0.256", "", ""],
    ["three numbers", "10.0.1", "", ""],
  ])("validates a node address that is %s", (_, text, linkLocal, address4) => {
    const read = interfacesOf(JSON.stringify([{ ...eth0, linkLocal: text, address4: text }]));
    expect(read).toEqual([{ ...eth0, linkLocal, address4 }]);
  });

  test("reads at most 64 node addresses in canonical form, and none from an older speaker", () => {
    const read = (addresses?: Json) => interfacesOf(JSON.stringify([{ ...eth0, addresses }]))?.[0]?.addresses;
    expect(read(["10.0.0.1", "FD00::0:1", "junk", 7])).toEqual(["10.0.0.1", "fd00::1"]);
    expect([read(), read("10.0.0.1")]).toEqual([[], []]);
    const many = Array.from({ length: 100 }, (_, index) => `10.0.0.${index + 1}`);
    expect(read(many)).toEqual(many.slice(0, 64));
  });

  test("at most 64 interfaces are written, and read", () => {
    const many = Array.from({ length: 100 }, (_, index) => ({ ...eth0, name: `eth${index}` }));
    expect(interfacesOf(JSON.stringify(many))).toHaveLength(64);
    expect(JSON.parse(serializeInterfaces({ interfaces: many }))).toHaveLength(64);
  });

  test("keeps the node's interface order, also when the list is truncated", () => {
    const many = Array.from({ length: 100 }, (_, index) => ({ ...eth0, name: `eth${100 - index}` }));
    const read = interfacesOf(serializeInterfaces({ interfaces: many }));
    expect(read?.map((one) => one.name)).toEqual(many.slice(0, 64).map((one) => one.name));
  });

  test("writes and reads at most 1,000 addresses that the kernel replies for, and ignores a non-list", () => {
    const many = Array.from({ length: 1_200 }, (_, index) => `10.0.${index >> 8}.${index & 255}`);
    const written = nodeInfoAnnotations({
      interfaces: [],
      proxyReady: true,
      kernelOwnedAddresses: many,
      uplinkLost: [],
      segments: {},
      connectivity: {},
      announcesDespiteExcludeLabel: true,
    });
    expect(JSON.parse(written["berth.dev/kernel-answers"] ?? "")).toEqual(many.slice(0, 1_000));
    const read = (text: string) =>
      parseSpeakerLease(raw({ "berth.dev/kernel-answers": text }))?.nodeInfo.kernelOwnedAddresses;
    expect([read(JSON.stringify(many))?.length, read("{"), read('["a",1]')]).toEqual([1_000, [], ["a"]]);
  });

  test("serialises equal node info identically, whatever the order of the subnets", () => {
    const turned = { ...eth0, subnets: [...eth0.subnets].reverse() };
    expect(serializeInterfaces({ interfaces: [turned] })).toBe(serializeInterfaces({ interfaces: [eth0] }));
    expect(serializeInterfaces({ interfaces: [eth0] })).not.toBe(
      serializeInterfaces({ interfaces: [{ ...eth0, carrier: false }] }),
    );
  });

  test.each([
    ["pod/1", "pod/2", true],
    ["pod/1", "pod2/1", false],
    ["po/1", "pod/1", false],
    ["/1", "/2", false],
    ["", "pod/1", false],
    ["pod", "pod/1", false],
  ])("%s and %s are processes of one pod: %s", (left, right, expected) => {
    expect(isSamePod(left, right)).toBe(expected);
  });

  test("builds the Lease name and the instance ID", () => {
    expect([speakerLeaseName("n1"), instanceId("pod", "x")]).toEqual(["berth-speaker-n1", "pod/x"]);
  });
});
