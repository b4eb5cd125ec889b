import { join } from "node:path";
import type { ProgramSpec } from "../host/programs.ts";
import { type ClusterPaths, labPaths, sourceDir } from "../paths.ts";
import { apiPort, type LabHost, type LabPlan, serviceCidrs } from "../plan.ts";
import { kubeconfigOf } from "./credentials.ts";

/** Controllers that need a cloud provider, or whose work the lab does itself. */
const controllersOff = ["nodeipam", "ttl", "attachdetach", "persistentvolume-binder"];

/** As in k3s. etcd's own defaults are a fifth of these. */
const ETCD_TIMERS = ["--heartbeat-interval=500", "--election-timeout=5000"];
/** With leader election, these programs exit when they cannot renew their Lease. They also die with the loop. */
const RESTART_ON_EXIT = ["sh", "-c", 'while :; do setpriv --pdeathsig KILL "$@"; sleep 2; done', "sh"];

/** Where the API server and etcd listen. */
export interface Listeners {
  readonly apiAddress: string;
  readonly apiPort: number;
  readonly etcdPort: number;
  readonly etcdPeerPort: number;
}

/** "::" binds all addresses of the control plane's network namespace, not the host's. */
const LAB_LISTENERS: Listeners = { apiAddress: "::", apiPort, etcdPort: 2379, etcdPeerPort: 2380 };

function etcd(
  plan: LabPlan,
  host: LabHost,
  { dataDir }: ClusterPaths,
  { etcdPort, etcdPeerPort }: Listeners,
): string[] {
  const client = `http://127.0.0.1:${etcdPort}`;
  const peerOf = ({ ipv4 }: LabHost): string =>
    `http://${plan.servers.length > 1 ? ipv4 : "127.0.0.1"}:${etcdPeerPort}`;
  const members = (plan.servers.length > 0 ? plan.servers : [host]).map((one) => `${one.name}=${peerOf(one)}`);
  return [
    ...["etcd", `--name=${host.name}`, `--data-dir=${join(dataDir, programName("etcd", host))}`],
    ...["--unsafe-no-fsync", "--log-level=warn", ...(plan.servers.length > 1 ? ETCD_TIMERS : [])],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    ...[`--listen-peer-urls=${peerOf(host)}`, `--initial-advertise-peer-urls=${peerOf(host)}`],
    `--initial-cluster=${members.join(",")}`,
  ];
}

/** With the SQLite settings and the compaction interval of k3s. */
function kineProgram(binary: string, host: LabHost, { dataDir }: ClusterPaths): ProgramSpec {
  const settings = "_journal_mode=WAL&_busy_timeout=30000&_synchronous=NORMAL&_txlock=immediate&_stmt_cache_size=20";
  const argv = [
    ...[binary, "--listen-address=127.0.0.1:2379", "--metrics-bind-address=0", "--compact-interval=5m"],
    `--endpoint=sqlite://${join(dataDir, "kine.db")}?${settings}&cache=shared`,
  ];
  return { name: programName("kine", host), namespace: host.namespace, argv };
}

function programName(program: string, host: LabHost): string {
  return host.kind === "node" ? `${program}-${host.name}` : program;
}

function apiServer(host: LabHost, { pkiDir }: ClusterPaths, listeners: Listeners): string[] {
  const pki = (file: string): string => join(pkiDir, file);
  return [
    ...["kube-apiserver", `--etcd-servers=http://127.0.0.1:${listeners.etcdPort}`],
    ...[`--bind-address=${listeners.apiAddress}`, `--secure-port=${listeners.apiPort}`],
    `--advertise-address=${host.ipv4}`,
    ...[`--tls-cert-file=${pki("apiserver.crt")}`, `--tls-private-key-file=${pki("apiserver.key")}`],
    ...[`--client-ca-file=${pki("ca.crt")}`, "--authorization-mode=Node,RBAC"],
    ...["--enable-admission-plugins=NodeRestriction", "--allow-privileged"],
    // No kube-proxy runs here, so webhooks are called at their pod IPs.
    "--enable-aggregator-routing",
    ...[`--service-cluster-ip-range=${serviceCidrs.ipv4},${serviceCidrs.ipv6}`],
    ...["--service-account-issuer=https://kubernetes.default.svc", `--service-account-key-file=${pki("accounts.pub")}`],
    ...[`--service-account-signing-key-file=${pki("accounts.key")}`],
    ...[`--kubelet-certificate-authority=${pki("ca.crt")}`, "--kubelet-preferred-address-types=InternalIP"],
    ...[`--kubelet-client-certificate=${pki("apiserver-kubelet-client.crt")}`],
    ...[`--kubelet-client-key=${pki("apiserver-kubelet-client.key")}`],
  ];
}

function controllerManager(paths: ClusterPaths): string[] {
  const { pkiDir } = paths;
  const kubeconfig = kubeconfigOf("controller-manager", paths);
  return [
    ...["kube-controller-manager", `--kubeconfig=${kubeconfig}`, "--secure-port=0"],
    ...["--use-service-account-credentials", `--service-account-private-key-file=${join(pkiDir, "accounts.key")}`],
    ...[`--root-ca-file=${join(pkiDir, "ca.crt")}`, "--kube-api-qps=100", "--kube-api-burst=200"],
    `--controllers=*,${controllersOff.map((name) => `-${name}`).join(",")}`,
  ];
}

function scheduler(paths: ClusterPaths): string[] {
  const kubeconfig = kubeconfigOf("scheduler", paths);
  return ["kube-scheduler", `--kubeconfig=${kubeconfig}`, "--secure-port=0"];
}

/**
 * The control plane's programs. `first` starts at once, and `second` once the API server responds.
 * @param kine The path of kine, if it replaces etcd.
 */
export function controlPlanePrograms(
  plan: LabPlan,
  binary: string,
  paths: ClusterPaths = labPaths,
  kine?: string,
  listeners = LAB_LISTENERS,
): { first: ProgramSpec[]; second: ProgramSpec[] } {
  const hosts = plan.servers.length > 0 ? plan.servers : [plan.controlPlane];
  const electsLeaders = hosts.length > 1;
  const spec = (host: LabHost, argv: readonly string[], wrapper: readonly string[] = []): ProgramSpec => ({
    name: programName(argv[0] ?? "", host),
    namespace: host.namespace,
    argv: [...wrapper, binary, ...argv],
  });
  const datastore = (host: LabHost): ProgramSpec =>
    kine === undefined ? spec(host, etcd(plan, host, paths, listeners)) : kineProgram(kine, host, paths);
  const first = hosts.flatMap((host) => [datastore(host), spec(host, apiServer(host, paths, listeners))]);
  const second = hosts.flatMap((host) =>
    [controllerManager(paths), scheduler(paths)].map((argv) =>
      spec(host, [...argv, `--leader-elect=${electsLeaders}`], electsLeaders ? RESTART_ON_EXIT : []),
    ),
  );
  return { first: [...first, ...forwarders(plan)], second };
}

/** With servers, every other node reaches the API server through a forwarder on 127.0.0.1, and kubectl through cp's. */
function forwarders({ servers, nodes, controlPlane }: LabPlan): ProgramSpec[] {
  const argv = [process.execPath, join(sourceDir, "cluster/api-forwarder.ts"), ...servers.map(({ ipv4 }) => ipv4)];
  const hosts = servers.length === 0 ? [] : [controlPlane, ...nodes.slice(servers.length)];
  return hosts.map((host) => ({ name: programName("api-forwarder", host), namespace: host.namespace, argv }));
}
