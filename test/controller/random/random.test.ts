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
import { crashOrAddController, edit, step } from "./simulation.ts";

const STEPS = 900;
/** The number of single edits applied to the settled cluster, one after the other. */
const EDITS = 40;
const SEEDS = IS_FULL ? 40 : 2;

interface Checkers {
  checked: number;
  restores: number;
  readonly moves: AddressChangeChecker;
  readonly quotas: QuotaChecker;
  /** The uids of the VirtualIPs seen so far. */
  readonly created: Set<string>;
}

/** Checks every new API server event, so that even a momentary violation is caught. */
function checkEvents(run: RandomRun, checkers: Checkers): void {
  const isOther = checkers.restores !== run.restores || checkers.checked < run.api.events.length;
  if (checkers.restores !== run.restores) {
    checkers.restores = run.restores;
    checkers.moves.forget();
    checkers.checked = run.api.events.length;
  }
  for (; checkers.checked < run.api.events.length; checkers.checked++) {
    const event = run.api.events[checkers.checked];
    if (event?.resource === "services" && event.object !== undefined)
      checkers.moves.check(must(parseService(event.object)));
    if (event?.resource === "virtualips" && event.object !== undefined) checkVip(run, checkers, event.object);
  }
  checkers.quotas.update();
  if (isOther) checkSharing(run);
  // Call expect only on failure, because even a passing expect takes longer than a step.
  if (run.violations.length > 0) expect(run.violations).toEqual([]);
}

function checkVip(run: RandomRun, { quotas, created, moves }: Checkers, raw: Json): void {
  const vip = must(parseVirtualIP(raw));
  moves.noteConflict(vip);
  if (run.hasSingleLeader && !created.has(vip.meta.uid)) quotas.checkCreated(vip);
  created.add(vip.meta.uid);
}

/**
 * Checks that two Services with the same address have had a sharing key in common. The exception is an address whose
 * VirtualIP was lost in an etcd restore: it may be assigned to another Service before an in-flight write publishes it.
 * The VirtualIP then decides, and only one Service has the address after convergence.
 */
function checkSharing(run: RandomRun): void {
  const users = new Map<string, Service[]>();
  for (const service of services(run)) {
    for (const ip of ownIngress(service)) users.set(ip, [...(users.get(ip) ?? []), service]);
  }
  const given = listVipEntries(run);
  for (const [ip, all] of users) {
    if (all.length < 2 && run.lost.size === 0) continue;
    const lacksCommonKey = all.slice(1).some((other) => !haveSharedKey(run, all[0], other));
    const lost = all.map(({ meta }) => `${meta.uid} ${ip}`).filter((one) => run.lost.has(one));
    if (lacksCommonKey && lost.length === 0) expect({ ip, isShared: false }).toEqual({ ip, isShared: true });
    if (!lacksCommonKey) for (const one of lost) if (given.has(one)) run.lost.delete(one);
  }
}

/** True if the two Services have had a sharing key in common. */
function haveSharedKey(run: RandomRun, first: Service | undefined, other: Service): boolean {
  const keys = run.keys.get(first?.meta.uid ?? "");
  return [...(run.keys.get(other.meta.uid) ?? [])].some((key) => key !== "" && keys?.has(key) === true);
}

/** Lets the cluster converge. By then the VirtualIP has resolved every address that was assigned twice. */
async function converge(run: RandomRun, checkers: Checkers, leader: "new" | "last"): Promise<void> {
  await checkConvergence(run, leader, () => checkEvents(run, checkers));
  run.lost.clear();
  checkSharing(run);
}

describe("upholds the allocation invariants under random edits and faults", () => {
  async function runSeed(seed: number): Promise<void> {
    const run = createRandomRun(seed);
    const checkers: Checkers = {
      checked: 0,
      restores: 0,
      moves: new AddressChangeChecker(run),
      quotas: new QuotaChecker(run),
      created: new Set(),
    };
    crashOrAddController(run);
    for (let at = 0; at < STEPS; at++) {
      await step(run, true);
      checkEvents(run, checkers);
    }
    const isKept = seed % 4 < 2;
    await converge(run, checkers, isKept ? "last" : "new");
    for (let at = 0; isKept && at < EDITS; at++) {
      edit(run);
      await converge(run, checkers, "last");
    }
    expect(run.api.events.length).toBeGreaterThan(100);
  }

  // The timeout is generous to allow for a loaded machine.
  const seeds = Array.from({ length: SEEDS }, (_, at) => at + 1);
  test.each(seeds)("seed %d", runSeed, 300_000);
});
