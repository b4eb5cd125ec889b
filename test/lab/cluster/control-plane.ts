import { join } from "node:path";
import type { ProgramSpec } from "../host/programs.ts";
import { type ClusterPaths, labPaths } from "../paths.ts";
import { apiPort, type LabPlan, serviceCidrs } from "../plan.ts";
import { kubeconfigOf } from "./credentials.ts";

/** Controllers that need a cloud provider, or whose work the lab does itself. */
const controllersOff = ["nodeipam", "ttl", "attachdetach", "persistentvolume-binder"];

function etcd({ dataDir }: ClusterPaths): string[] {
  const client = "http://127.0.0.1:2379";
  const peer = "http://127.0.0.1:2380";
  return [
    ...["etcd", `--data-dir=${join(dataDir, "etcd")}`, "--unsafe-no-fsync", "--log-level=warn"],
    ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`, `--initial-cluster=default=${peer}`],
  ];
}

function apiServer(plan: LabPlan, { pkiDir }: ClusterPaths): string[] {
  const pki = (file: string): string => join(pkiDir, file);
  return [
    ...["kube-apiserver", "--etcd-servers=http://127.0.0.1:2379"],
    // This binds all addresses of the control plane's network namespace, not the host's.
    ...["--bind-address=::", `--secure-port=${apiPort}`, `--advertise-address=${plan.controlPlane.ipv4}`],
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
    ...["kube-controller-manager", `--kubeconfig=${kubeconfig}`, "--leader-elect=false", "--secure-port=0"],
    ...["--use-service-account-credentials", `--service-account-private-key-file=${join(pkiDir, "accounts.key")}`],
    ...[`--root-ca-file=${join(pkiDir, "ca.crt")}`, "--kube-api-qps=100", "--kube-api-burst=200"],
    `--controllers=*,${controllersOff.map((name) => `-${name}`).join(",")}`,
  ];
}

function scheduler(paths: ClusterPaths): string[] {
  const kubeconfig = kubeconfigOf("scheduler", paths);
  return ["kube-scheduler", `--kubeconfig=${kubeconfig}`, "--leader-elect=false", "--secure-port=0"];
}

/** The control plane's programs. The first two start at once, the others once the API server responds. */
export function controlPlanePrograms(
  plan: LabPlan,
  binary: string,
  paths: ClusterPaths = labPaths,
): { first: ProgramSpec[]; second: ProgramSpec[] } {
  const { namespace } = plan.controlPlane;
  const spec = (argv: readonly string[]): ProgramSpec => ({
    name: argv[0] ?? "",
    namespace,
    argv: [binary, ...argv],
  });
  return {
    first: [spec(etcd(paths)), spec(apiServer(plan, paths))],
    second: [spec(controllerManager(paths)), spec(scheduler(paths))],
  };
}
