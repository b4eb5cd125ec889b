/**
 * Opens the sockets on eth0, treating it as wireless if an argument says so, and prints the interface's state in the
 * kernel.
 */
import { execFileSync } from "node:child_process";
import { Counters } from "../../../speaker/layer2/responder/counters.ts";
import { InterfaceSockets } from "../../../speaker/layer2/sockets/interface-sockets.ts";

const readLink = (): { readonly ifindex: number; readonly address: string; readonly promiscuity: number } =>
  JSON.parse(execFileSync("ip", ["-details", "-json", "link", "show", "eth0"], { encoding: "utf8" }))[0];

const { ifindex: index, address: mac } = readLink();
const link = { index, name: "eth0", mac, carrier: true, master: "", kind: "veth", broadcast: true, addresses: [] };
const sockets = new InterfaceSockets(new Counters(), () => process.argv.includes("wireless"));
const { failures } = sockets.reconcile([link], new Set(["eth0"]));
const open = readLink().promiscuity;
sockets.reconcile([], new Set());
console.log(JSON.stringify({ failures, open, closed: readLink().promiscuity }));
