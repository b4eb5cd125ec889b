/** Mutations of the rules for allocating and keeping addresses. */
import { type Broken, broken } from "./broken.ts";

type Allocator = typeof import("../../../controller/books/allocator.ts");
type PoolRules = typeof import("../../../controller/rules/pool-rules.ts");
type Families = typeof import("../../../controller/plan/families.ts");
type Former = typeof import("../../../controller/plan/former.ts");
type Holding = typeof import("../../../controller/plan/holding.ts");
type Intervals = typeof import("../../../controller/pools/interval-set.ts");
type IPPoolModel = typeof import("../../../lib/model/ip-pool.ts");
type LedgerRules = typeof import("../../../controller/books/ledger.ts");
type OffLimits = typeof import("../../../controller/pools/off-limits.ts");
type PoolConfig = typeof import("../../../controller/pools/pool-config.ts");
type Pools = typeof import("../../../controller/pools/pools.ts");

type Problems = typeof import("../../../controller/plan/problems.ts");
type Published = typeof import("../../../controller/books/published.ts");
type Requests = typeof import("../../../controller/rules/requests.ts");
type Selector = typeof import("../../../lib/model/selector.ts");
type VipCondition = typeof import("../../../controller/plan/vip-condition.ts");
type VipEffects = typeof import("../../../controller/plan/vip-effects.ts");
type VipSpec = typeof import("../../../controller/plan/vip-spec.ts");

export const GIVING: readonly Broken[] = [
  broken<Intervals>(
    "the lowest free address",
    "pools/interval-set",
    ({ runs }) => ({ lowest: (set) => runs(set).at(-1)?.last }),
    { by: "scenarios/pools/pools" },
  ),
  broken<Allocator>("what is in use is not given", "books/allocator", () => ({ markUsed: (allocator) => allocator }), {
    by: "scenarios/pools/drawing",
  }),
  broken<Allocator>(
    "one pool with both families comes first",
    "books/allocator",
    ({ chooseAddresses }) => ({
      chooseAddresses: (allocator, order, families, room) =>
        new Map(families.flatMap((family) => [...chooseAddresses(allocator, order, [family], room)])),
    }),
    { by: "scenarios/services/dual-stack" },
  ),
  broken<PoolRules>(
    "a list of pools is the order of each family",
    "rules/pool-rules",
    ({ poolOrderFor }) => ({ poolOrderFor: (...given) => ({ ...poolOrderFor(...given), isUserOrder: false }) }),
    { by: "scenarios/services/dual-stack" },
  ),
  broken<IPPoolModel>(
    "the last valid spec outlives the process",
    "lib/model/ip-pool",
    ({ parseIPPool }) => ({
      parseIPPool: (raw) => {
        const pool = parseIPPool(raw);
        return pool && { ...pool, lastValid: undefined };
      },
    }),
    { by: "scenarios/pools/invalid-pools" },
  ),
  broken<Pools>(
    "pools are drawn from in their order",
    "pools/pools",
    ({ activePools }) => ({ activePools: (...given) => [...activePools(...given)].reverse() }),
    { by: "scenarios/pools/drawing" },
  ),
  broken<Selector>("a selector selects", "lib/model/selector", () => ({ matchesSelector: () => true }), {
    by: "scenarios/pools/drawing",
  }),
  broken<PoolRules>(
    "the rules of a pool hold for who names it",
    "rules/pool-rules",
    () => ({ ruleProblem: () => undefined }),
    {
      by: "scenarios/pools/drawing",
    },
  ),
  broken<PoolRules>("a quota", "rules/pool-rules", () => ({ remainingQuota: () => Number.POSITIVE_INFINITY }), {
    by: "scenarios/pools/drawing",
  }),
  broken<PoolRules>(
    "a quota counts what the same pass takes",
    "rules/pool-rules",
    ({ remainingQuota, quotaProblem }) => ({
      remainingQuota: (world, ...rest) => remainingQuota({ ...world, decided: [] }, ...rest),
      quotaProblem: (world, ...rest) => quotaProblem({ ...world, decided: [] }, ...rest),
    }),
    { by: "scenarios/services/reasons" },
  ),
  broken<OffLimits>(
    "addresses of Nodes and ends of subnets",
    "pools/off-limits",
    () => ({ collectReservedAddresses: () => [] }),
    {
      by: "scenarios/pools/off-limits",
    },
  ),
  broken<OffLimits>(
    "an address that moves from Node to Node is held back",
    "pools/off-limits",
    ({ updateReservedHistory }) => ({
      updateReservedHistory: (...given) => ({ ...updateReservedHistory(...given), recentlyRemoved: [] }),
    }),
    { by: "scenarios/pools/off-limits" },
  ),
  broken<OffLimits>(
    "an address of a Node is not taken over from a status",
    "pools/off-limits",
    ({ collectReservedAddresses }) => ({
      collectReservedAddresses: (...given) =>
        collectReservedAddresses(...given).map(({ ip, description }) => ({ ip, description })),
    }),
    { by: "scenarios/others/migration" },
  ),
  broken<OffLimits>("what may be the end of a subnet", "pools/off-limits", () => ({ guessSubnetEnds: () => [] }), {
    by: "scenarios/pools/off-limits",
  }),
  broken<OffLimits>(
    "not before every speaker has told its subnets",
    "pools/off-limits",
    ({ findUnknownSubnets }) => ({
      findUnknownSubnets: (nodes, networks) =>
        networks.length === 0 ? findUnknownSubnets(nodes, networks) : undefined,
    }),
    { by: "scenarios/pools/off-limits" },
  ),
  broken<PoolConfig>(
    "the routers' address of a /64",
    "pools/pool-config",
    () => ({ withoutAnycastAddresses: (set) => set }),
    {
      by: "scenarios/services/reasons",
    },
  ),
  broken<Intervals>("of pools that overlap the first gives", "pools/interval-set", () => ({ overlap: () => [] }), {
    by: "scenarios/pools/pools",
  }),
  broken<Pools>(
    "the last valid spec stays in force",
    "pools/pools",
    ({ setPool }) => ({
      setPool: (pools, name, pool) => setPool(new Map([...pools].filter(([other]) => other !== name)), name, pool),
    }),
    { by: "scenarios/services/changes" },
  ),
];

