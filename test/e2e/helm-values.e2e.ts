import { beforeAll, describe, expect, test } from "@jest/globals";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { allSpecs, rejectedByHelm, rejectedByJob } from "../deploy/chart/cases.ts";
import { type Helm, prepareHelm } from "../lab/addons/helm.ts";
import { useBerth } from "./fixture.ts";

/** Compares the chart's validation with that of the hook Job, which asks the API server and the controller's parser. */
describe("the chart", () => {
  const { lab, onCleanUp } = useBerth();
  const api = createKubeApi({ config: loadKubeConfig(lab.kubeconfigPath), userAgent: "berth-test/0" });
  let helm: Helm;

  beforeAll(async () => {
    helm = await prepareHelm();
  }, 1_500_000);

  onCleanUp(() => api.closeConnections());

  test.each(["pools", "bgp.peers"] as const)(
    "rejects exactly the entries of %s that the Job rejects",
    async (list) => {
      const specs = allSpecs(list);
      const [byHelm, byJob] = await Promise.all([rejectedByHelm(helm, list, specs), rejectedByJob(api, list, specs)]);
      expect(Math.min(byJob.length, specs.length - byJob.length)).toBeGreaterThan(specs.length / 5);
      expect(byHelm).toEqual(byJob);
    },
    300_000,
  );
});
