/**
 * Which story of the lab runs when, and about how many seconds it takes on two slow cores with other work to do. A story is a file of
 * test/e2e, or a row of the fault matrix (test/e2e/matrix.e2e.ts); another prefix runs a file in a lab of its own: `iptables/` with
 * kube-proxy in that mode, `flannel/` with that pod network, `1.31/` with that version of Kubernetes.
 * A new one gets its line here.
 *
 * `tests/FOLDER` is no story of the lab, but the tests of a folder that are as long: `make test` leaves them out as well.
 */

/** With every `make test`: seven minutes altogether. What comes in must go somewhere else in its place. */
export const DEFAULT_TESTS: Readonly<Record<string, number>> = {
  "first-light": 90,
  crds: 30,
  allocation: 115,
  "matrix/cable": 20,
  "matrix/sigterm": 20,
  "matrix/split": 30,
  "matrix/foreign": 50,
};

/**
 * With `make test-all`, and in CI some at a time (slices.ts). Measured are failover, nothing-moves, pools and uplink; the other numbers are
 * estimates from how long the stories wait.
 */
export const EXTENDED_TESTS: Readonly<Record<string, number>> = {
  admission: 60,
  announcing: 60,
  "broken-update": 420,
  cli: 90,
  examples: 75,
  failover: 125,
  /** Without the minutes in which Helm and the released image are built, where that has not been done on the machine. */
  helm: 330,
  interfaces: 60,
  lab: 90,
  lasting: 120,
  nodes: 90,
  "nothing-moves": 590,
  pools: 240,
  "raw-socket": 5,
  /** Half of it builds the release. */
  release: 240,
  "safe-pools": 90,
  ui: 90,
  uninstall: 130,
  /** Includes a minute to build both released images. */
  update: 570,
  uplink: 120,
  /** Programs with a rule that is broken on purpose, each of which a test must find; and controllers that crash at every write. */
  "tests/controller/crash": 80,
  "tests/controller/sabotage": 65,
  "tests/controller/wild": 65,
  "tests/sim/sabotage": 80,
  /** VLANs, bonds and IPVS on a User Mode Linux kernel. */
  "tests/guest": 360,
  /** The chart as Helm renders it. */
  "tests/deploy/chart": 25,
  /** What is handed out: packages, and images for two processors. */
  "tests/scripts/release": 160,
  watch: 90,
  "iptables/first-light": 90,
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
 * With `make test-all` alone: 500 addresses are too much for two slow cores; and the lowest and the newest version that Berth is for, since to
 * compile one takes two cores ten minutes. Traefik, for ingress, takes them seven; MetalLB, for migration, three;
 * flannel, two.
 */
export const RELEASE_TESTS = [
  "matrix/mass-500",
  "ingress",
  "migration",
  "flannel/first-light",
  "flannel/matrix/cable",
  "1.31/crds",
  "1.31/first-light",
  "1.37/crds",
  "1.37/first-light",
] as const;
