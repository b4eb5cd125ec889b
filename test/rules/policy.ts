/** The configuration of the coding rules, with the reason for each entry. rules.ts implements the rules. */

/**
 * The folders that each part of the repository may import. Of the controller, the CLI sees only the pure allocation
 * rules and views, never a reconciler.
 */
export const directions: Readonly<Record<string, readonly string[]>> = {
  lib: ["lib"],
  controller: ["controller", "lib"],
  speaker: ["speaker", "lib"],
  cli: ["cli", "lib", "controller/ipam", "controller/view", "speaker"],
  /** `make install` runs the CLI's checks, and downloads missing programs as the lab does. */
  scripts: ["scripts", "lib", "controller", "speaker", "cli", "test/lab"],
  test: ["test", "scripts", "lib", "controller", "speaker", "cli"],
};

/** The speaker's protocols (speaker/protocol.ts). Only speaker/main.ts imports them. */
export const protocolFolders: readonly string[] = [
  "speaker/layer2",
  "speaker/bgp",
  "speaker/nftables",
  "speaker/ipv6-prefixes",
  "speaker/dhcp",
];

/** The top-level folders that are shipped. The others may use any installed package. */
export const productParts: readonly string[] = ["lib", "controller", "speaker", "cli"];

interface Owner {
  readonly files: readonly string[];
  readonly reason: string;
}

const sockets: Owner = {
  files: ["speaker/sockets/**"],
  reason: "a node sends all frames and ICMP echoes from one place, so that one self-fencing check covers them",
};

const apiConnections: Owner = {
  files: ["lib/kube/{client,transport}.ts"],
  reason: "connections to the API server are opened and closed in one place, and nothing else uses TLS",
};

/** Which shipped files may import each package or Node.js module. No shipped file may import an unlisted package. */
export const owners: Readonly<Record<string, Owner>> = {
  "@kubernetes/client-node": {
    files: ["lib/kube/{client,kubeconfig,port-forward}.ts"],
    reason: "its types and errors are hidden behind KubeApi",
  },
  "js-yaml": {
    files: ["lib/kube/kubeconfig.ts", "cli/**"],
    reason: "only files written by users are YAML; everything else that the programs read is JSON",
  },
  "ip-address": { files: ["lib/address/**"], reason: "an address is parsed once, on input, into Ip" },
  koffi: {
    files: [...sockets.files, "lib/kube/user-timeout.ts"],
    reason: `${sockets.reason}; API connections need one socket option`,
  },
  "raw-socket": sockets,
  "node:net": {
    files: [
      ...sockets.files,
      "speaker/bgp/io/**",
      "speaker/layer2/io/kubelet-watcher.ts",
      "lib/kube/{connect,transport,user-timeout}.ts",
      "lib/program/health-probe.ts",
      "controller/dead-nodes/kubelet-ports.ts",
      "cli/doctor/reachability.ts",
      "cli/commands/ui.ts",
      "cli/connect/**",
    ],
    reason: `${sockets.reason}; the API client opens its connections; the speaker checks kube-proxy; both programs connect to kubelets; the CLI checks whether an address is reachable, and forwards a port`,
  },
  "node:dgram": sockets,
  "node:tls": apiConnections,
  "node:http": {
    files: ["lib/program/**", ...apiConnections.files, "controller/web-ui/server.ts"],
    reason: "the programs use HTTP only for the API server, health checks and the web UI",
  },
  "node:https": apiConnections,
  "node:child_process": {
    files: ["cli/connect/kubectl.ts", "speaker/nftables/io/kernel.ts"],
    reason: "the speaker runs only nft, and the CLI only the user's kubectl",
  },
  "node:worker_threads": {
    files: ["speaker/main.ts", "speaker/layer2/worker/**", "speaker/bgp/io/bfd/**"],
    reason: "there are only two worker threads, one for the packet sockets and one for BFD",
  },
  pino: { files: ["lib/runtime/**"], reason: "all other code receives a Logger as a parameter" },
  "prom-client": { files: ["lib/runtime/**"], reason: "metric names and labels stay in one registry" },
  commander: {
    files: ["**/flags.ts", "**/main.ts", "cli/commands/**", "cli/completion/cursor-context.ts"],
    reason: "flags are read once, at the start; completion looks at how they are declared",
  },
};

/**
 * The shells: thin files that may use a clock, a timer, a socket, the environment or a log. Every other shipped file is
 * pure, so that it can be simulated and replayed.
 */
