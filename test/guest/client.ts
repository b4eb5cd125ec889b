/** What the client outside the cluster observes. */
import { target } from "../e2e/berth.ts";
import { inNamespace, run } from "../lab/host/run.ts";
import { Capture, Spawned } from "../lab/network/spawned.ts";
import { apiAddressOf, namespaceOf, type Segment, segmentOf } from "./network.ts";

const onClient = (argv: readonly string[]): string[] => inNamespace(namespaceOf("client"), argv);

/** The name of the node that serves an HTTP request to the address, or "" if the request fails. */
export async function servingNode(vip: string): Promise<string> {
  return (await run(onClient(["curl", "--silent", "--noproxy", "*", "--max-time", "2", `http://${target(vip)}/`])))
    .stdout;
}

/** The MACs that reply to a broadcast ARP request or multicast neighbour solicitation, sorted. */
export async function replyingMacs(vip: string, segment = segmentOf(vip)): Promise<readonly string[]> {
  const probe = vip.includes(":")
    ? ["ndisc6", "-m", "-r", "1", vip, segment]
    : ["arping", "-c", "2", "-I", segment, vip];
  const { stdout } = await run(onClient(probe));
  return [...new Set(stdout.toLowerCase().match(/\b(?:[0-9a-f]{2}:){5}[0-9a-f]{2}\b/g))].sort();
}

/** Captures gratuitous ARP: frames whose sender and target are both this address. */
export async function captureAnnouncements(vip: string, segment: Segment): Promise<Capture> {
  const filter = `arp src host ${vip} and arp dst host ${vip}`;
  const options = ["-n", "-U", "--immediate-mode", "-s", "128", "-w", "-"];
  const capture = new Capture(onClient(["tcpdump", "-i", segment, ...options, filter]));
  await capture.ready();
  return capture;
}

/**
 * Pings the guest over the "api" network, which depends on neither the bond nor the speaker. The returned function
 * stops the ping and returns the longest gap between two replies in milliseconds: how long the guest was stalled.
 */
export async function pingGuest(): Promise<() => Promise<number>> {
  const ping = new Spawned(onClient(["ping", "-n", "-D", "-i", "0.02", "-w", "120", apiAddressOf("n1")]));
  const replyTimesMs = (): number[] =>
    ping.lines.filter((line) => line.includes("bytes from")).map((line) => 1000 * Number.parseFloat(line.slice(1)));
  await ping.until("the guest to reply to a ping", () => replyTimesMs().length > 0);
  return async () => {
    await ping.stop("SIGINT");
    const times = replyTimesMs();
    return Math.round(Math.max(...times.map((time, index) => time - (times[index - 1] ?? time))));
  };
}
