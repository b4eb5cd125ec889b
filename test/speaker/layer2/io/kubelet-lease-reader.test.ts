import { expect, jest, test } from "@jest/globals";
import type { KubeApi } from "../../../../lib/kube/api.ts";
import { BerthError } from "../../../../lib/runtime/errors.ts";
import { silentLogger } from "../../../../lib/runtime/log.ts";
import { KubeletLeaseReader } from "../../../../speaker/layer2/io/kubelet-lease-reader.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";

function createReader(get: KubeApi["get"]) {
  const posted: SpeakerInput[] = [];
  const warn = jest.fn();
  const reader = new KubeletLeaseReader({ get } as KubeApi, { ...silentLogger, warn }, (input) => posted.push(input));
  return { reader, posted, warn };
}

test("posts the renewal time of the node's Lease in kube-node-lease", async () => {
  const { reader, posted } = createReader(async (path) => ({ spec: { renewTime: path } }));
  await reader.read("n2");
  const renewTime = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n2";
  expect(posted).toEqual([{ type: "kubelet-lease", node: "n2", renewTime }]);
});

test("without the permission, posts nothing and warns once", async () => {
  const { reader, posted, warn } = createReader(() => Promise.reject(new BerthError("api-refused", "forbidden")));
  await reader.read("n2");
  await reader.read("n2");
  expect(posted).toEqual([]);
  expect(warn).toHaveBeenCalledTimes(1);
});