export const KEEPING: readonly Broken[] = [
  broken<Holding>(
    "a lost VirtualIP comes again with its address",
    "plan/holding",
    ({ findCurrentAddress }) => ({
      findCurrentAddress: (...given) => {
        const held = findCurrentAddress(...given);
        return held?.type === "keep" ? held : undefined;
      },
    }),
    { by: "scenarios/services/lifecycle" },
  ),
  broken<Holding>("a request that changes is followed", "plan/holding", () => ({ satisfiesRequest: () => true }), {
    by: "scenarios/services/requests",
  }),
  broken<Families>(
    "a request that cannot be read takes nothing away",
    "plan/families",
    () => ({
      keepCurrentAddresses: (_, service, problem) => [
        { type: "none", family: service.ipFamilies[0] === "IPv4" ? 4 : 6, problem },
      ],
    }),
    { by: "scenarios/services/requests" },
  ),
  broken<Families>(
    "RequireDualStack gives both or none",
    "plan/families",
    ({ decideFamilies }) => ({
      decideFamilies: (world, service, request) =>
        decideFamilies(world, { ...service, ipFamilyPolicy: "PreferDualStack" }, request),
    }),
    { by: "scenarios/services/dual-stack" },
  ),
  broken<Requests>(
    "berth.dev/renumber is a wish",
    "rules/requests",
    ({ parseRequest }) => ({
      parseRequest: (service) => {
        const request = parseRequest(service);
        return request.ok ? { ok: true, value: { ...request.value, renumber: "" } } : request;
      },
    }),
    { by: "scenarios/pools/pools" },
  ),
  broken<Published>("what a status lists is in use", "books/published", () => ({ claimedIps: () => [] }), {
    by: "scenarios/services/lifecycle",
  }),
  broken<LedgerRules>("a pool says what it only keeps", "books/ledger", () => ({ vipsOutsidePool: () => [] }), {
    by: "scenarios/pools/pools",
  }),
  broken<Former>(
    "who comes again has the address that it had",
    "plan/former",
    () => ({ findPreviousAddress: () => undefined }),
    {
      by: "scenarios/services/returning",
    },
  ),
  broken<VipCondition>(
    "an address outside its pool says so",
    "plan/vip-condition",
    () => ({ planVipCondition: () => undefined }),
    { by: "scenarios/pools/pools" },
  ),
  broken<VipSpec>(
    "a pool that has the address now takes it over",
    "plan/vip-spec",
    ({ buildVipSpec }) => ({ buildVipSpec: (vip, ...rest) => ({ ...buildVipSpec(vip, ...rest), pool: vip.pool }) }),
    { by: "scenarios/pools/pools" },
  ),
  broken<PoolRules>(
    "a pool that is named keeps its addresses",
    "rules/pool-rules",
    () => ({ isPoolRequestedByAny: () => false }),
    {
      by: "scenarios/services/edits",
    },
  ),
  broken<LedgerRules>(
    "of two with one address the older keeps it",
    "books/ledger",
    ({ claimsOn, ownerOf }) => ({
      ownerOf: (ledger, ip) => {
        const owner = ownerOf(ledger, ip);
        const claim = claimsOn(ledger, ip).at(-1);
        return owner.type === "claim" && claim !== undefined ? { type: "claim", claim } : owner;
      },
    }),
    { by: "scenarios/others/migration" },
  ),
  broken<Problems>(
    "what cannot be given is refused by name",
    "plan/problems",
    () => ({ explainRequestedIp: () => undefined }),
    {
      by: "scenarios/services/requests",
    },
  ),
  broken<VipEffects>("a loss is told", "plan/vip-effects", () => ({ lostAddressWarnings: () => [] }), {
    by: "scenarios/services/lifecycle",
  }),
];
