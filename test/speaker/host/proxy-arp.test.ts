/** Proxy ARP detection, from one node's sysctls and routes through its Lease to the holder. */
import { expect, test } from "@jest/globals";
import { parseIp } from "../../../lib/address/ip.ts";
import { serializeInterfaces } from "../../../lib/model/speaker-interface.ts";
import { parseSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { withProxyArp } from "../../../speaker/host/proxy-arp.ts";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { findArpProxy } from "../../../speaker/layer2/candidates/proxy-arp.ts";
import { speakerFromLease } from "../../../speaker/layer2/peers/peers.ts";
import { routeTable } from "./proc-routes.ts";

const link = {
  index: 1,
  name: "eth1",
  mac: "02:00:00:00:00:01",
  carrier: true,
  master: "",
  kind: "",
  broadcast: true,
  addresses: [{ address: "10.0.1.7", prefixLength: 24, metric: 0 }],
};
const subnet = (name: string, n: number, metric = 0) => `${name} 10.0.${n}.0/24 metric ${metric}`;
const defaultRoute = (name: string) => `${name} 0.0.0.0/0 via 10.0.0.1`;

test.each([
  ["replies when the default route uses another interface", "10.0.2.9", 1, [defaultRoute("eth0")], true],
  ["replies when another interface has a better route to the subnet", "10.0.1.9", 1, [subnet("eth0", 1)], true],
  ["switched off", "10.0.2.9", 0, [defaultRoute("eth0")], false],
  ["does not reply within its own subnet", "10.0.1.9", 1, [defaultRoute("eth0")], false],
  ["does not reply when the default route uses the same interface", "10.0.2.9", 1, [defaultRoute("eth1")], false],
  [
    "does not reply when the pool is routed through the same interface",
    "10.0.2.9",
    1,
    [defaultRoute("eth0"), subnet("eth1", 2)],
    false,
  ],
  ["IPv6", "fd00::9", 1, [defaultRoute("eth0")], false],
])("%s", (_, address, setting, routes, replies) => {
  const table = routeTable([subnet("eth1", 1, 100), ...routes]);
  const interfaces = usableInterfaces(withProxyArp([link], table, new Map([["eth1", setting]])));
  const annotations = { "berth.dev/interfaces": serializeInterfaces({ interfaces }) };
  const lease = parseSpeakerLease({ metadata: { name: "berth-speaker-b", annotations } });
  const ip = parseIp(address);
  if (lease === undefined || !ip.ok) throw new Error("not read");
  const nodes = [{ name: "b", node: undefined, speaker: speakerFromLease(lease, false) }];
  expect(findArpProxy(ip.value, ["eth1"], "a", nodes)).toEqual(replies ? { node: "b", interface: "eth1" } : undefined);
  expect(findArpProxy(ip.value, ["eth1"], "b", nodes)).toBeUndefined();
});
