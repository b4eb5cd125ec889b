/** A local route makes the kernel reply to ARP for an address that no interface has. Needs root. */
import { afterAll, beforeAll, expect, jest, test } from "@jest/globals";
import { ensurePackages } from "../../lab/toolchain/packages.ts";
import type { KernelReport } from "./kernel-agent.ts";
import { attempt, buildNamespaces, CLIENT_NS, NamespaceProcess, NODE_NS, removeNamespaces, run } from "./namespaces.ts";
import { VIP4 } from "./request-frames.ts";

jest.setTimeout(60_000);

beforeAll(() => ensurePackages(console.log), 600_000);
beforeAll(() => {
  buildNamespaces();
});
afterAll(removeNamespaces);

test("the speaker reports the local route while the kernel replies for it, until `ip route del local`", async () => {
  const isAnswered = () =>
    !attempt(`ip netns exec ${CLIENT_NS} arping -c 1 -w 1 -i eth0 ${VIP4}`).includes("0 packets received");
  const agent = new NamespaceProcess<KernelReport>(NODE_NS, "test/speaker/network/kernel-agent.ts", [], true);
  const waitForRoute = (route: string, isThere: boolean, from: number) =>
    agent.waitFor((report) => report.localRoutes !== undefined && report.localRoutes.includes(route) === isThere, from);
  try {
    await waitForRoute(`${VIP4}/32`, false, 0);
    expect(isAnswered()).toBe(false);
    const before = agent.messages.length;
    run(`ip -n ${NODE_NS} route add local ${VIP4} dev lo`);
    await waitForRoute(`${VIP4}/32`, true, before);
    expect(isAnswered()).toBe(true);
    const after = agent.messages.length;
    run(`ip -n ${NODE_NS} route del local ${VIP4}`);
    await waitForRoute(`${VIP4}/32`, false, after);
    expect(isAnswered()).toBe(false);
  } finally {
    await agent.end();
  }
});
