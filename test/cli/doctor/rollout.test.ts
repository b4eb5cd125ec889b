/** How `doctor` names the cause of a stalled update. */
import { expect, test } from "@jest/globals";
import { checkBerthRollouts } from "../../../cli/doctor/read.ts";
import { errorFromStatus } from "../../../lib/kube/errors.ts";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { fakeApiFor, type Lists } from "../fixtures.ts";

const UNDO = ". To undo the update: kubectl -n berth-system rollout undo daemonset/berth-speaker";

function metadata(name: string, component = "speaker"): JsonObject {
  return { name, uid: name, namespace: "berth-system", labels: { "app.kubernetes.io/component": component } };
}
const daemonSet = (updatedNumberScheduled: number): Json => ({
  metadata: metadata("berth-speaker"),
  status: { desiredNumberScheduled: 3, currentNumberScheduled: 3, updatedNumberScheduled },
});
const pod = (status: JsonObject): Json => ({ metadata: metadata("new"), spec: { nodeName: "n1" }, status });
const warning = (uid: string, message: string, second = 1): Json => ({
  involvedObject: { uid },
  message,
  lastTimestamp: `2026-01-01T00:00:0${second}Z`,
});

async function faults(lists: Lists): Promise<readonly string[]> {
  const api = fakeApiFor({ daemonsets: [daemonSet(0)], deployments: [], pods: [], events: [], ...lists });
  return (await checkBerthRollouts(api, "berth-system")).filter(({ isGood }) => !isGood).map(({ message }) => message);
}

const crashLoop = (terminated: JsonObject): JsonObject => ({
  containerStatuses: [{ state: { waiting: { reason: "CrashLoopBackOff" } }, lastState: { terminated } }],
});

test.each<readonly [string, JsonObject]>([
  ["Startup probe failed: needs NET_RAW", { containerStatuses: [{ state: { running: {} } }] }],
  ["its container exited with code 137 (OOMKilled)", crashLoop({ exitCode: 137, reason: "OOMKilled" })],
  [
    "its container exited with code 1 (Error): Error: boom",
    crashLoop({ exitCode: 1, reason: "Error", message: '{"level":"info"}\nError: boom\n    at main\n' }),
  ],
  [
    "ErrImagePull: no tag",
    { containerStatuses: [{ state: { waiting: { reason: "ErrImagePull", message: "no tag" } } }] },
  ],
  ["Insufficient cpu", { conditions: [{ type: "PodScheduled", status: "False", message: "Insufficient cpu" }] }],
])("reports a pod that is not ready: %s", async (cause, status) => {
  const events = [
    warning("new", "Startup probe failed: needs NET_RAW\n", 2),
    warning("new", "older"),
    warning("other", "no", 3),
  ];
  expect(await faults({ pods: [pod(status)], events })).toEqual([`Pod new on node n1 is not ready: ${cause}${UNDO}`]);
});

test("pods with the same cause share a line", async () => {
  const pods = ["a", "b", "c"].map((name) => ({ metadata: metadata(name), spec: { nodeName: `n-${name}` } }));
  const events = [warning("a", "no image"), warning("b", "no memory"), warning("c", "no image")];
  expect(await faults({ daemonsets: [daemonSet(3)], pods, events })).toEqual([
    "Pods a on node n-a, c on node n-c are not ready: no image",
    "Pod b on node n-b is not ready: no memory",
  ]);
});

test("suggests helm rollback for a Helm release", async () => {
  const annotations = { "meta.helm.sh/release-name": "lb", "meta.helm.sh/release-namespace": "default" };
  const daemonsets = [
    { metadata: { ...metadata("berth-speaker"), annotations }, status: { currentNumberScheduled: 3 } },
  ];
  expect(await faults({ daemonsets, pods: [pod({})], events: [warning("new", "failed")] })).toEqual([
    "Pod new on node n1 is not ready: failed. To undo the update: helm rollback lb -n default",
  ]);
});

test("does not suggest an undo when no update is in progress", async () => {
  const lists = { daemonsets: [daemonSet(3)], pods: [pod({})], events: [warning("new", "failed")] };
  expect(await faults(lists)).toEqual(["Pod new on node n1 is not ready: failed"]);
});

test("reports pods that the API server refuses to create", async () => {
  const status = { conditions: [{ type: "ReplicaFailure", message: "exceeded quota" }] };
  const deployments = [{ metadata: metadata("berth-controller", "controller"), status }];
  expect(await faults({ deployments, events: [warning("berth-speaker", "denied by a webhook")] })).toEqual([
    `daemonset/berth-speaker cannot create a pod: denied by a webhook${UNDO}`,
    "deployment/berth-controller cannot create a pod: exceeded quota",
  ]);
});

test("gives the command that lets Pod Security admit the speakers", async () => {
  const daemonsets = [{ metadata: metadata("berth-speaker"), status: { desiredNumberScheduled: 3 } }];
  expect(
    await faults({ daemonsets, events: [warning("berth-speaker", 'violates PodSecurity "baseline:latest"')] }),
  ).toEqual([
    expect.stringMatching(
      /run: kubectl label namespace berth-system pod-security.kubernetes.io\/enforce=privileged --overwrite$/,
    ),
  ]);
});

test.each<readonly [string, Lists]>([
  ["a pod of the chart's hook Job", { pods: [{ metadata: metadata("new", "pools") }], daemonsets: [daemonSet(3)] }],
  ["a pod that is starting", { pods: [pod({})], events: [warning("berth-speaker", "old")] }],
  ["a pod that has recovered", { pods: [pod({ conditions: [{ type: "Ready", status: "True" }] })] }],
  ["an evicted pod", { pods: [pod({ phase: "Failed" })] }],
  ["a finished update", { daemonsets: [daemonSet(3)], events: [warning("berth-speaker", "old")] }],
  ["a cluster without Berth", { daemonsets: [] }],
])("reports nothing for %s", async (_, lists) => {
  expect(await faults({ events: [warning("new", "old")], ...lists })).toEqual([]);
});

test("reports when the account may not list pods", async () => {
  const api = { ...fakeApiFor({}), get: () => Promise.reject(errorFromStatus(403, undefined)) };
  expect(await checkBerthRollouts(api, "berth-system")).toEqual([
    { isGood: true, isSkipped: true, message: expect.stringContaining("not checked") },
  ]);
});
