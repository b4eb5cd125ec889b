/** Mutations of the rules for allocating and keeping addresses. */
import { defineMutation, type Mutation } from "./mutation.ts";

type Allocator = typeof import("../../../controller/allocation/allocator.ts");
type PoolRules = typeof import("../../../controller/rules/pool-rules.ts");
type Families = typeof import("../../../controller/plan/families.ts");
type Former = typeof import("../../../controller/plan/previous-address.ts");
type Holding = typeof import("../../../controller/plan/current-address.ts");
type Intervals = typeof import("../../../controller/pools/interval-set.ts");
type IPPoolModel = typeof import("../../../lib/model/ip-pool.ts");
type LedgerRules = typeof import("../../../controller/allocation/allocations.ts");
type OffLimits = typeof import("../../../controller/pools/reserved-addresses.ts");
type PoolConfig = typeof import("../../../controller/pools/pool-config.ts");
type Pools = typeof import("../../../controller/pools/pools.ts");

type Problems = typeof import("../../../controller/plan/problems.ts");
type Published = typeof import("../../../controller/allocation/published.ts");
type Requests = typeof import("../../../controller/rules/requests.ts");
type Selector = typeof import("../../../lib/model/selector.ts");
type VipCondition = typeof import("../../../controller/plan/vip-condition.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");
type VipSpec = typeof import("../../../controller/plan/vip-spec.ts");

export const ALLOCATION_MUTATIONS: readonly Mutation[] = [
  defineMutation<Intervals>(
    "the lowest free address is allocated first",
    "pools/interval-set",
    ({ runs }) => ({ lowest: (set) => runs(set).at(-1)?.last }),
    { by: "scenarios/pools/pools" },
  ),
  defineMutation<Allocator>(
    "an address in use is not allocated",
    "allocation/allocator",
    () => ({ markUsed: (allocator) => allocator }),
    {
      by: "scenarios/pools/pool-selection",
    },
  ),
  defineMutation<Allocator>(
    "a dual-stack pool is preferred",
    "allocation/allocator",
    ({ chooseAddresses }) => ({
      chooseAddresses: (allocator, order, families, room) =>
        new Map(families.flatMap((family) => [...chooseAddresses(allocator, order, [family], room)])),
    }),
    { by: "scenarios/services/dual-stack" },
  ),
  defineMutation<PoolRules>(
    "a requested list of pools sets the order for each family",
    "rules/pool-rules",
    ({ poolOrderFor }) => ({ poolOrderFor: (...given) => ({ ...poolOrderFor(...given), isUserOrder: false }) }),
    { by: "scenarios/services/dual-stack" },
  ),
  defineMutation<IPPoolModel>(
    "the last valid spec survives a restart",
    "lib/model/ip-pool",
    ({ parseIPPool }) => ({
      parseIPPool: (raw) => {
        const pool = parseIPPool(raw);
        return pool && { ...pool, lastValid: undefined };
      },
    }),
    { by: "scenarios/pools/invalid-pools" },
  ),
  defineMutation<Pools>(
    "pools are used in their ranked order",
    "pools/pools",
    ({ activePools }) => ({ activePools: (...given) => [...activePools(...given)].reverse() }),
    { by: "scenarios/pools/pool-selection" },
  ),
  defineMutation<Selector>(
    "label selectors are applied",
    "lib/model/selector",
    () => ({ matchesSelector: () => true }),
    {
      by: "scenarios/pools/pool-selection",
    },
  ),
  defineMutation<PoolRules>(
    "a pool's access rules apply to Services that request it",
    "rules/pool-rules",
    () => ({ ruleProblem: () => undefined }),
    {
      by: "scenarios/pools/pool-selection",
    },
  ),
  defineMutation<PoolRules>(
    "quotas are enforced",
    "rules/pool-rules",
    () => ({ remainingQuota: () => Number.POSITIVE_INFINITY }),
    {
      by: "scenarios/pools/pool-selection",
    },
  ),
  defineMutation<PoolRules>(
    "a quota counts addresses allocated in the same reconcile",
    "rules/pool-rules",
    ({ remainingQuota, quotaProblem }) => ({
      remainingQuota: (world, ...rest) => remainingQuota({ ...world, decided: [] }, ...rest),
      quotaProblem: (world, ...rest) => quotaProblem({ ...world, decided: [] }, ...rest),
    }),
    { by: "scenarios/services/reasons" },
  ),
  defineMutation<OffLimits>(
    "Node addresses and the ends of subnets are reserved",
    "pools/reserved-addresses",
    () => ({ collectReservedAddresses: () => [] }),
    {
      by: "scenarios/pools/reserved-addresses",
    },
  ),
  defineMutation<OffLimits>(
    "an address that moves between Nodes stays reserved",
    "pools/reserved-addresses",
    ({ updateReservedHistory }) => ({
      updateReservedHistory: (...given) => ({ ...updateReservedHistory(...given), recentlyRemoved: [] }),
    }),
    { by: "scenarios/pools/reserved-addresses" },
  ),
  defineMutation<OffLimits>(
    "a Node address is not adopted from a Service status",
    "pools/reserved-addresses",
    ({ collectReservedAddresses }) => ({
      collectReservedAddresses: (...given) =>
        collectReservedAddresses(...given).map(({ ip, description }) => ({ ip, description })),
    }),
    { by: "scenarios/others/migration" },
  ),
  defineMutation<OffLimits>(
    "likely subnet ends are reserved while subnets are unknown",
    "pools/reserved-addresses",
    () => ({ guessSubnetEnds: () => [] }),
    {
      by: "scenarios/pools/reserved-addresses",
    },
  ),
  defineMutation<OffLimits>(
    "likely subnet ends stay reserved until every speaker has reported its subnets",
    "pools/reserved-addresses",
    ({ findUnknownSubnets }) => ({
      findUnknownSubnets: (nodes, networks) =>
        networks.length === 0 ? findUnknownSubnets(nodes, networks) : undefined,
    }),
    { by: "scenarios/pools/reserved-addresses" },
  ),
  defineMutation<PoolConfig>(
    "the subnet-router anycast address of a /64 is not allocated",
    "pools/pool-config",
    () => ({ withoutAnycastAddresses: (set) => set }),
    {
      by: "scenarios/services/reasons",
    },
  ),
  defineMutation<Intervals>(
    "overlapping addresses belong to the first pool",
    "pools/interval-set",
    () => ({ overlap: () => [] }),
    {
      by: "scenarios/pools/pools",
    },
  ),
  defineMutation<Pools>(
    "the last valid spec stays in effect",
    "pools/pools",
    ({ setPool }) => ({
      setPool: (pools, name, pool) => setPool(new Map([...pools].filter(([other]) => other !== name)), name, pool),
    }),
    { by: "scenarios/services/rapid-changes" },
  ),
];

