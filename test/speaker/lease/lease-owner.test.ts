import { beforeEach, expect, test } from "@jest/globals";
import { KubeError } from "../../../lib/kube/errors.ts";
import { parseSpeakerLease, type SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { LeaseOwner, OWNER_ATTEMPT_INTERVAL_MS } from "../../../speaker/lease/lease-owner.ts";
import { FakeApi, FakeTime } from "../../lib/kube/fakes.ts";

let api: FakeApi;
let time: FakeTime;
let owner: LeaseOwner;

beforeEach(() => {
  api = new FakeApi();
  time = new FakeTime();
  owner = new LeaseOwner({ api, namespace: "berth", node: "n1", instance: "me", clock: time, log: silentLogger });
});

const lease = (uid: string, holderIdentity = "me"): SpeakerLease => {
  const parsed = parseSpeakerLease({ metadata: { name: "berth-speaker-n1", uid }, spec: { holderIdentity } });
  if (parsed === undefined) throw new Error("no Lease");
  return parsed;
};
const node = (uid: string) => ({ metadata: { name: "n1", uid } });

test("sets the current Node as the Lease's owner, once", async () => {
  owner.observeLease(lease("l1"));
  expect(api.last).toMatchObject({ verb: "get", path: "/api/v1/nodes/n1" });
  await api.last.answer(node("u1"));
  expect(api.last).toMatchObject({
    verb: "patch",
    path: "/apis/coordination.k8s.io/v1/namespaces/berth/leases/berth-speaker-n1",
    type: "json",
    body: [
      { op: "test", path: "/metadata/uid", value: "l1" },
      {
        op: "add",
        path: "/metadata/ownerReferences",
        value: [{ apiVersion: "v1", kind: "Node", name: "n1", uid: "u1" }],
      },
    ],
  });
  await api.last.answer({});
  await time.advance(OWNER_ATTEMPT_INTERVAL_MS);
  owner.observeLease(lease("l1"));
  expect(api.calls).toHaveLength(2);
});

test("sets the new Node as owner of a Lease that was garbage-collected and recreated", async () => {
  owner.observeLease(lease("l1"));
  await api.last.answer(node("u1"));
  await api.last.answer({});
  await time.advance(OWNER_ATTEMPT_INTERVAL_MS);
  owner.observeLease(undefined);
  owner.observeLease(lease("l2"));
  await api.last.answer(node("u2"));
  expect(api.last.body).toMatchObject([{ value: "l2" }, { value: [{ uid: "u2" }] }]);
});

test("retries after ten minutes if the Node is missing or the request is rejected", async () => {
  owner.observeLease(lease("l1"));
  await api.last.refuse(new KubeError("not-found", "no such Node"));
  await time.advance(OWNER_ATTEMPT_INTERVAL_MS - 1);
  owner.observeLease(lease("l1"));
  expect(api.calls).toHaveLength(1);
  await time.advance(1);
  owner.observeLease(lease("l1"));
  expect(api.calls).toHaveLength(2);
});

test("does not touch a Lease held by another process", () => {
  owner.observeLease(lease("l1", "other"));
  expect(api.calls).toEqual([]);
});
