/** Runs the bundled CLI, and checks which namespaces `status` shows. */

import { afterAll, beforeAll, describe, expect } from "@jest/globals";
import type { Status } from "../../../controller/view/status.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { longTest } from "../../long-test.ts";
import { service, vip } from "../../objects.ts";
import { HEALTHY_CLUSTER } from "../fixtures.ts";
import { CliRunner } from "../program.ts";

const inShop = (object: Json): Json => JSON.parse(JSON.stringify(object).replaceAll('"default"', '"shop"'));
const NO_SPEAKER = expect.stringContaining("No speaker is running");
const NO_CONTROLLER = expect.stringContaining("No controller is active");

let program: CliRunner;

describe("kubectl berth status", () => {
  beforeAll(async () => {
    program = await CliRunner.build();
    const pending = service("new", { condition: ["PoolExhausted", "full"] });
    await program.cluster("kubeconfig", {
      ...HEALTHY_CLUSTER,
      virtualips: [vip("10.0.0.10", "web", { holder: "n1" }), inShop(vip("10.0.0.11", "cart", { holder: "n1" }))],
      services: [pending, inShop(pending)],
      leases: [],
    });
  }, 60_000);
  afterAll(() => program.remove());

  longTest(
    "status -n shows one namespace and the cluster-wide problems, and -A overrides it",
    async () => {
      const results = await program.runAll(["status -o json", "status -A -n shop -o json", "status -n shop -o json"]);
      const [plain, all, shop] = results.map(({ out }) => JSON.parse(out) as Status);
      expect(plain).toMatchObject({
        problems: [NO_CONTROLLER, NO_SPEAKER, "default/new, shop/new: full"],
        addresses: [{ address: "10.0.0.10", since: "2026-01-01T00:00:00Z" }, { address: "10.0.0.11" }],
      });
      expect(all).toEqual(plain);
      expect(shop).toEqual({
        ...plain,
        problems: [NO_CONTROLLER, NO_SPEAKER, "shop/new: full"],
        problemDetails: [
          ...(plain?.problemDetails.slice(0, 2) ?? []),
          { message: "full", affected: [{ address: "", services: "shop/new" }] },
        ],
        pendingServices: plain?.pendingServices.slice(1),
        addresses: plain?.addresses.slice(1),
      });
    },
    300_000,
  );

  longTest(
    "status -n says if the namespace has no addresses",
    async () => {
      const result = await program.run(["status", "-n", "shpo"]);
      expect(result).toMatchObject({ code: 0, error: 'No addresses found in namespace "shpo"\n' });
    },
    300_000,
  );
});