export const shells: readonly string[] = [
  "*/{main,flags,metrics}.ts",
  "controller/chart-pools/main.ts",
  "controller/{app,controller,preflight,watches}.ts",
  "controller/*/reconciler.ts",
  "controller/cluster/writes.ts",
  "controller/dead-nodes/{kubelet-ports,pod-marker,setting}.ts",
  "controller/events/sender.ts",
  "controller/leases/read-lease.ts",
  "controller/services/executor.ts",
  "controller/vips/{dead-holders,holder-checker}.ts",
  "controller/leader/leader-loop.ts",
  "controller/web-ui/{browser,server}.ts",
  "speaker/{bgp,dhcp,ipv6-prefixes,layer2,nftables}/io/**",
  "cli/{commands,connect}/**",
  "cli/*/read.ts",
  "cli/{cluster/dead-nodes,cluster/read-subject,completion/complete,doctor/reachability}.ts",
  "cli/output/{progress,terminal}.ts",
  "cli/write/{commands,rebalance,speaker-requests}.ts",
  "lib/{program,runtime}/**",
  "lib/kube/{client,informer,kubeconfig,lease-loop,log-level,open-watch,port-forward,reconcile-loop}.ts",
  "lib/kube/{connect,transport,user-timeout}.ts",
  "speaker/lease/{heartbeat-loop,lease-owner}.ts",
  "speaker/{watches,node-watches,write-event}.ts",
  "speaker/host/{metrics,proc-files,proxy-monitor,uplink-monitor}.ts",
  "speaker/lifecycle/{metrics-server,preflight}.ts",
  "speaker/layer2/sockets/**",
  "speaker/sockets/{libc,conntrack,rtnetlink,frame-batch,packet-socket,poller,ping,router-solicitation,ip-socket,udp,wireless}.ts",
  "speaker/layer2/multicast/{group-membership,mld-listeners}.ts",
  "speaker/layer2/worker/{frame-worker,frame-loop,frame-port,redirects}.ts",
];

/**
 * What a pure file may import besides other pure files. Exports are listed by name where a file has both pure and
 * impure ones. Types may be imported from anywhere.
 */
export const pureImports: Readonly<Record<string, readonly string[] | "all">> = {
  "lib/runtime/result.ts": "all",
  "lib/runtime/errors.ts": "all",
  "lib/runtime/memoize.ts": "all",
  "lib/runtime/random.ts": ["drawRandom", "randomSeed"],
  "node:crypto": ["createHash"],
  "ip-address": "all",
  "js-yaml": "all",
};

/** Globals that a pure file may not use, each with the remedy. A name that ends in a dot matches all members. */
export const impureGlobals: Readonly<Record<string, string>> = {
  "Date.now": "pass the time as `now`",
  "new Date()": "pass the time as `now`",
  "Date()": "pass the time as `now`",
  "performance.": "pass the time as `now`",
  "Math.random": "pass a Prng as a parameter (lib/runtime/random.ts)",
  "crypto.": "pass a Prng as a parameter (lib/runtime/random.ts)",
  "setTimeout()": "return `wakeAt` and let the shell set the timer",
  "setInterval()": "return `wakeAt` and let the shell set the timer",
  "setImmediate()": "return an effect",
  "queueMicrotask()": "return an effect",
  "fetch()": "return an effect",
  "process.": "pass the needed process data as a parameter",
  "console.": "return an effect; the shell logs",
  "globalThis.": "pass what is needed as a parameter",
};

/** Where import cycles are forbidden, both between files and between folders. */
export const acyclicPaths: readonly string[] = ["lib/**", "controller/**", "speaker/**", "cli/**"];

/**
 * The shipped entry points. A shipped file counts as used only if one of these imports it; an import from a test is not
 * enough.
 */
export const programs: readonly string[] = [
  "controller/main.ts",
  "controller/chart-pools/main.ts",
  "speaker/main.ts",
  "speaker/layer2/worker/frame-worker.ts",
  "speaker/bgp/io/bfd/bfd-worker.ts",
  "lib/program/startup-probe.ts",
  "cli/main.ts",
];

/**
 * Files that a user, make, npm, jest or a test starts. A file that is not shipped counts as used if one of these
 * imports it.
 */
export const entryPoints: readonly string[] = [
  "scripts/*.{ts,mjs}",
  "*.config.mjs",
  "test/lab/cli.ts",
  "test/lab/cluster/api-forwarder.ts",
  "test/sim/cli.ts",
  "test/controller/mutation/setup.ts",
  "test/jest-environment.ts",
  "test/lab/jest-{setup,teardown}.ts",
  "test/demo/{demo,pictures,namespaces,http-agent}.ts",
  "test/conformance/conformance.ts",
  "test/bench/bench.ts",
  "test/bench/scale/speaker-process.ts",
  "test/bench/responder/{api.ts,inside.mjs}",
  "test/bench/versus/bare-node.{ts,cjs}",
  "test/bench/scale/bgp-process.ts",
  "test/bench/burst/{inside,load,ideal}.ts",
  "test/bench/scale/{api-inside,api-speakers,memory-inside}.ts",
  "test/speaker/network/{agent,test-host,flooder,ping-once,open-sockets-once,uplink-agent,kernel-agent,bgp-agent}.ts",
  "test/speaker/nftables/http-agent.ts",
  "test/speaker/nftables/{steering,versions}-agent.ts",
  "**/fixtures/**",
  "test/**/*.{test,e2e}.ts",
];

/** The host names of package registries, split up because this file is searched too. */
export const registryHosts: readonly string[] = [
  ["registry", "npmjs", "org"],
  ["registry", "yarnpkg", "com"],
  ["proxy", "golang", "org"],
  ["sum", "golang", "org"],
  ["deb", "debian", "org"],
  ["pypi", "org"],
].map((labels) => labels.join("."));
