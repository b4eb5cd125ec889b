/** One mutation for each allocation invariant, and the test file that must detect it. */

type Allocations = typeof import("../../../controller/ipam/allocation/allocations.ts");
type Allocator = typeof import("../../../controller/ipam/allocation/allocator.ts");
type CurrentAddress = typeof import("../../../controller/ipam/assignment/current-address.ts");
type Plan = typeof import("../../../controller/ipam/assignment/plan.ts");
type PoolRules = typeof import("../../../controller/ipam/rules/pool-rules.ts");
type ReservedAddresses = typeof import("../../../controller/ipam/pools/reserved-addresses.ts");
type Sharing = typeof import("../../../controller/ipam/rules/sharing.ts");
type VipRelease = typeof import("../../../controller/vips/release.ts");
type Vips = typeof import("../../../controller/ipam/allocation/vips.ts");

/** Paths are relative to the repository root. */
export interface Mutation<Module = object> {
  readonly invariant: string;
  readonly module: string;
  /** Returns the exports that replace the real ones. */
  mutate(real: Module): Partial<Module>;
  readonly detectedBy: string;
}

export const MUTATIONS: readonly Mutation[] = [
  {
    invariant: "an address in use is not allocated",
    module: "controller/ipam/allocation/allocator.ts",
    mutate: () => ({ markUsed: (allocator) => allocator }),
    detectedBy: "test/controller/scenarios/pools/pool-selection.test.ts",
  } satisfies Mutation<Allocator>,
  {
    invariant: "a reserved address is not allocated",
    module: "controller/ipam/pools/reserved-addresses.ts",
    mutate: () => ({ collectReservedAddresses: () => [] }),
    detectedBy: "test/controller/scenarios/pools/reserved-addresses.test.ts",
  } satisfies Mutation<ReservedAddresses>,
  {
    invariant: "a pool's access rules are enforced",
    module: "controller/ipam/rules/pool-rules.ts",
    mutate: () => ({ ruleProblem: () => undefined }),
    detectedBy: "test/controller/scenarios/pools/pool-selection.test.ts",
  } satisfies Mutation<PoolRules>,
  {
    invariant: "quotas are enforced",
    module: "controller/ipam/rules/pool-rules.ts",
    mutate: () => ({ remainingQuota: () => Number.POSITIVE_INFINITY }),
    detectedBy: "test/controller/scenarios/pools/pool-selection.test.ts",
  } satisfies Mutation<PoolRules>,
  {
    invariant: "incompatible Services do not share an address",
    module: "controller/ipam/rules/sharing.ts",
    mutate: () => ({ shareRefusal: () => undefined }),
    detectedBy: "test/controller/scenarios/sharing/sharing.test.ts",
  } satisfies Mutation<Sharing>,
  {
    invariant: "a Service keeps its address, even if the VirtualIP is lost",
    module: "controller/ipam/assignment/current-address.ts",
    mutate: ({ findCurrentAddress }: CurrentAddress) => ({
      findCurrentAddress: (...args) => {
        const current = findCurrentAddress(...args);
        return current?.type === "keep" ? current : undefined;
      },
    }),
    detectedBy: "test/controller/scenarios/services/lifecycle.test.ts",
  } satisfies Mutation<CurrentAddress>,
  {
    invariant: "a VirtualIP exists before its address is published",
    module: "controller/ipam/assignment/plan.ts",
    mutate: ({ planService }: Plan) => ({
      planService: (input) => {
        const plan = planService(input);
        const serviceWrites = plan.effects.filter(({ type }) => type === "write-service");
        return { ...plan, effects: [...new Set([...serviceWrites, ...plan.effects])] };
      },
    }),
    detectedBy: "test/controller/ipam/assignment/plan.test.ts",
  } satisfies Mutation<Plan>,
  {
    invariant: "an address is freed only after its holder has withdrawn",
    module: "controller/ipam/allocation/vips.ts",
    mutate: () => ({ holderOf: () => undefined }),
    detectedBy: "test/controller/scenarios/services/rapid-changes.test.ts",
  } satisfies Mutation<Vips>,
  {
    invariant: "no address leaks",
    module: "controller/vips/release.ts",
    mutate: () => ({ evaluateRelease: () => ({ type: "stays" }) }),
    detectedBy: "test/controller/scenarios/services/lifecycle.test.ts",
  } satisfies Mutation<VipRelease>,
  {
    invariant: "no Service stays pending while an address is free",
    module: "controller/ipam/allocation/allocations.ts",
    mutate: ({ setVip }: Allocations) => ({
      setVip: (...args) => {
        setVip(...args);
        return false;
      },
    }),
    detectedBy: "test/controller/scenarios/services/lifecycle.test.ts",
  } satisfies Mutation<Allocations>,
];
