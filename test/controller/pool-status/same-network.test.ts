/** The check that a new prefix is on the network of the old one, for nodes whose addresses are /128s from DHCPv6. */
import { expect, test } from "@jest/globals";
import { readReport, subnetsBeside } from "../../../controller/pool-status/prefix-choice.ts";
import { serializeIpv6Prefixes } from "../../../lib/model/ipv6-prefixes.ts";
import { serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import type { RawNodeNetworks } from "../../../lib/model/speaker-lease.ts";

const [OLD, NEW, OTHER] = ["2001:db8:1::/64", "2001:db8:2::/64", "2001:db8:3::/64"];

interface Network {
  /** The prefix in which the node has a /128. */
  readonly leased: string;
  readonly advertised?: string;
  readonly lacksRoute?: boolean;
  readonly hasIpv4?: boolean;
}

/** Node `host`, with the interfaces eth0, eth1 and so on. */
function lease(host: number, ...networks: readonly Network[]): RawNodeNetworks {
  const interfaces = networks.map(({ leased, lacksRoute, hasIpv4 }, index) => {
    const address = leased.replace("/64", String(host));
    const address4 = hasIpv4 ? `10.0.${index}.${host}` : "";
    const subnets = [`${address}/128`, ...(lacksRoute ? [] : [leased]), ...(hasIpv4 ? [`10.0.${index}.0/24`] : [])];
    const addresses = hasIpv4 ? [address4, address] : [address];
    const mac = `02:00:00:00:0${index}:0${host}`;
    return { name: `eth${index}`, mac, carrier: true, linkLocal: "", address4, addresses, subnets };
  });
  const prefixes = networks.map(({ leased, advertised = leased }, index) => ({
    interface: `eth${index}`,
    router: "fe80::1",
    prefix: advertised,
  }));
  const ipv6PrefixesJson = serializeIpv6Prefixes("instance", prefixes);
  return { node: `n${host}`, interfacesJson: serializeInterfaces({ interfaces }), ipv6PrefixesJson } as RawNodeNetworks;
}

/** The prefixes that count for the first node, after the controller has seen each state of the Leases in turn. */
function acceptedAfter(...states: readonly (readonly RawNodeNetworks[])[]): readonly string[] {
  const network = states.reduce(
    (before, leases) => subnetsBeside(OLD, before, leases, []),
    new Set() as ReadonlySet<string>,
  );
  const first = states.at(-1)?.[0];
  return [...((first && readReport(first, [], OLD, network))?.advertised ?? [])];
}

test.each([true, false])("another network's prefix is ignored after the old route has gone (IPv4: %s)", (hasIpv4) => {
  const node = lease(1, { leased: OLD, advertised: NEW, lacksRoute: true, hasIpv4 }, { leased: OTHER, hasIpv4 });
  expect(acceptedAfter([node])).toEqual([NEW]);
});

test.each([true, false])("a node stays on the network when DHCPv6 replaces its address (IPv4: %s)", (hasIpv4) => {
  const node = (leased: string) => lease(1, { leased, hasIpv4 }, { leased: OTHER, hasIpv4 });
  const unchanged = lease(2, { leased: OLD, hasIpv4 });
  const after = [node(NEW), unchanged];
  expect(acceptedAfter([node(OLD), unchanged], after, after)).toEqual([NEW]);
});
