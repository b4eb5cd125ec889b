/** Controls etcd's NOSPACE alarm through its JSON gateway: https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota */
import { BerthError } from "../../../lib/runtime/errors.ts";
import { inNamespace, runOrThrow } from "../host/run.ts";
import type { Lab } from "../lab.ts";

function post({ servers, controlPlane }: Lab, path: string, body: object): Promise<string> {
  const curl = ["curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--data", JSON.stringify(body)];
  const { namespace } = servers[0] ?? controlPlane;
  return runOrThrow(inNamespace(namespace, [...curl, `http://127.0.0.1:2379/v3/maintenance/${path}`]));
}

/**
 * While etcd is full, the API server serves reads and watches, and replies to writes with status 500. Throws BerthError
 * "bad-flag" on kine.
 */
export async function setEtcdFull(lab: Lab, isFull: boolean): Promise<void> {
  if (lab.options.datastore !== "etcd") throw new BerthError("bad-flag", "only etcd has a NOSPACE alarm");
  const { header } = JSON.parse(await post(lab, "status", {})) as { header: { member_id: string } };
  await post(lab, "alarm", {
    action: isFull ? "ACTIVATE" : "DEACTIVATE",
    alarm: "NOSPACE",
    memberID: header.member_id,
  });
}
