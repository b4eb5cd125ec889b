/**
 * Runs each of Berth's scripts with the `nft` on the PATH, in a network namespace of its own, and prints the failures.
 * The argument is the node's `nft`, which writes its own table and reads all tables in between.
 */
import { spawnSync } from "node:child_process";
import { deleteTable, runNft } from "../../../speaker/nftables/io/kernel.ts";
import { renderCheck, renderTable, TABLE_NAME } from "../../../speaker/nftables/rules.ts";
import { renderRenewal, renderSteering, STEERING_TABLE } from "../../../speaker/nftables/steering/rules.ts";

const failures: string[] = [];
/** The kinds of set that kube-proxy has in nftables mode. */
const NODE_TABLE = `table ip node {
  set ips { type ipv4_addr; elements = { 10.96.0.1 }; }
  map ports { type ipv4_addr . inet_proto . inet_service : verdict; }
}`;

function runOnNode(script: string): string {
  const { status, signal, stdout, stderr } = spawnSync(process.argv[2] ?? "", [script], { encoding: "utf8" });
  if (status !== 0) failures.push(`the node's nft: ${signal ?? stderr}`);
  return stdout;
}

async function check(name: string, run: ReturnType<typeof runNft>): Promise<void> {
  const result = await run;
  if (!result.ok) failures.push(`${name}: ${result.reason.message}`);
  runOnNode(NODE_TABLE);
  runOnNode("list ruleset");
}

runOnNode(NODE_TABLE);
for (const family of [4, 6] as const) {
  const ip = (host: number): string => `${family === 4 ? "192.0.2." : "2001:db8::"}${host}`;
  const [addresses, sources] = [
    [ip(1), ip(2)],
    [`${ip(10)}-${ip(20)}`, `${ip(30)}-${ip(40)}`],
  ];
  const hops = [{ addresses, interfaceIndex: 1, nextNode: ip(3), ringSize: 2, isMember: true }];
  const table = renderTable({
    ...{ family, addresses, keepConnections: { hops, interfaceIndexes: [1, 2], isTcpLoose: true } },
    answerPing: { nodeAddress: ip(4), restrictions: [{ addresses, sources }] },
  });
  const live = [5, 6].map((host) => ({ ip: ip(host), port: 8080 }));
  const ports = (["load-balancer", "cluster-ip", "pod-ip"] as const).flatMap((kind) =>
    addresses.map((address) => ({ kind, address, protocol: "tcp", port: 80, sources, live }) as const),
  );
  for (const [name, script] of [
    [TABLE_NAME, table],
    [STEERING_TABLE, renderSteering(family, ports)],
  ] as const) {
    await check(`create ${name}`, runNft(script));
    await check(`replace ${name}`, runNft(script));
    if (name === STEERING_TABLE) await check("renew", runNft(renderRenewal(family, ports)));
    await check(`check ${name}`, runNft(renderCheck(family, name)));
    await check(`delete ${name}`, deleteTable(family, name));
    const again = await deleteTable(family, name);
    if (again.ok || again.reason.kind !== "rejected") failures.push(`delete ${name} again: ${JSON.stringify(again)}`);
  }
}
console.log(JSON.stringify({ failures, tables: runOnNode("list tables") }));
