/** When and where the speaker listens for router advertisements. */
import { expect, test } from "@jest/globals";
import { IPV6_PREFIXES_ANNOTATION, serializeIpv6Prefixes } from "../../../lib/model/ipv6-prefixes.ts";
import { parseSpeakerLease, type SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { PrefixReporter } from "../../../speaker/ipv6-prefixes/io/reporter.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import type { Link, LinkAddress } from "../../../speaker/sockets/link.ts";
import type { RouterListener } from "../../../speaker/sockets/router-solicitation.ts";
import { FakeTime } from "../../lib/kube/fakes.ts";

const ENTRY = { interface: "eth0", prefix: "2001:db8:a::/64", router: "fe80::1" };
const ADVERTISEMENT = { router: ENTRY.router, routerLifetimeMs: 60_000, prefixes: new Map([[ENTRY.prefix, 60_000]]) };

function addresses(...cidrs: readonly string[]): readonly LinkAddress[] {
  return cidrs
    .map((cidr) => cidr.split("/"))
    .map(([address = "", length]) => ({ address, prefixLength: Number(length), metric: 0 }));
}

function link(name: string, changes: Partial<Link> = {}): Link {
  const defaults = { index: 2, mac: "02:00:00:00:00:01", carrier: true, master: "", kind: "", broadcast: true };
  return { name, ...defaults, addresses: addresses("fe80::9/64"), ...changes };
}

function setUp(initial: readonly Link[]) {
  const time = new FakeTime();
  const open = new Map<string, RouterListener>();
  const [solicited, reports]: [string[], string[]] = [[], []];
  let onStep = (): void => {};
  const layer2 = {
    links: initial,
    state: { interfaces: usableInterfaces(initial) },
    onStep: (listener: () => void) => {
      onStep = listener;
    },
  };
  const reporter = new PrefixReporter({
    ...{ instance: "pod/2", clock: time, scheduler: time, log: silentLogger, layer2 },
    openSocket: (name, _, listener) => {
      if (name === "gone0") throw new Error("No such device");
      open.set(name, listener);
      return { solicit: () => solicited.push(name), advertiseTo: () => {}, close: () => open.delete(name) };
    },
    onReport: (report) => reports.push(report),
  });
  const setLinks = (...links: readonly Link[]): void => {
    Object.assign(layer2, { links, state: { interfaces: usableInterfaces(links) } });
    onStep();
  };
  const ask = (isEnabled: boolean) => reporter.onWatchEvent({ type: "report-ipv6-prefixes", isEnabled });
  return { time, open, solicited, reports, reporter, setLinks, ask };
}

test("has a socket, a timer and a report only while the controller asks", async () => {
  const { time, open, reports, setLinks, ask } = setUp([]);
  setLinks(link("eth0"));
  expect([open.size, time.pending, reports]).toEqual([0, 0, []]);
  for (const _ of [1, 2]) {
    ask(true);
    open.get("eth0")?.onAdvertisement(ADVERTISEMENT);
    await time.advance(4_000);
    ask(false);
    expect([open.size, time.pending]).toEqual([0, 0]);
    expect(reports.splice(0)).toEqual([serializeIpv6Prefixes("pod/2", [ENTRY]), "{}"]);
  }
});

test("takes over the previous process's report at once, and leaves it for the next", async () => {
  const { open, reports, reporter, ask } = setUp([link("eth0")]);
  const annotations = { [IPV6_PREFIXES_ANNOTATION]: serializeIpv6Prefixes("pod/1", [ENTRY]) };
  reporter.onOwnLease(parseSpeakerLease({ metadata: { name: "berth-speaker-n1", annotations } }) as SpeakerLease);
  ask(true);
  await reporter.stop();
  expect([open.size, reports]).toEqual([0, [serializeIpv6Prefixes("pod/2", [ENTRY])]]);
});

test("solicits when an interface appears, regains carrier or is recreated, even if another fails to open", () => {
  const { open, solicited, setLinks, ask } = setUp([]);
  ask(true);
  setLinks(link("gone0"), link("eth0"));
  setLinks(link("eth0"), link("eth1"));
  expect(solicited.splice(0)).toEqual(["eth0", "eth1"]);
  setLinks(link("eth0", { carrier: false }));
  expect(open.size).toBe(0);
  setLinks(link("eth0"));
  setLinks(link("eth0", { index: 7 }));
  expect(solicited).toEqual(["eth0", "eth0"]);
});

test("listens on the LAN, but not where only pods or virtual machines can send", () => {
  const { open, ask } = setUp([
    link("eth0", { kind: "veth" }),
    link("host0", { kind: "veth", addresses: addresses("192.0.2.1/24", "fe80::9/64") }),
    link("br0", { kind: "bridge" }),
    link("eno1", { master: "br0" }),
    link("veth1", { kind: "veth", master: "br0" }),
    link("cni0", { kind: "bridge", addresses: addresses("10.244.0.1/24", "fe80::9/64") }),
    link("veth2", { kind: "veth", master: "cni0" }),
    link("virbr0", { kind: "bridge" }),
    link("vnet0", { kind: "tun", master: "virbr0" }),
    link("lxc1", { kind: "netkit" }),
    link("cali1", { kind: "veth", addresses: addresses("2001:db8:bad::9/64", "fe80::9/64") }),
    link("eno2", { addresses: addresses("198.51.100.1/24") }),
  ]);
  ask(true);
  expect([...open.keys()].sort()).toEqual(["br0", "eth0", "host0"]);
});
