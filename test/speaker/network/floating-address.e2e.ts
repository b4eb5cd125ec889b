/** Another program, such as kube-vip or keepalived, adds an address to the node's interface. Needs root. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "@jest/globals";
import type { KernelReport } from "./kernel-agent.ts";
import { buildNamespaces, NamespaceProcess, NODE_NS, removeNamespaces, run } from "./namespaces.ts";

const ipAddress = (command: string) => run(`ip -n ${NODE_NS} addr ${command} dev eth0`);

beforeAll(async () => {
  buildNamespaces();
  ipAddress("del 192.0.2.1/24");
  ipAddress("add 192.0.2.12/24");
  while (!ipAddress("show").includes("fe80::")) await sleep(50);
  // The kernel records an address's age in hundredths of a second.
  await sleep(30);
});
afterAll(removeNamespaces);

test.each([
  "192.0.2.100/32",
  "192.0.2.100/24",
  "10.0.0.1/24 scope link",
  "169.254.0.1/16 scope link",
  "fe80::1/64",
  "fe80::1/128",
])("peers never probe %s, whether it is added before or after the speaker starts", async (floating) => {
  ipAddress(`add ${floating}`);
  const agent = new NamespaceProcess<KernelReport>(NODE_NS, "test/speaker/network/kernel-agent.ts", [], true);
  const nextReport = () => agent.waitFor((report) => report.probedAt !== undefined, agent.messages.length);
  try {
    await nextReport();
    for (const verb of ["del", "add", "del"]) {
      ipAddress(`${verb} ${floating}`);
      await nextReport();
    }
    const probed = new Set(agent.messages.flatMap((report) => report.probedAt ?? []));
    expect([...probed]).toEqual(["192.0.2.12 fe80::ff:fe00:1"]);
  } finally {
    await agent.end();
  }
});
