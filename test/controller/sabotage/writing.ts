/** Mutations of the rules for the controller's writes and their order. */
import type { Effect } from "../../../controller/plan/effects.ts";
import { type Broken, broken } from "./broken.ts";

type Executing = typeof import("../../../controller/shell/executor.ts");
type Release = typeof import("../../../controller/plan/vip-release.ts");
type LedgerRules = typeof import("../../../controller/books/ledger.ts");
type Planning = typeof import("../../../controller/plan/plan.ts");
type OwnWrites = typeof import("../../../controller/books/assume-cache.ts");
type Turning = typeof import("../../../controller/queue/turns.ts");
type Waits = typeof import("../../../controller/queue/waiting-room.ts");
type Writes = typeof import("../../../controller/shell/writes.ts");

/** A mutation that transforms the effects of every plan. */
function planned(change: (effects: readonly Effect[]) => readonly Effect[]): (real: Planning) => Partial<Planning> {
  return ({ planService }) => ({
    planService: (input) => {
      const plan = planService(input);
      return { ...plan, effects: change(plan.effects) };
    },
  });
}

const first = (isFirst: (effect: Effect) => boolean) => (effects: readonly Effect[]) => [
  ...effects.filter(isFirst),
  ...effects.filter((one) => !isFirst(one)),
];

export const WRITES: readonly Broken[] = [
  broken<OwnWrites>(
    "what was written counts no more when the store goes back",
    "books/assume-cache",
    ({ createAssumeCache }) => ({
      createAssumeCache: (cached) => ({ ...createAssumeCache(cached), expire: () => [] }),
    }),
    { by: "scenarios/others/rollback" },
  ),
  broken<Executing>(
    "a pass ends when the store goes back under it",
    "shell/executor",
    ({ executePlan }) => ({
      executePlan: (deps, ...rest) => executePlan({ ...deps, isOutdated: () => false }, ...rest),
    }),
    { by: "scenarios/others/rollback" },
  ),
  broken<Waits>(
    "who asks for an address is told who has it now",
    "queue/waiting-room",
    ({ PendingQueue }) => ({
      PendingQueue: class extends PendingQueue {
        override requestersOf(): readonly string[] {
          return [];
        }
      },
    }),
    { by: "scenarios/services/waiting" },
  ),
  broken<Turning>(
    "who would write to a VirtualIP waits for whoever does",
    "queue/turns",
    ({ VipLocks }) => ({
      VipLocks: class extends VipLocks {
        override tryAcquire(): boolean {
          return true;
        }
      },
    }),
    { by: "scenarios/sharing/sharing" },
  ),
  broken<Planning>(
    "a VirtualIP is there before its address is published",
    "plan/plan",
    planned(first(({ type }) => type === "write-service")),
    {
      by: "plan/plan",
    },
  ),
  broken<Planning>(
    "an address is published no more before it is given back",
    "plan/plan",
    planned(first((one) => one.type === "update-vip" && one.spec.services.length === 0)),
    {
      by: "plan/plan",
    },
  ),
  broken<Planning>(
    "nothing is taken away on the word of a late cache",
    "plan/plan",
    planned((effects) => effects.filter(({ type }) => type !== "confirm-service")),
    { by: "plan/plan" },
  ),
  broken<Planning>(
    "a class of somebody else is not touched",
    "plan/plan",
    ({ planService }) => ({
      planService: (input) => {
        const { service } = input;
        return planService({ ...input, service: service && { ...service, loadBalancerClass: undefined } });
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  broken<LedgerRules>(
    "an address is reserved while its VirtualIP is made",
    "books/ledger",
    () => ({ beginCreation: () => {} }),
    {
      by: "plan/plan",
    },
  ),
  broken<Planning>(
    "the finalizer of an earlier version is taken off",
    "plan/plan",
    planned((effects) =>
      effects.map((one) => (one.type === "write-service" ? { ...one, removeFinalizer: false } : one)),
    ),
    { by: "scenarios/others/upgrade" },
  ),
  broken<Planning>(
    "a status that others overwrite is set right once a second",
    "plan/plan",
    () => ({ isStatusRepair: () => false }),
    {
      by: "shell/shell",
    },
  ),
  broken<LedgerRules>(
    "a freed address wakes who waits",
    "books/ledger",
    ({ setVip }) => ({
      setVip: (...given) => {
        setVip(...given);
        return false;
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  broken<Release>(
    "an address is free when its holder is silent",
    "plan/vip-release",
    () => ({ holderOf: () => undefined }),
    {
      by: "scenarios/services/changes",
    },
  ),
  broken<Release>(
    "a Lease runs out after ten seconds of looking at it",
    "plan/vip-release",
    () => ({ evaluateHolder: () => "lease-expired" }),
    {
      by: "shell/shell",
    },
  ),
  broken<Release>(
    "a VirtualIP without Services goes, and so does an old finalizer",
    "plan/vip-release",
    () => ({ evaluateRelease: () => ({ type: "stays" }) }),
    { by: "scenarios/others/upgrade" },
  ),
  broken<Writes>(
    "a VirtualIP that has changed is not overwritten",
    "shell/writes",
    ({ updateVip, readVip }) => ({
      updateVip: async (api, version, spec) => {
        const now = await readVip(api, version.name);
        return updateVip(api, { ...version, ...now?.meta }, spec);
      },
    }),
    { by: "shell/executor" },
  ),
  broken<Writes>(
    "a VirtualIP that has changed is not deleted",
    "shell/writes",
    ({ deleteVip, readVip }) => ({
      deleteVip: async (api, version) => {
        const now = await readVip(api, version.name);
        return deleteVip(api, { ...version, ...now?.meta });
      },
    }),
    { by: "shell/executor" },
  ),
];
