/** Checks all allocation rules together under random edits and faults. A failing run prints its seed. */
import { describe, expect, test } from "@jest/globals";
import type { Json } from "../../../lib/model/decode.ts";
import { parseService, type Service } from "../../../lib/model/service.ts";
import { parseVirtualIP } from "../../../lib/model/virtual-ip.ts";
import { must } from "../../objects.ts";
import { IS_FULL } from "../../scale.ts";
import { AddressChangeChecker } from "./address-changes.ts";
import { createRandomRun, listVipEntries, ownIngress, type RandomRun, services } from "./cluster.ts";
import { checkConvergence } from "./convergence.ts";
import { QuotaChecker } from "./pool-rule-checks.ts";
import { disturb, edit, step } from "./simulation.ts";

const STEPS = 900;
/** The number of single edits applied to the settled cluster, one after the other. */
const EDITS = 40;
const SEEDS = IS_FULL ? 40 : 2;

interface Watch {
  checked: number;
  rollbacks: number;
  readonly moves: AddressChangeChecker;
  readonly quotas: QuotaChecker;
  /** The uids of the VirtualIPs seen so far. */
  readonly created: Set<string>;
}

/** Checks every new API server event, so that even a momentary violation is caught. */
function checkEvents(wild: RandomRun, watch: Watch): void {
  const isOther = watch.rollbacks !== wild.rollbacks || watch.checked < wild.api.events.length;
  if (watch.rollbacks !== wild.rollbacks) {
    watch.rollbacks = wild.rollbacks;
    watch.moves.forget();
    watch.checked = wild.api.events.length;
  }
  for (; watch.checked < wild.api.events.length; watch.checked++) {
    const event = wild.api.events[watch.checked];
    if (event?.resource === "services" && event.object !== undefined)
      watch.moves.check(must(parseService(event.object)));
    if (event?.resource === "virtualips" && event.object !== undefined) checkVip(wild, watch, event.object);
  }
  watch.quotas.look();
  if (isOther) checkSharing(wild);
  // Call expect only on failure, because even a passing expect takes longer than a step.
  if (wild.faults.length > 0) expect(wild.faults).toEqual([]);
}

function checkVip(wild: RandomRun, { quotas, created, moves }: Watch, raw: Json): void {
  const vip = must(parseVirtualIP(raw));
  moves.noteConflict(vip);
  if (wild.isAlone && !created.has(vip.meta.uid)) quotas.checkCreated(vip);
  created.add(vip.meta.uid);
}

/**
 * Checks that two Services with the same address have had a sharing key in common. The exception is an address whose
 * VirtualIP was lost in an etcd restore: it may be assigned to another Service before an in-flight write publishes it.
 * The VirtualIP then decides, and only one Service has the address after convergence.
 */
function checkSharing(wild: RandomRun): void {
  const users = new Map<string, Service[]>();
  for (const service of services(wild)) {
    for (const ip of ownIngress(service)) users.set(ip, [...(users.get(ip) ?? []), service]);
  }
  const given = listVipEntries(wild);
  for (const [ip, all] of users) {
    if (all.length < 2 && wild.lost.size === 0) continue;
    const isApart = all.slice(1).some((other) => !haveMet(wild, all[0], other));
    const lost = all.map(({ meta }) => `${meta.uid} ${ip}`).filter((one) => wild.lost.has(one));
    if (isApart && lost.length === 0) expect({ ip, isShared: false }).toEqual({ ip, isShared: true });
    if (!isApart) for (const one of lost) if (given.has(one)) wild.lost.delete(one);
  }
}

/** True if the two Services have had a sharing key in common. */
function haveMet(wild: RandomRun, first: Service | undefined, other: Service): boolean {
  const keys = wild.keys.get(first?.meta.uid ?? "");
  return [...(wild.keys.get(other.meta.uid) ?? [])].some((key) => key !== "" && keys?.has(key) === true);
}

/** Lets the cluster converge. By then the VirtualIP has resolved every address that was assigned twice. */
async function comeToRest(wild: RandomRun, watch: Watch, who: "new" | "last"): Promise<void> {
  await checkConvergence(wild, who, () => checkEvents(wild, watch));
  wild.lost.clear();
  checkSharing(wild);
}

describe("upholds the allocation invariants under random edits and faults", () => {
  async function run(seed: number): Promise<void> {
    const wild = createRandomRun(seed);
    const watch: Watch = {
      checked: 0,
      rollbacks: 0,
      moves: new AddressChangeChecker(wild),
      quotas: new QuotaChecker(wild),
      created: new Set(),
    };
    disturb(wild);
    for (let at = 0; at < STEPS; at++) {
      await step(wild, true);
      checkEvents(wild, watch);
    }
    const isKept = seed % 4 < 2;
    await comeToRest(wild, watch, isKept ? "last" : "new");
    for (let at = 0; isKept && at < EDITS; at++) {
      edit(wild);
      await comeToRest(wild, watch, "last");
    }
    expect(wild.api.events.length).toBeGreaterThan(100);
  }

  // The timeout is generous to allow for a loaded machine.
  const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
  test.each(seeds)("seed %d", run, 300_000);
});
