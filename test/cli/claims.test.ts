/** Tests that `explain` and `doctor` claim only what they have seen. */

import { expect, test } from "@jest/globals";
import { controller, speaker } from "../objects.ts";
import { HEALTHY_CLUSTER } from "./fixtures.ts";
import { doctor } from "./reports.ts";

test("if no Lease is renewed, the advice begins with the logs and names credentials", async () => {
  const leases = [speaker("n1", 60_000), speaker("n2", 60_000), controller(60_000)];
  expect(await doctor({ ...HEALTHY_CLUSTER, leases })).toEqual(
    expect.arrayContaining([
      expect.stringMatching(/^No controller is active\. .* logs .*Unauthorized.*credentials.*delete the pod/),
      expect.stringMatching(/^The speakers on n1, n2 .* logs .*Unauthorized.*credentials.*restart kube-proxy/),
    ]),
  );
});
