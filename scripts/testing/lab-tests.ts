/**
 * Lists which end-to-end tests run when, with each one's approximate duration in seconds on two slow, busy cores. They
 * run in the lab, the test cluster in test/lab. A name is a file in test/e2e, or `matrix/ROW` for a row of the fault
 * matrix (test/e2e/matrix.e2e.ts). Other prefixes run the test in a separate lab: `iptables/` with kube-proxy in that
 * mode, `flannel/` with that pod network, and `1.31/` with that Kubernetes version. Every new test must be added here.
 *
 * `tests/FOLDER` is not a lab test, but a folder of tests that are similarly slow. `make test` leaves those out too.
 */

/** Run by every `make test`, in seven minutes altogether. To add a test here, move another one out. */
export const DEFAULT_TESTS: Readonly<Record<string, number>> = {
  smoke: 90,
  crds: 30,
  allocation: 115,
  "matrix/cable": 20,
  "matrix/sigterm": 20,
  "matrix/split": 30,
  "matrix/foreign": 50,
};

/**
 * Run by `make test-all`, and in CI one slice at a time (slices.ts). The durations of failover, no-disruption, pools
 * and uplink were measured. The others are estimated from how long the tests wait.
 */
export const EXTENDED_TESTS: Readonly<Record<string, number>> = {
  admission: 60,
  announcing: 60,
  "broken-update": 420,
  cli: 90,
  examples: 75,
  failover: 125,
  /** Excludes the minutes needed to build Helm and the released image, if this machine has not built them yet. */
  helm: 330,
  interfaces: 60,
  lab: 90,
  "address-retention": 120,
  nodes: 90,
  "no-disruption": 590,
  pools: 240,
  "raw-socket": 5,
  /** Half of this time is spent building the release. */
  release: 240,
  "safe-pools": 90,
  ui: 90,
  uninstall: 130,
  /** Includes a minute to build both released images. */
  update: 570,
  uplink: 120,
  /**
   * Mutation tests, which break a rule on purpose and expect a test to notice, and controllers that crash at every
   * write.
   */
  "tests/controller/crash": 80,
  "tests/controller/mutation": 65,
  "tests/controller/random": 65,
  "tests/sim/mutation": 80,
  /** VLANs, bonds and IPVS on a User Mode Linux kernel. */
  "tests/guest": 360,
  /** The chart as Helm renders it. */
  "tests/deploy/chart": 25,
  /** The release artefacts: packages, and images for two architectures. */
  "tests/scripts/release": 160,
  monitoring: 90,
  "iptables/smoke": 90,
  "matrix/api-cut": 80,
  "matrix/api-down": 80,
  "matrix/api-slow": 30,
  "matrix/calm": 25,
  "matrix/cpu": 45,
  "matrix/drain": 30,
  "matrix/exclude": 25,
  "matrix/freeze-1": 25,
  "matrix/freeze-5": 30,
  "matrix/freeze-60": 80,
  "matrix/iface": 25,
  "matrix/iface-renamed": 25,
  "matrix/kill": 30,
  "matrix/local-endpoint": 25,
  "matrix/loss-20": 45,
  "matrix/node": 30,
  "matrix/notready": 80,
  "matrix/rollout": 40,
};

/**
 * Run only by `make test-all`. 500 addresses are too many for two slow cores, and the other tests first have to compile
 * something. On two cores that takes ten minutes for each of the oldest and newest supported Kubernetes versions, seven
 * for Traefik (ingress), three for MetalLB (migration) and two for flannel.
 */
export const RELEASE_TESTS = [
  "matrix/mass-500",
  "ingress",
  "migration",
  "flannel/smoke",
  "flannel/matrix/cable",
  "1.31/crds",
  "1.31/smoke",
  "1.37/crds",
  "1.37/smoke",
] as const;
