/**
 * Prints the interfaces and local routes that a speaker reads from the kernel in this namespace, as a JSON line on
 * each change.
 */
import { createInterface } from "node:readline";
import { usableInterfaces } from "../../../speaker/layer2/candidates/interfaces.ts";
import { KernelReader } from "../../../speaker/layer2/io/kernel-reader.ts";
import { Rtnetlink } from "../../../speaker/sockets/rtnetlink.ts";

export interface KernelReport {
  readonly order?: string;
  /** The addresses at which peers probe the first interface. */
  readonly probedAt?: string;
  readonly localRoutes?: readonly string[];
}

const print = (report: KernelReport) => process.stdout.write(`${JSON.stringify(report)}\n`);
const links = new Rtnetlink();
const kernel = new KernelReader((input) => {
  if (input.type === "local-routes") print({ localRoutes: input.networks });
  if (input.type !== "worker" || input.message.type !== "links") return;
  const interfaces = usableInterfaces(input.message.links);
  const [first] = interfaces;
  print({ order: interfaces.map((one) => one.name).join(" "), probedAt: `${first?.address4} ${first?.linkLocal}` });
});
setInterval(() => {
  const changed = links.drain();
  if (changed === undefined) kernel.read();
  else kernel.setLinks(changed);
}, 50);
createInterface({ input: process.stdin }).on("close", () => process.exit(0));
