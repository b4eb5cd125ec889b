/**
 * Mutations of the rules for how an assignment is recorded (in the Service and in the VirtualIP), and for which pool an
 * address belongs to.
 */
import type { Effect } from "../../../controller/plan/effects.ts";
import { defineMutation, type Mutation } from "./mutation.ts";

type PriorStatus = typeof import("../../../controller/allocation/prior-status.ts");
type Holding = typeof import("../../../controller/plan/current-address.ts");
type PoolSource = typeof import("../../../controller/rules/pool-source.ts");
type QuotaUse = typeof import("../../../controller/rules/quota-usage.ts");
type Requests = typeof import("../../../controller/rules/requests.ts");
type Sharing = typeof import("../../../controller/rules/sharing.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");
type VipSpec = typeof import("../../../controller/plan/vip-spec.ts");

const forgetful = (effect: Effect): Effect =>
  effect.type === "create-vip" ? { ...effect, spec: { ...effect.spec, inUseBefore: undefined } } : effect;

export const RECORD_MUTATIONS: readonly Mutation[] = [
  defineMutation<Holding>(
    "the renumber value recorded on the Service overrides the VirtualIP's",
    "plan/current-address",
    () => ({ fulfilledRenumber: (_service, _ip, entry) => entry?.renumber ?? "" }),
    { by: "scenarios/others/external-edits" },
  ),
  defineMutation<Holding>(
    "a renumbering interrupted by an etcd restore is completed",
    "plan/current-address",
    ({ findCurrentAddress }) => ({
      findCurrentAddress: (world, service, family, request) =>
        findCurrentAddress(world, service, family, request && { ...request, renumber: "" }),
    }),
    { by: "scenarios/others/etcd-restore" },
  ),
  defineMutation<Holding>(
    "Services that became incompatible are still recorded as sharing",
    "plan/current-address",
    () => ({ detectSharingConflict: () => false }),
    {
      by: "scenarios/others/external-edits",
    },
  ),
  defineMutation<Holding>(
    "a Service waits while the VirtualIP of its shared address is being recreated",
    "plan/current-address",
    () => ({ isVipBeingCreatedByOther: () => false }),
    { by: "scenarios/others/external-edits" },
  ),
  defineMutation<VipEffects>(
    "a recreated VirtualIP records that its address was in use",
    "plan/vip-effects",
    ({ planVipWrite }) => ({ planVipWrite: (...given) => planVipWrite(...given).map(forgetful) }),
    { by: "scenarios/others/external-edits" },
  ),
  defineMutation<VipSpec>(
    "inUseBefore survives other writes to the VirtualIP",
    "plan/vip-spec",
    ({ buildVipSpec }) => ({ buildVipSpec: (...given) => ({ ...buildVipSpec(...given), inUseBefore: undefined }) }),
    { by: "scenarios/others/external-edits" },
  ),
  defineMutation<PriorStatus>(
    "writes to the status of a pending Service are reverted",
    "allocation/prior-status",
    () => ({ priorEntries: (service) => service.ingress }),
    { by: "scenarios/others/prior-status" },
  ),
  defineMutation<QuotaUse>(
    "joining a shared address counts towards the quota while the write is in flight",
    "rules/quota-usage",
    () => ({ beginPendingWrites: () => {} }),
    {
      by: "scenarios/sharing/joins",
    },
  ),
  defineMutation<PoolSource>(
    "a joining Service is checked against the pool that takes over the address",
    "rules/pool-source",
    () => ({ resolvePool: ({ pool, l2 }) => ({ name: pool, l2 }) }),
    { by: "scenarios/sharing/joins" },
  ),
  defineMutation<Sharing>(
    "a pool's access rules apply to a Service that requests a shared address",
    "rules/sharing",
    () => ({ poolRefusal: () => undefined }),
    { by: "scenarios/sharing/joins" },
  ),
  defineMutation<Requests>(
    "the sharing key applies even when the rest of the request is invalid",
    "rules/requests",
    ({ parseRequest }) => ({
      sharingKeyOf: (service) => {
        const request = parseRequest(service);
        return request.ok ? request.value.sharingKey : undefined;
      },
    }),
    { by: "scenarios/sharing/lost-vip" },
  ),
];
