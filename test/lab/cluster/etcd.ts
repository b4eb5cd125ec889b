/** Controls etcd through its JSON gateway: https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota */
import { BerthError } from "../../../lib/runtime/errors.ts";
import { inNamespace, runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import type { LabHost } from "../plan.ts";

function post({ namespace }: LabHost, path: string, body: object): Promise<string> {
  const curl = ["curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--data", JSON.stringify(body)];
  return runOrThrow(inNamespace(namespace, [...curl, `http://127.0.0.1:2379/v3/maintenance/${path}`]));
}

async function memberId(host: LabHost): Promise<string> {
  return (JSON.parse(await post(host, "status", {})) as { header: { member_id: string } }).header.member_id;
}

export async function moveEtcdLeader(from: LabHost, to: LabHost): Promise<void> {
  if (from.name !== to.name) await post(from, "transfer-leadership", { targetID: await memberId(to) });
}

/**
 * While etcd is full, the API server serves reads and watches, and replies to writes with status 500. Throws BerthError
 * "bad-flag" on kine.
 */
export async function setEtcdFull(lab: Lab, isFull: boolean): Promise<void> {
  if (lab.options.datastore !== "etcd") throw new BerthError("bad-flag", "only etcd has a NOSPACE alarm");
  const host = lab.servers[0] ?? lab.controlPlane;
  await post(host, "alarm", {
    action: isFull ? "ACTIVATE" : "DEACTIVATE",
    alarm: "NOSPACE",
    memberID: await memberId(host),
  });
}
