/**
 * Wired and Wi-Fi interfaces in one network as NetworkManager sets them up: it adds the routes itself, with their
 * metrics. Needs root.
 */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import type { KernelReport } from "./kernel-agent.ts";
import { buildNamespaces, NamespaceProcess, NODE_NS, removeNamespaces, run } from "./namespaces.ts";

jest.setTimeout(60_000);

beforeAll(() => {
  buildNamespaces();
});
afterAll(removeNamespaces);

test.each([
  ["IPv4", "192.0.2.0/24", ["192.0.2.1/24", "192.0.2.2/24"]],
  ["IPv6", "2001:db8::/64", ["2001:db8::1/64", "2001:db8::2/64"]],
])(
  "%s: the lowest metric comes first, whatever the index, and the order follows the routes",
  async (_, network, own) => {
    const ip = (command: string) => run(`ip -n ${NODE_NS} ${command}`);
    own.forEach((address, index) => {
      ip(`addr flush dev eth${index} scope global`);
      ip(`addr add ${address} dev eth${index} noprefixroute`);
    });
    const agent = new NamespaceProcess<KernelReport>(NODE_NS, "test/speaker/network/kernel-agent.ts", [], true);
    const next = (order: string, from: number) => agent.waitFor((report) => report.order === order, from);
    try {
      await next("eth0 eth1", 0);
      const before = agent.messages.length;
      ip(`route add ${network} dev eth0 metric 600`);
      ip(`route add ${network} dev eth1 metric 100`);
      await next("eth1 eth0", before);
      const after = agent.messages.length;
      ip(`route add ${network} dev eth0 metric 50`);
      await next("eth0 eth1", after);
      expect(agent.messages.findLast((report) => report.order !== undefined)?.order).toBe("eth0 eth1");
    } finally {
      await agent.end();
    }
  },
);
