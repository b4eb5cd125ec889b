/** Mutations of the rules for address sharing and for conflicts with hosts outside the cluster. */
import { type Broken, broken } from "./broken.ts";

type LedgerRules = typeof import("../../../controller/books/ledger.ts");
type Quarantine = typeof import("../../../controller/rules/quarantine.ts");
type PoolSource = typeof import("../../../controller/rules/pool-source.ts");
type Wakes = typeof import("../../../controller/queue/wakes.ts");
type Sharing = typeof import("../../../controller/rules/sharing.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");

export const SHARING: readonly Broken[] = [
  broken<Sharing>("who does not go together is refused", "rules/sharing", () => ({ shareRefusal: () => undefined }), {
    by: "scenarios/sharing/sharing",
  }),
  broken<Sharing>(
    "who does not go together any more is told",
    "rules/sharing",
    () => ({ describeSharingConflict: () => undefined }),
    {
      by: "scenarios/sharing/sharing",
    },
  ),
  broken<Sharing>(
    "the same key has one address",
    "rules/sharing",
    () => ({ findJoinable: () => ({ vip: undefined, refusal: undefined }) }),
    { by: "scenarios/sharing/sharing" },
  ),
  broken<Sharing>(
    "the key follows when all have another",
    "rules/sharing",
    () => ({ effectiveSharingKey: (_ledger, _uid, _key, vip) => vip.sharingKey ?? "" }),
    { by: "scenarios/services/edits" },
  ),
  broken<Sharing>("what was shared before Berth stays shared", "rules/sharing", () => ({ canShareWith: () => false }), {
    by: "scenarios/others/migration",
  }),
  broken<LedgerRules>(
    "who may join an address under way waits for it",
    "books/ledger",
    () => ({ isSharedAddressBeingCreated: () => false }),
    { by: "scenarios/sharing/sharing" },
  ),
  broken<VipEffects>(
    "who gets an address alone is told why",
    "plan/vip-effects",
    () => ({ notSharedWarnings: () => [] }),
    {
      by: "scenarios/sharing/sharing",
    },
  ),
];

export const CONFLICTS: readonly Broken[] = [
  broken<Wakes>(
    "who waits is told of room without a free address",
    "queue/wakes",
    () => ({ mayUnblockPending: () => false }),
    {
      by: "scenarios/services/waiting",
    },
  ),
  broken<Quarantine>(
    "the third address of one host is told to all",
    "rules/quarantine",
    () => ({ vipsToReevaluate: () => [] }),
    {
      by: "scenarios/services/waiting",
    },
  ),
  broken<PoolSource>(
    "nothing is said of an address on the move",
    "rules/pool-source",
    () => ({ isMovingToOtherPool: () => false }),
    {
      by: "scenarios/services/waiting",
    },
  ),
  broken<Quarantine>("a foreign host is believed", "rules/quarantine", () => ({ evaluateConflict: () => undefined }), {
    by: "scenarios/others/conflicts",
  }),
  broken<Quarantine>(
    "after the first announcement nothing is taken away, and so much is put aside and no more",
    "rules/quarantine",
    ({ evaluateConflict }) => ({ evaluateConflict: (...given) => evaluateConflict(...given) && "quarantine" }),
    { by: "scenarios/others/conflicts" },
  ),
  broken<Quarantine>(
    "twice as long each time",
    "rules/quarantine",
    ({ createQuarantine }) => ({
      createQuarantine: (ledger, ...rest) => createQuarantine({ ...ledger, quarantineCounts: new Map() }, ...rest),
    }),
    { by: "scenarios/others/conflicts" },
  ),
  broken<Quarantine>(
    "what is put aside comes back",
    "rules/quarantine",
    () => ({ remainingQuarantineMs: () => 1_000 }),
    {
      by: "scenarios/others/conflicts",
    },
  ),
  broken<VipEffects>(
    "a used address is kept from everybody",
    "plan/vip-effects",
    ({ removeServiceFromVips }) => ({ planQuarantine: (vip, key) => removeServiceFromVips([vip], key) }),
    { by: "scenarios/others/conflicts" },
  ),
];
