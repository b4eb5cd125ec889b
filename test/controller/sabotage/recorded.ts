/**
 * Mutations of the rules for how an assignment is recorded (in the Service and in the VirtualIP), and for which pool an
 * address belongs to.
 */
import type { Effect } from "../../../controller/plan/effects.ts";
import { type Broken, broken } from "./broken.ts";

type PriorStatus = typeof import("../../../controller/books/prior-status.ts");
type Holding = typeof import("../../../controller/plan/holding.ts");
type PoolSource = typeof import("../../../controller/rules/pool-source.ts");
type QuotaUse = typeof import("../../../controller/rules/quota-use.ts");
type Requests = typeof import("../../../controller/rules/requests.ts");
type Sharing = typeof import("../../../controller/rules/sharing.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");
type VipSpec = typeof import("../../../controller/plan/vip-spec.ts");

const forgetful = (effect: Effect): Effect =>
  effect.type === "create-vip" ? { ...effect, spec: { ...effect.spec, inUseBefore: undefined } } : effect;

export const RECORDED: readonly Broken[] = [
  broken<Holding>(
    "what the Service's record says of a wish counts more than the VirtualIP",
    "plan/holding",
    () => ({ fulfilledRenumber: (_service, _ip, entry) => entry?.renumber ?? "" }),
    { by: "scenarios/others/meddling" },
  ),
  broken<Holding>(
    "a change that a store cut off is finished",
    "plan/holding",
    ({ findCurrentAddress }) => ({
      findCurrentAddress: (world, service, family, request) =>
        findCurrentAddress(world, service, family, request && { ...request, renumber: "" }),
    }),
    { by: "scenarios/others/rollback" },
  ),
  broken<Holding>(
    "Services that were edited apart are noted as sharing",
    "plan/holding",
    () => ({ detectSharingConflict: () => false }),
    {
      by: "scenarios/others/meddling",
    },
  ),
  broken<Holding>(
    "who shares an address whose VirtualIP is being made waits for it",
    "plan/holding",
    () => ({ isVipBeingCreatedByOther: () => false }),
    { by: "scenarios/others/meddling" },
  ),
  broken<VipEffects>(
    "a VirtualIP that comes again says that its address was in use",
    "plan/vip-effects",
    ({ planVipWrite }) => ({ planVipWrite: (...given) => planVipWrite(...given).map(forgetful) }),
    { by: "scenarios/others/meddling" },
  ),
  broken<VipSpec>(
    "that an address was in use lasts through what else is written",
    "plan/vip-spec",
    ({ buildVipSpec }) => ({ buildVipSpec: (...given) => ({ ...buildVipSpec(...given), inUseBefore: undefined }) }),
    { by: "scenarios/others/meddling" },
  ),
  broken<PriorStatus>(
    "what comes into the status of who waits is undone",
    "books/prior-status",
    () => ({ priorEntries: (service) => service.ingress }),
    { by: "scenarios/others/prior-status" },
  ),
  broken<QuotaUse>(
    "a join counts in the quota while it is written",
    "rules/quota-use",
    () => ({ beginPendingWrites: () => {} }),
    {
      by: "scenarios/sharing/joins",
    },
  ),
  broken<PoolSource>(
    "who joins is judged by the pool that takes the address over",
    "rules/pool-source",
    () => ({ resolvePool: ({ pool, l2 }) => ({ name: pool, l2 }) }),
    { by: "scenarios/sharing/joins" },
  ),
  broken<Sharing>(
    "the rules of a pool hold for who asks for a shared address by name",
    "rules/sharing",
    () => ({ poolRefusal: () => undefined }),
    { by: "scenarios/sharing/joins" },
  ),
  broken<Requests>(
    "the sharing key counts also while the rest of the request cannot be read",
    "rules/requests",
    ({ parseRequest }) => ({
      sharingKeyOf: (service) => {
        const request = parseRequest(service);
        return request.ok ? request.value.sharingKey : undefined;
      },
    }),
    { by: "scenarios/sharing/lost-shared" },
  ),
];
