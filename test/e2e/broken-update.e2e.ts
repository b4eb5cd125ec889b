/** Updates that cannot work, rolled out under traffic: each must stall, be diagnosed by `doctor`, and be undone. */
import { beforeAll, expect, test } from "@jest/globals";
import type { Finding } from "../../cli/doctor/finding.ts";
import { RELEASED_COMMITS, releasedBerth } from "../lab/toolchain/released.ts";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";
import { expectNoDisruption } from "./undisturbed.ts";

const ns = "broken-update";
const WORKLOADS = { speaker: "daemonset/berth-speaker", controller: "deployment/berth-controller" } as const;
type Component = keyof typeof WORKLOADS;
const BOTH: readonly Component[] = ["speaker", "controller"];
const CONTAINER = "/containers/0";
const READER = "read-only";
const CRASH = '--import=data:text/javascript,setTimeout(()=>{throw new Error("late crash")},3000)';

interface BrokenUpdate {
  readonly name: string;
  readonly components?: readonly Component[];
  /** A JSON pointer into the pod's spec, and the value to add there. */
  readonly path: string;
  readonly value: unknown;
  /** What `doctor` must report for each new pod. */
  readonly cause: RegExp;
}

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let addresses: readonly string[];

const kubectl = (...args: readonly string[]) => berth.kubectl("-n", berthNamespace, ...args);

beforeAll(async () => {
  await tenant.deployBackends();
  await berth.apply(
    manualPool(ns, ["10.99.0.216/30", "fd99::214/126"]),
    tenant.serviceManifest("web", ns, { families: "RequireDualStack" }),
  );
  addresses = await tenant.addresses("web", 2);
  await berth.expectReachable(...addresses);
  await kubectl("create", "serviceaccount", READER);
  await kubectl("create", "clusterrole", READER, "--verb=get,list,watch", "--resource=*.*");
  await kubectl(
    "create",
    "clusterrolebinding",
    READER,
    `--clusterrole=${READER}`,
    `--serviceaccount=${berthNamespace}:${READER}`,
  );
}, 600_000);

onCleanUp(() => kubectl("delete", "serviceaccount,clusterrole,clusterrolebinding", READER));

async function podStates() {
  const pods = (await Promise.all(BOTH.map((component) => berth.pods(component)))).flat();
  return pods
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .map(({ metadata, status }) => ({
      name: metadata.name,
      // Includes the time of the last transition, so a short loss of readiness shows too.
      ready: status.conditions?.find(({ type }) => type === "Ready"),
      restarts: status.containerStatuses?.[0]?.restartCount,
    }));
}

async function doctorFaults(): Promise<readonly string[]> {
  const findings: readonly Finding[] = JSON.parse((await berth.cli("cp", ["doctor", "-o", "json"])).stdout);
  return findings.filter(({ isGood }) => !isGood).map(({ message }) => message);
}

async function expectDiagnosis(components: readonly Component[], cause: RegExp): Promise<void> {
  const expected = components.map((one) => expect.stringMatching(`${cause.source}.*rollout undo ${WORKLOADS[one]}`));
  const diagnosed = async () => {
    expect(await doctorFaults()).toEqual(expected);
  };
  await lab.eventually("doctor to name the cause", diagnosed, { timeoutMs: 90_000, everyMs: 4_000 });
}

async function expectStall({ components = BOTH, path, value, cause }: BrokenUpdate): Promise<void> {
  const before = await podStates();
  const workloads = components.map((component) => WORKLOADS[component]);
  const patch = [{ op: "add", path: `/spec/template/spec${path}`, value }];
  await kubectl("patch", ...workloads, "--type=json", "-p", JSON.stringify(patch));
  try {
    await expectDiagnosis(components, cause);
    const stalled = await podStates();
    expect(stalled.filter(({ ready }) => ready?.status === "True")).toEqual(before);
    expect(stalled).toHaveLength(before.length + components.length);
  } finally {
    await kubectl("rollout", "undo", ...workloads);
    await berth.ready();
  }
  expect(await podStates()).toEqual(before);
  expect(await doctorFaults()).toEqual([]);
}

const underTraffic = (change: () => Promise<void>): Promise<void> =>
  expectNoDisruption({ berth, ns, annotations: { "berth.dev/pool": ns }, addresses }, "after-undo", change);

test.each<BrokenUpdate>([
  { name: "no RBAC rules", path: "/serviceAccountName", value: "default", cause: /cannot get\/list\/watch/ },
  { name: "read-only RBAC rules", path: "/serviceAccountName", value: READER, cause: /patch virtualips\/status/ },
  { name: "a bad flag", path: `${CONTAINER}/command/-`, value: "--typo", cause: /unknown option '--typo'/ },
  { name: "a crash soon after the start", path: `${CONTAINER}/command/1`, value: CRASH, cause: /Error: late crash/ },
  {
    name: "no NET_RAW",
    components: ["speaker"],
    path: `${CONTAINER}/securityContext/capabilities/add`,
    value: [],
    cause: /NET_RAW/,
  },
])("an update with $name stalls at the first pod", (update) => underTraffic(() => expectStall(update)), 300_000);

test("an update with an outdated CRD stalls at the first pod", async () => {
  const spec = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties";
  const renameField = (from: string, to: string) => {
    const patch = [{ op: "move", from: `${spec}/${from}`, path: `${spec}/${to}` }];
    return kubectl("patch", "crd/virtualips.berth.dev", "--type=json", "-p", JSON.stringify(patch));
  };
  const cause = /CRD virtualips.berth.dev is out of date and lacks spec.quarantine/;
  await renameField("quarantine", "former");
  try {
    await underTraffic(() =>
      expectStall({ name: "any change", path: `${CONTAINER}/env/-`, value: { name: "NEW" }, cause }),
    );
  } finally {
    await renameField("former", "quarantine");
  }
}, 300_000);

test("rolling back only the image works, although a released image has no startup probe script", async () => {
  const [, commit] = RELEASED_COMMITS;
  await lab.loadImage((await releasedBerth(commit)).archivePath);
  await underTraffic(async () => {
    await kubectl("set", "image", ...Object.values(WORKLOADS), `*=localhost/berth:${commit}`);
    await berth.ready();
    await berth.install();
  });
}, 1_200_000);