export const RETENTION_MUTATIONS: readonly Mutation[] = [
  defineMutation<Holding>(
    "a lost VirtualIP is recreated with the same address",
    "plan/current-address",
    ({ findCurrentAddress }) => ({
      findCurrentAddress: (...given) => {
        const held = findCurrentAddress(...given);
        return held?.type === "keep" ? held : undefined;
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  defineMutation<Holding>(
    "a changed request is applied",
    "plan/current-address",
    () => ({ satisfiesRequest: () => true }),
    {
      by: "scenarios/services/requests",
    },
  ),
  defineMutation<Families>(
    "an invalid request does not remove the current address",
    "plan/families",
    () => ({
      keepCurrentAddresses: (_, service, problem) => [
        { type: "none", family: service.ipFamilies[0] === "IPv4" ? 4 : 6, problem },
      ],
    }),
    { by: "scenarios/services/requests" },
  ),
  defineMutation<Families>(
    "RequireDualStack gets both families or neither",
    "plan/families",
    ({ decideFamilies }) => ({
      decideFamilies: (world, service, request) =>
        decideFamilies(world, { ...service, ipFamilyPolicy: "PreferDualStack" }, request),
    }),
    { by: "scenarios/services/dual-stack" },
  ),
  defineMutation<Requests>(
    "berth.dev/renumber requests a new address",
    "rules/requests",
    ({ parseRequest }) => ({
      parseRequest: (service) => {
        const request = parseRequest(service);
        return request.ok ? { ok: true, value: { ...request.value, renumber: "" } } : request;
      },
    }),
    { by: "scenarios/pools/pools" },
  ),
  defineMutation<Published>(
    "an address listed in a Service status counts as in use",
    "allocation/published",
    () => ({ claimedIps: () => [] }),
    {
      by: "scenarios/services/lifecycle",
    },
  ),
  defineMutation<LedgerRules>(
    "a pool reports addresses that are in use outside its ranges",
    "allocation/allocations",
    () => ({ vipsOutsidePool: () => [] }),
    {
      by: "scenarios/pools/pools",
    },
  ),
  defineMutation<Former>(
    "a recreated Service gets its previous address",
    "plan/previous-address",
    () => ({ findPreviousAddress: () => undefined }),
    {
      by: "scenarios/services/previous-address",
    },
  ),
  defineMutation<VipCondition>(
    "an address outside its pool is reported",
    "plan/vip-condition",
    () => ({ planVipCondition: () => undefined }),
    { by: "scenarios/pools/pools" },
  ),
  defineMutation<VipSpec>(
    "an address moves to the pool that now contains it",
    "plan/vip-spec",
    ({ buildVipSpec }) => ({ buildVipSpec: (vip, ...rest) => ({ ...buildVipSpec(vip, ...rest), pool: vip.pool }) }),
    { by: "scenarios/pools/pools" },
  ),
  defineMutation<PoolRules>(
    "an address stays with the pool that its Service requests",
    "rules/pool-rules",
    () => ({ isPoolRequestedByAny: () => false }),
    {
      by: "scenarios/services/edits",
    },
  ),
  defineMutation<LedgerRules>(
    "the older of two Services with the same address keeps it",
    "allocation/allocations",
    ({ claimsOn, ownerOf }) => ({
      ownerOf: (ledger, ip) => {
        const owner = ownerOf(ledger, ip);
        const claim = claimsOn(ledger, ip).at(-1);
        return owner.type === "claim" && claim !== undefined ? { type: "claim", claim } : owner;
      },
    }),
    { by: "scenarios/others/migration" },
  ),
  defineMutation<Problems>(
    "a request for an address that cannot be allocated is refused",
    "plan/problems",
    () => ({ explainRequestedIp: () => undefined }),
    {
      by: "scenarios/services/requests",
    },
  ),
  defineMutation<VipEffects>(
    "a lost address is reported",
    "plan/vip-effects",
    () => ({ lostAddressWarnings: () => [] }),
    {
      by: "scenarios/services/lifecycle",
    },
  ),
];
