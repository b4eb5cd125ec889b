/** Mutations of the rules for address sharing and for conflicts with hosts outside the cluster. */
import { defineMutation, type Mutation } from "./mutation.ts";

type LedgerRules = typeof import("../../../controller/allocation/allocations.ts");
type Quarantine = typeof import("../../../controller/rules/quarantine.ts");
type PoolSource = typeof import("../../../controller/rules/pool-source.ts");
type Wakes = typeof import("../../../controller/queue/wake-triggers.ts");
type Sharing = typeof import("../../../controller/rules/sharing.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");

export const SHARING_MUTATIONS: readonly Mutation[] = [
  defineMutation<Sharing>(
    "incompatible Services may not share",
    "rules/sharing",
    () => ({ shareRefusal: () => undefined }),
    {
      by: "scenarios/sharing/sharing",
    },
  ),
  defineMutation<Sharing>(
    "sharing Services that become incompatible are warned",
    "rules/sharing",
    () => ({ describeSharingConflict: () => undefined }),
    {
      by: "scenarios/sharing/sharing",
    },
  ),
  defineMutation<Sharing>(
    "Services with the same key get the same address",
    "rules/sharing",
    () => ({ findJoinable: () => ({ vip: undefined, refusal: undefined }) }),
    { by: "scenarios/sharing/sharing" },
  ),
  defineMutation<Sharing>(
    "the VirtualIP's key changes when all its Services change theirs",
    "rules/sharing",
    () => ({ effectiveSharingKey: (_ledger, _uid, _key, vip) => vip.sharingKey ?? "" }),
    { by: "scenarios/services/edits" },
  ),
  defineMutation<Sharing>(
    "addresses shared before Berth stay shared",
    "rules/sharing",
    () => ({ canShareWith: () => false }),
    {
      by: "scenarios/others/migration",
    },
  ),
  defineMutation<LedgerRules>(
    "a Service that can join an address being created waits for it",
    "allocation/allocations",
    () => ({ isSharedAddressBeingCreated: () => false }),
    { by: "scenarios/sharing/sharing" },
  ),
  defineMutation<VipEffects>(
    "a Service that could not share gets the reason",
    "plan/vip-effects",
    () => ({ notSharedWarnings: () => [] }),
    {
      by: "scenarios/sharing/sharing",
    },
  ),
];

export const CONFLICT_MUTATIONS: readonly Mutation[] = [
  defineMutation<Wakes>(
    "pending Services are woken by changes other than a freed address",
    "queue/wake-triggers",
    () => ({ mayUnblockPending: () => false }),
    {
      by: "scenarios/services/pending",
    },
  ),
  defineMutation<Quarantine>(
    "a host's third conflicting address triggers re-evaluation of the others",
    "rules/quarantine",
    () => ({ vipsToReevaluate: () => [] }),
    {
      by: "scenarios/services/pending",
    },
  ),
  defineMutation<PoolSource>(
    "no condition is set on an address that is moving to another pool",
    "rules/pool-source",
    () => ({ isMovingToOtherPool: () => false }),
    {
      by: "scenarios/services/pending",
    },
  ),
  defineMutation<Quarantine>(
    "a reported foreign host is acted on",
    "rules/quarantine",
    () => ({ evaluateConflict: () => undefined }),
    {
      by: "scenarios/others/conflicts",
    },
  ),
  defineMutation<Quarantine>(
    "quarantine is limited in size and never applies after the first announcement",
    "rules/quarantine",
    ({ evaluateConflict }) => ({ evaluateConflict: (...given) => evaluateConflict(...given) && "quarantine" }),
    { by: "scenarios/others/conflicts" },
  ),
  defineMutation<Quarantine>(
    "the quarantine doubles each time",
    "rules/quarantine",
    ({ createQuarantine }) => ({
      createQuarantine: (ledger, ...rest) => createQuarantine({ ...ledger, quarantineCounts: new Map() }, ...rest),
    }),
    { by: "scenarios/others/conflicts" },
  ),
  defineMutation<Quarantine>(
    "a quarantine ends after its duration",
    "rules/quarantine",
    () => ({ remainingQuarantineMs: () => 1_000 }),
    {
      by: "scenarios/others/conflicts",
    },
  ),
  defineMutation<VipEffects>(
    "a conflicting address is withheld from all Services",
    "plan/vip-effects",
    ({ removeServiceFromVips }) => ({ planQuarantine: (vip, key) => removeServiceFromVips([vip], key) }),
    { by: "scenarios/others/conflicts" },
  ),
];
