/** Mutations of the rules for the controller's writes and their order. */
import type { Effect } from "../../../controller/plan/effects.ts";
import { defineMutation, type Mutation } from "./mutation.ts";

type Executing = typeof import("../../../controller/io/executor.ts");
type Release = typeof import("../../../controller/plan/vip-release.ts");
type LedgerRules = typeof import("../../../controller/allocation/allocations.ts");
type Planning = typeof import("../../../controller/plan/plan.ts");
type OwnWrites = typeof import("../../../controller/allocation/assume-cache.ts");
type Turning = typeof import("../../../controller/queue/vip-locks.ts");
type Waits = typeof import("../../../controller/queue/pending-queue.ts");
type Writes = typeof import("../../../controller/io/writes.ts");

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

export const WRITE_MUTATIONS: readonly Mutation[] = [
  defineMutation<OwnWrites>(
    "assumed writes are dropped when etcd is restored",
    "allocation/assume-cache",
    ({ createAssumeCache }) => ({
      createAssumeCache: (cached) => ({ ...createAssumeCache(cached), expire: () => [] }),
    }),
    { by: "scenarios/others/etcd-restore" },
  ),
  defineMutation<Executing>(
    "a reconcile is aborted when etcd is restored",
    "io/executor",
    ({ executePlan }) => ({
      executePlan: (deps, ...rest) => executePlan({ ...deps, isOutdated: () => false }, ...rest),
    }),
    { by: "scenarios/others/etcd-restore" },
  ),
  defineMutation<Waits>(
    "a Service that requests an address is shown its current owner",
    "queue/pending-queue",
    ({ PendingQueue }) => ({
      PendingQueue: class extends PendingQueue {
        override requestersOf(): readonly string[] {
          return [];
        }
      },
    }),
    { by: "scenarios/services/pending" },
  ),
  defineMutation<Turning>(
    "writes to one VirtualIP are serialised",
    "queue/vip-locks",
    ({ VipLocks }) => ({
      VipLocks: class extends VipLocks {
        override tryAcquire(): boolean {
          return true;
        }
      },
    }),
    { by: "scenarios/sharing/sharing" },
  ),
  defineMutation<Planning>(
    "a VirtualIP exists before its address is published",
    "plan/plan",
    planned(first(({ type }) => type === "write-service")),
    {
      by: "plan/plan",
    },
  ),
  defineMutation<Planning>(
    "an address is unpublished before it is released",
    "plan/plan",
    planned(first((one) => one.type === "update-vip" && one.spec.services.length === 0)),
    {
      by: "plan/plan",
    },
  ),
  defineMutation<Planning>(
    "nothing is released on the basis of a stale cache",
    "plan/plan",
    planned((effects) => effects.filter(({ type }) => type !== "confirm-service")),
    { by: "plan/plan" },
  ),
  defineMutation<Planning>(
    "Services of another class are ignored",
    "plan/plan",
    ({ planService }) => ({
      planService: (input) => {
        const { service } = input;
        return planService({ ...input, service: service && { ...service, loadBalancerClass: undefined } });
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  defineMutation<LedgerRules>(
    "an address is reserved while its VirtualIP is being created",
    "allocation/allocations",
    () => ({ beginCreation: () => {} }),
    {
      by: "plan/plan",
    },
  ),
  defineMutation<Planning>(
    "the finalizer of an earlier version is removed",
    "plan/plan",
    planned((effects) =>
      effects.map((one) => (one.type === "write-service" ? { ...one, removeFinalizer: false } : one)),
    ),
    { by: "scenarios/others/upgrade" },
  ),
  defineMutation<Planning>(
    "an overwritten status is repaired at most once a second",
    "plan/plan",
    () => ({ isStatusRepair: () => false }),
    {
      by: "io/controller",
    },
  ),
  defineMutation<LedgerRules>(
    "a freed address wakes pending Services",
    "allocation/allocations",
    ({ setVip }) => ({
      setVip: (...given) => {
        setVip(...given);
        return false;
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  defineMutation<Release>(
    "an address is freed only after its holder has withdrawn",
    "plan/vip-release",
    () => ({ holderOf: () => undefined }),
    {
      by: "scenarios/services/rapid-changes",
    },
  ),
  defineMutation<Release>(
    "a Lease expires after being observed unchanged for ten seconds",
    "plan/vip-release",
    () => ({ evaluateHolder: () => "lease-expired" }),
    {
      by: "io/controller",
    },
  ),
  defineMutation<Release>(
    "a VirtualIP without Services is deleted, and an old finalizer is removed",
    "plan/vip-release",
    () => ({ evaluateRelease: () => ({ type: "stays" }) }),
    { by: "scenarios/others/upgrade" },
  ),
  defineMutation<Writes>(
    "a VirtualIP that has changed is not overwritten",
    "io/writes",
    ({ updateVip, readVip }) => ({
      updateVip: async (api, version, spec) => {
        const now = await readVip(api, version.name);
        return updateVip(api, { ...version, ...now?.meta }, spec);
      },
    }),
    { by: "io/executor" },
  ),
  defineMutation<Writes>(
    "a VirtualIP that has changed is not deleted",
    "io/writes",
    ({ deleteVip, readVip }) => ({
      deleteVip: async (api, version) => {
        const now = await readVip(api, version.name);
        return deleteVip(api, { ...version, ...now?.meta });
      },
    }),
    { by: "io/executor" },
  ),
];
