/**
 * `make conformance ONLY=words`: Kubernetes' own end-to-end specs for load balancers, unchanged, against Berth in a lab
 * of their own. A full run takes about twelve minutes. 16 of the 17 specs pass, also with keepConnections and
 * answerPing.
 */
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { root } from "../../scripts/image/names.ts";
import { Berth } from "../e2e/berth.ts";
import { pool } from "../e2e/manifests.ts";
import { buildImage, runMain } from "../lab/host/main.ts";
import { runOrThrow } from "../lab/host/run.ts";
import { type Lab, startLab } from "../lab/lab.ts";
import { defaultOptions, planLab } from "../lab/plan.ts";
import { missingForLab, refuseIfMissing } from "../lab/prerequisites.ts";
import { preparePrograms } from "./programs.ts";

/** This spec requires a finalizer on the Service, which would make an uninstall hang. */
const EXPECTED_FAILURE = "should handle load balancer cleanup finalizer for service";
/**
 * This spec needs replies from several pods. In L2 mode one node gets all traffic, and with policy Local only its own
 * pods reply, so all pods must run on one node.
 */
const ON_ONE_NODE = "switch session affinity for LoadBalancer service with Local traffic policy";
/** The specs mostly wait; the two rolling update specs take ten minutes. */
const PARALLEL_SPECS = 4;
const ADDRESSES = "10.99.0.192/27";
/** The specs treat a source address in the nodes' /16 as masqueraded. */
const CLIENT = "192.0.2.1";
const directory = join(root, "build/conformance");

interface SpecReport {
  readonly ContainerHierarchyTexts: readonly string[] | null;
  readonly LeafNodeType: string;
  readonly LeafNodeText: string;
  readonly State: string;
}

/** Reads the passed specs from Ginkgo's report, because its exit code is also 0 for a spec that skipped itself. */
async function passedIn(report: string): Promise<readonly string[]> {
  const suites = JSON.parse(await readFile(report, "utf8")) as { SpecReports: readonly SpecReport[] }[];
  return suites
    .flatMap((suite) => suite.SpecReports)
    .filter((spec) => spec.LeafNodeType === "It" && spec.State === "passed")
    .map((spec) => [...(spec.ContainerHierarchyTexts ?? []), spec.LeafNodeText].join(" "));
}

async function listSpecs(specs: string): Promise<readonly string[]> {
  const report = join(directory, "list.json");
  await runOrThrow([specs, "--ginkgo.dry-run", "--ginkgo.focus=\\] LoadBalancers ", `--ginkgo.json-report=${report}`]);
  return (await passedIn(report)).toSorted();
}

/** Makes c1 a client from another subnet. */
async function moveClientOutside(lab: Lab): Promise<void> {
  const ip = (host: string, line: string) => runOrThrow(["ip", "-n", lab.namespaceOf(host), ...line.split(" ")]);
  await ip("c1", `address add ${CLIENT}/32 dev lo`);
  await ip("c1", `route add ${ADDRESSES} dev eth0 src ${CLIENT}`);
  for (const { name, ipv4 } of lab.nodes) {
    await ip("c1", `route add ${ipv4} dev eth0 src ${CLIENT}`);
    await ip(name, `route add ${CLIENT} via ${lab.host("c1").ipv4}`);
  }
}

/** The DNS server stops with the lab. */
async function startDns(lab: Lab, program: string): Promise<void> {
  const corefile = join(directory, "Corefile");
  await writeFile(corefile, `. {\n  kubernetes cluster.local {\n    kubeconfig ${lab.kubeconfigPath}\n  }\n}\n`);
  const dns = lab.spawn("cp", [program, "-conf", corefile]);
  await dns.until("CoreDNS to be ready", ({ lines }) => lines.some((line) => line.startsWith("CoreDNS-")), 60_000);
}

/** Runs one spec in its own process and prints the result. */
async function passes(lab: Lab, specs: string, name: string, number: number): Promise<boolean> {
  const report = join(directory, `${number}.json`);
  const isExpectedToFail = name.includes(EXPECTED_FAILURE);
  const minutes = isExpectedToFail ? 1 : 20;
  const argv = [
    ...[specs, `--kubeconfig=${lab.kubeconfigPath}`, `--kubectl-path=${lab.kubectlPath}`, "--provider=skeleton"],
    ...[`--ginkgo.focus=\\Q${name}\\E$`, `--ginkgo.timeout=${minutes}m`, `--ginkgo.json-report=${report}`],
    ...["--ginkgo.no-color", "--ginkgo.v", "--ginkgo.silence-skips"],
  ];
  const startedAt = performance.now();
  const { stdout, stderr } = await lab.exec("c1", argv, { timeoutMs: (minutes + 5) * 60_000, env: {} });
  await writeFile(join(directory, `${number}.log`), stdout + stderr);
  const isPassed = (await passedIn(report).catch(() => [])).length === 1;
  const failure = isExpectedToFail ? "failed as expected" : `FAILED (build/conformance/${number}.log)`;
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  console.log(`${isPassed ? "passed" : failure}, ${seconds} s: ${name.replace(/ ?\[.*?\]/g, "").trim()}`);
  return isPassed;
}

async function main(only: string): Promise<void> {
  refuseIfMissing("make conformance", missingForLab());
  buildImage();
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  const programs = await preparePrograms(directory, console.error);
  const all = await listSpecs(programs.specs);
  const names = all.filter((name) => name.includes(only));
  if (names.length === 0)
    throw new BerthError("bad-flag", `no spec has "${only}" in its name. Available:\n${all.join("\n")}`);
  const clusterDns = [planLab(defaultOptions).controlPlane.ipv4];
  // One spec tries the health check port on every node address, but kube-proxy serves it only in the Service's family.
  const lab = await startLab({ dualStackNodes: false, clusterDns });
  const failed: string[] = [];
  try {
    const berth = new Berth(lab);
    await berth.install();
    await berth.apply(pool("conformance", [ADDRESSES]));
    await lab.loadImage(programs.image);
    await moveClientOutside(lab);
    await startDns(lab, programs.dns);
    const work = async (queue: Iterable<string>): Promise<void> => {
      for (const name of queue)
        if (!(await passes(lab, programs.specs, name, all.indexOf(name) + 1))) failed.push(name);
    };
    await berth.kubectl("cordon", "n3");
    await work(names.filter((name) => name.includes(ON_ONE_NODE)));
    await berth.kubectl("uncordon", "n3");
    const rest = names.filter((name) => !name.includes(ON_ONE_NODE)).values();
    await Promise.all(Array.from({ length: PARALLEL_SPECS }, () => work(rest)));
  } finally {
    await lab.stop();
  }
  console.log(`${names.length - failed.length} of ${names.length} passed`);
  if (failed.some((name) => !name.includes(EXPECTED_FAILURE))) process.exitCode = 1;
}

await runMain(() => main(process.argv[2] ?? ""));
