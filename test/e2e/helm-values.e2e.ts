import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { KubeApi } from "../../lib/kube/api.ts";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { allSpecs, rejectedByHelm, rejectedByJob } from "../deploy/chart/cases.ts";
import { type Helm, prepareHelm } from "../lab/addons/helm.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth } from "./berth.ts";

/** Compares the chart's validation with that of the hook Job, which asks the API server and the controller's parser. */
describe("the chart", () => {
  let shared: SharedLab;
  let api: KubeApi;
  let helm: Helm;

  beforeAll(async () => {
    helm = await prepareHelm();
    shared = await withLab();
    api = createKubeApi({ config: loadKubeConfig(shared.lab.kubeconfigPath), userAgent: "berth-test/0" });
    await new Berth(shared.lab).install();
  }, 1_500_000);

  afterAll(async () => {
    api.closeConnections();
    await shared.release();
  }, 120_000);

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
