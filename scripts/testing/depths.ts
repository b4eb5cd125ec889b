/** Lists which of the tests outside the lab run at each depth. lab-tests.ts does the same for the lab. */

/**
 * - "part", for `make check`: the quick unit tests, with few seeds.
 * - "main", for `make test`: also the long unit tests, and end-to-end tests of each main feature.
 * - "full", for CI: every file, with all seeds.
 */
export type Depth = "part" | "main" | "full";

/** Each spends many seconds on one limit, one rare fault or many inputs. */
const FULL_ONLY = [
  "test/cli/usage-errors.test.ts",
  "test/controller/scenarios/sharing/sharing-limit.test.ts",
  "test/lib/kube/short-outage.test.ts",
  "test/sim/mutation/**",
  "test/sim/paths/one-way.test.ts",
  "test/speaker/{bgp/protocol/fuzz,sockets/netlink-fuzz}.test.ts",
];

/** The simulations among these try faults exhaustively, and rarely find anything that the hand-written scenarios miss. */
export const OMITTED_UNIT_TESTS: Readonly<Record<Depth, readonly string[]>> = {
  part: [
    ...FULL_ONLY,
    "test/sim/{detector,exhaustive,long-runs,paths,random,voluntary-moves}/**",
    "test/controller/{crash,mutation,random}/**",
  ],
  main: FULL_ONLY,
  full: [],
};

/** The end-to-end tests of the depth "main". A file that is not listed runs only at full depth. */
export const MAIN_END_TO_END_TESTS: readonly string[] = [
  "cli/doctor-proxy",
  "controller/web-ui/browser",
  "speaker/network/bgp-bfd",
  "speaker/network/bgp-faults",
  "speaker/network/dhcp",
  "speaker/network/fence",
  "speaker/network/floating-address",
  "speaker/network/frame-worker",
  "speaker/network/interface-order",
  "speaker/network/ipv6-prefixes",
  "speaker/network/link-changes",
  "speaker/network/local-route",
  "speaker/network/uplink",
  "speaker/network/wireless",
  "speaker/nftables/kernel",
  "speaker/nftables/rules",
  "speaker/nftables/steering",
].map((name) => `test/${name}.e2e.ts`);
