/** Router advertisements on a real socket, as the user `nobody` with only NET_RAW, with forwarding on. Needs root. */
import { afterAll, expect, test } from "@jest/globals";
import { writeChecksum } from "../../../speaker/layer2/packet/ndp.ts";
import { addressBytes, macBytes } from "../../../speaker/sockets/bytes.ts";
import { advertisementBytes, prefixOption } from "../sockets/router-advertisements.ts";
import {
  buildNamespaces,
  CLIENT_MAC,
  CLIENT_NS,
  interfaceIndex,
  NamespaceProcess,
  NODE_NS,
  removeNamespaces,
  run,
} from "./namespaces.ts";

interface AgentMessage {
  readonly prefixes?: readonly string[];
  readonly subnets?: readonly string[];
  readonly isOverloaded?: true;
}

let router: NamespaceProcess<{ readonly ready?: true; readonly hex?: string }>;
let agent: NamespaceProcess<AgentMessage>;

afterAll(async () => {
  await Promise.all([agent?.end(), router?.end()]);
  removeNamespaces();
});

function advertise(options: readonly Uint8Array[], { source = "fe80::1", hopLimit = 255 } = {}): void {
  const message = advertisementBytes(...options);
  const ethernet = [0x33, 0x33, 0, 0, 0, 1, ...macBytes(CLIENT_MAC), 0x86, 0xdd];
  const ip = [
    0x60,
    0,
    0,
    0,
    0,
    message.length,
    58,
    hopLimit,
    ...addressBytes(source, 16),
    ...addressBytes("ff02::1", 16),
  ];
  const frame = Buffer.from([...ethernet, ...ip, ...message]);
  writeChecksum(frame, ethernet.length);
  router.send(frame.toString("hex"));
}

const expectReport = (...prefixes: readonly string[]) =>
  agent.waitFor((message) => message.prefixes?.join() === prefixes.map((prefix) => `eth0 ${prefix}`).join());

test("solicits, follows a prefix change, ignores invalid packets and outlasts a flood", async () => {
  buildNamespaces();
  // A pod's interface, which receives the same advertisements as eth0.
  for (const change of ["eth1 down", "eth1 name cali1", "cali1 up"]) run(`ip -n ${NODE_NS} link set ${change}`);
  const sysctl = (setting: string) => run(`ip netns exec ${NODE_NS} sysctl -qw net.ipv6.conf.${setting}`);
  for (const setting of ["all.forwarding=1", "eth0.accept_ra=1", "eth0.accept_dad=1"]) sysctl(setting);
  router = new NamespaceProcess(CLIENT_NS, "test/speaker/network/test-host.ts", [
    `${interfaceIndex(CLIENT_NS, "eth0")}`,
  ]);
  await router.waitFor((message) => message.ready === true);
  const startedFrom = router.messages.length;
  agent = new NamespaceProcess(NODE_NS, "test/speaker/network/fixtures/ipv6-prefixes-agent.ts", [], true);
  // From the node's MAC: ICMPv6 with hop limit 255, from a link-local address to all routers, of type 133.
  const solicitation = /^33330000000202000000000186dd.{12}3afffe80.{28}ff020{27}285/;
  await router.waitFor(({ hex = "" }) => solicitation.test(hex), startedFrom);

  advertise([prefixOption("2001:db8:bad:1::")], { source: "fe80::2", hopLimit: 254 });
  advertise([prefixOption("2001:db8:bad:2::")], { source: "2001:db8::9" });
  advertise([prefixOption("2001:db8:bad:3::"), new Uint8Array(8)], { source: "fe80::3" });
  advertise([prefixOption("2001:db8:a::")]);
  await expectReport("2001:db8:a::/64");
  expect(run(`ip -n ${NODE_NS} -6 addr show dev eth0`)).not.toContain("2001:db8:a:");

  // The node's new address arrives by rtnetlink, so it does not wait for the speaker to poll the kernel.
  sysctl("eth0.accept_ra=2");
  advertise([prefixOption("2001:db8:a::", { preferredSeconds: 0 }), prefixOption("2001:db8:b::")]);
  await expectReport("2001:db8:b::/64");
  await agent.waitFor((message) => message.subnets?.includes("2001:db8:b::/64") === true);

  for (let count = 0; count < 300; count++) advertise([], { source: "fe80::4" });
  await agent.waitFor((message) => message.isOverloaded === true);
  advertise([prefixOption("2001:db8:b::"), prefixOption("2001:db8:c::")]);
  await expectReport("2001:db8:b::/64", "2001:db8:c::/64");
  expect(agent.messages.filter(({ prefixes }) => prefixes !== undefined)).toHaveLength(3);
}, 60_000);
