/** The policy in deploy/optional/mark-pods-not-ready.yaml confines the controller to the Ready condition of pods. */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { apiPatchAs } from "../lab/cluster/api-probe.ts";
import { berthNamespace, markPodsPath } from "./berth.ts";
import { useTenant } from "./fixture.ts";

const ns = "admission-pods";
const AS_CONTROLLER = `--as=system:serviceaccount:${berthNamespace}:berth-controller`;

const READY = { type: "Ready", status: "True", lastTransitionTime: "2026-01-01T00:00:00Z" };
const MARKED = { ...READY, status: "False", reason: "BerthNodeUnreachable", message: "Node n2 is unreachable" };
const FAILING = { ...READY, status: "False", reason: "ContainersNotReady" };
const CONTAINERS_READY = { type: "ContainersReady", status: "True" };

/** No scheduler or kubelet handles this pod, so only the test writes its status. */
const POD = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "idle", namespace: ns, labels: { app: "idle" } },
  spec: { schedulerName: "none", containers: [{ name: "idle", image: "none" }] },
};

const set = (path: string, value: unknown) => ({ op: "add", path, value });
const remove = (path: string) => ({ op: "remove", path });
const setReady = (value: object, index = 0) => ({ op: "replace", path: `/status/conditions/${index}`, value });

describe("the permission to mark pods not ready", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let token: string;

  beforeAll(async () => {
    await lab.apply(markPodsPath);
    token = (await berth.kubectl("-n", berthNamespace, "create", "token", "berth-controller")).trim();
    const hasAccount = async () => (await lab.kubectl(["-n", ns, "get", "serviceaccount", "default"])).code === 0;
    await lab.waitUntil("the default service account", hasAccount);
    await berth.apply(POD);
    // The API server takes a moment to load a new policy.
    const inForce = async () => (await patch(READY, setReady(FAILING))).includes("denied");
    await lab.waitUntil("the policy to be in force", inForce, { timeoutMs: 30_000 });
  }, 600_000);

  onCleanUp(() => berth.kubectl("delete", "-f", markPodsPath));

  /** Returns the API server's refusal, or "" if it accepted the patch. */
  async function patchAsController(pod: string, operations: readonly object[]): Promise<string> {
    const { status, body } = await apiPatchAs(token, `/api/v1/namespaces/${ns}/pods/${pod}/status`, operations);
    return status === 200 ? "" : body;
  }

  /** Resets the idle pod's status with the given Ready condition, then patches it as the controller. */
  async function patch(ready: object, ...operations: readonly object[]): Promise<string> {
    const command = ["-n", ns, "patch", "pod", "idle", "--subresource=status", "--type=json", "--patch"];
    const status = { phase: "Running", podIP: "10.244.9.9", message: "idle", conditions: [ready, CONTAINERS_READY] };
    const reset = Object.entries(status).map(([key, value]) => set(`/status/${key}`, value));
    await berth.kubectl(...command, JSON.stringify(reset));
    return patchAsController("idle", operations);
  }

  test.each([
    ["mark a ready pod", READY, MARKED],
    ["repeat the other replica's mark", MARKED, { ...MARKED, lastTransitionTime: "2026-01-01T00:00:01Z" }],
    ["undo its mark", MARKED, READY],
  ])("the controller may %s", async (_, before, after) => {
    expect(await patch(before, setReady(after))).toBe("");
    const pod = await lab.get(`/api/v1/namespaces/${ns}/pods/idle`);
    expect(pod).toMatchObject({ status: { conditions: [after, CONTAINERS_READY] } });
  });

  test.each([
    ["make a failing pod ready", FAILING, READY],
    ["mark a failing pod, which it could then make ready", FAILING, MARKED],
    ["give another reason", READY, FAILING],
    ["set the condition to Unknown", READY, { ...MARKED, status: "Unknown" }],
  ])("the controller may not %s", async (_, before, after) => {
    expect(await patch(before, setReady(after))).toContain("may only mark a ready pod");
  });

  test.each([
    ["change the IP", [set("/status/podIP", "10.244.9.8"), set("/status/podIPs", [{ ip: "10.244.9.8" }])]],
    ["change the phase", [set("/status/phase", "Failed")]],
    ["add a field", [set("/status/reason", "Evicted")]],
    ["remove a field", [remove("/status/message")]],
    ["change another condition", [set("/status/conditions/1/status", "False")]],
    ["add a condition", [set("/status/conditions/-", { type: "example.com/gate", status: "True" })]],
    ["remove another condition", [remove("/status/conditions/1")]],
    ["add a second Ready condition", [set("/status/conditions/-", MARKED)]],
    ["remove the Ready condition", [remove("/status/conditions/0")]],
  ])("a mark may not also %s", async (_, operations) => {
    expect(await patch(READY, setReady(MARKED), ...operations)).toContain("may change only the Ready condition");
  });

  test.each([
    ["change a label", set("/metadata/labels/app", "web")],
    ["remove the labels", remove("/metadata/labels")],
    ["add an annotation", set("/metadata/annotations", { note: "a" })],
    ["add a finalizer", set("/metadata/finalizers", ["example.com/keep"])],
  ])("a mark may not also %s", async (_, operation) => {
    expect(await patch(READY, setReady(MARKED), operation)).toContain("may not change a pod's metadata");
  });

  test("a kubelet still reports its pod's status, and the controller may mark that pod", async () => {
    await tenant.deploy("web", ["n2"]);
    const read = (path: string) => berth.kubectl("-n", ns, "get", "pods", "-l", "app=web", `-o=jsonpath={..${path}}`);
    const index = (await read("conditions[*].type")).split(" ").indexOf("Ready");
    expect(await patchAsController(await read("metadata.name"), [setReady(MARKED, index)])).toBe("");
  });

  test.each([
    ["yes", `list configmaps/berth-mark-pods-not-ready -n ${berthNamespace}`],
    ["yes", `watch configmaps/berth-mark-pods-not-ready -n ${berthNamespace}`],
    ["yes", "get pods --all-namespaces"],
    ["yes", "list leases -n kube-node-lease"],
    ["yes", "watch leases -n kube-node-lease"],
    ["no", "list pods"],
    ["no", `list configmaps -n ${berthNamespace}`],
    ["no", "patch leases -n kube-node-lease"],
    ["no", "patch pods"],
    ["no", "delete pods"],
  ])("RBAC answers %s to: %s", async (answer, request) => {
    const { stdout } = await lab.kubectl(["auth", "can-i", ...request.split(" "), AS_CONTROLLER]);
    expect(stdout.trim()).toBe(answer);
  });
});
