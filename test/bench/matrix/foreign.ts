/** The fault in which a foreign host on the segment configures the addresses and announces them. */

import { setTimeout as sleep } from "node:timers/promises";
import { inNamespace, runOrThrow } from "../../lab/host/run.ts";
import { type Claim, maxAnnouncementsWithin } from "./claims.ts";
import type { InjectedFault } from "./faults.ts";
import { type MatrixFixture, VICTIM } from "./fixture.ts";
import type { Observations } from "./guarantees.ts";
import { captureClaimsDuring } from "./listening.ts";

/** The guaranteed ten seconds between defences, minus a margin for frame delay. */
const DEFENCE_MS = 9_900;
/** Each family is claimed by the client that has no connection of it. */
const HOSTS = { v4: "c2", v6: "c1" } as const;
const isV6 = (address: string): boolean => address.includes(":");

/** Announced twice, a second apart, as hosts do (RFC 5227 section 2.3). */
async function claim4({ berth: { lab } }: MatrixFixture, address: string): Promise<void> {
  await lab.exec(HOSTS.v4, ["ip", "addr", "add", `${address}/32`, "dev", "eth0"]);
  await lab.exec(HOSTS.v4, ["arping", "-c", "2", "-U", "-i", "eth0", "-S", address, address]);
}

/**
 * Announces twice, a second apart. With `ndisc_notify`, the kernel announces a new address if duplicate address
 * detection is off.
 */
async function claim6(fixture: MatrixFixture, address: string): Promise<void> {
  const own = [`${address}/128`, "dev", "eth0"];
  await onHost6(fixture, ["ip", "addr", "add", ...own]);
  await sleep(1_000);
  await onHost6(fixture, ["ip", "addr", "del", ...own]);
  await onHost6(fixture, ["ip", "addr", "add", ...own]);
}

const setNdiscNotify = (fixture: MatrixFixture, on: boolean): Promise<string> =>
  onHost6(fixture, [
    ...["sysctl", "-qw", `net.ipv6.conf.eth0.accept_dad=${on ? 0 : 1}`],
    `net.ipv6.conf.eth0.ndisc_notify=${on ? 1 : 0}`,
  ]);

function onHost6({ berth: { lab } }: MatrixFixture, argv: readonly string[]): Promise<string> {
  return runOrThrow(inNamespace(lab.namespaceOf(HOSTS.v6), argv));
}

async function claimAll(fixture: MatrixFixture): Promise<void> {
  const one = async (claim: typeof claim4, addresses: readonly string[]): Promise<void> => {
    for (const address of addresses) await claim(fixture, address);
  };
  await Promise.all([
    one(
      claim4,
      fixture.addresses.filter((address) => !isV6(address)),
    ),
    one(claim6, fixture.addresses.filter(isV6)),
  ]);
}

/** Removes the addresses from the foreign hosts, ignoring any that they do not have. */
async function removeAddresses({ berth: { lab }, addresses }: MatrixFixture): Promise<void> {
  for (const address of addresses) {
    const [host, length] = isV6(address) ? [HOSTS.v6, 128] : [HOSTS.v4, 32];
    await lab.exec(host, ["ip", "addr", "del", `${address}/${length}`, "dev", "eth0"]);
  }
}

/** Claims the addresses while both clients capture, and counts how often the holder defends each. */
export async function claimFromForeignHost(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  // Wait for the victim's announcements after the hand-over to end, so that they do not count as defences.
  await sleep(2_000);
  await setNdiscNotify(fixture, true);
  const [claims, fromMs] = await captureClaimsDuring(lab, [], async () => {
    const now = Date.now();
    await claimAll(fixture);
    await sleep(15_000);
    await removeAddresses(fixture);
    await sleep(12_000);
    return now;
  }).finally(async () => {
    await removeAddresses(fixture);
    await setNdiscNotify(fixture, false);
  });
  return { observations: countDefences(claims, fixture, fromMs) };
}

function countDefences(
  claims: readonly Claim[],
  { berth: { lab }, addresses }: MatrixFixture,
  fromMs: number,
): Observations {
  const { mac } = lab.node(VICTIM);
  const unclaimed = addresses.filter((of) => !claims.some(({ address, mac: by }) => address === of && by !== mac));
  if (unclaimed.length > 0) throw new Error(`the foreign hosts did not announce ${unclaimed.join(", ")}`);
  const defences = addresses.map((of) => {
    const own = claims.filter(({ address }) => address === of);
    return maxAnnouncementsWithin(own, mac, fromMs, DEFENCE_MS);
  });
  return { defences: Math.max(...defences), undefended: defences.filter((count) => count === 0).length };
}
