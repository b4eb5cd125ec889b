/**
 * With the optional admission policy, a speaker's token can write only about its own node, and the real speakers are
 * unaffected.
 */
import { beforeAll, describe, expect, test } from "@jest/globals";
import { EXCLUDE_LABEL } from "../../lib/model/node.ts";
import { type ApiResponse, apiPatchAs } from "../lab/cluster/api-probe.ts";
import { berthNamespace, optionalManifestPath } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "admission";
const policy = optionalManifestPath("node-bound-writes");

describe("the optional admission policy", () => {
  const { lab, berth, tenant, onCleanUp } = useTenant(ns);
  let address: string;
  let name: string;

  beforeAll(async () => {
    await lab.apply(policy);
    await berth.apply(manualPool(ns, ["10.99.0.212/32"]), tenant.serviceManifest("web", ns));
    await tenant.deploy("web", ["n2", "n3"]);
    address = await tenant.address("web");
    name = (await berth.vip(address)).metadata.name;
    await berth.holder(address);
    // The API server takes a moment to load a new policy.
    await lab.waitUntil(
      "the policy to be in force",
      async () => (await write("n1", "lease", "n2", renewal())).status !== 200,
    );
  }, 600_000);

  onCleanUp(async () => {
    await berth.kubectl("delete", "-f", policy);
    await berth.kubectl("label", "node", "--all", `${EXCLUDE_LABEL}-`);
  });

  /**
   * Sends a patch with the token that the kubelet gives to a node's speaker pod or, without a node, with an unbound
   * token. It is a dry run, which passes through admission and changes nothing.
   */
  async function write(as: string, what: "lease" | "vip", leaseNode: string, patch: object): Promise<ApiResponse> {
    const bound = as === "" ? [] : ["--bound-object-kind=Pod", `--bound-object-name=${await berth.speakerOn(as)}`];
    const token = await berth.kubectl("-n", berthNamespace, "create", "token", "berth-speaker", ...bound);
    const object =
      what === "vip"
        ? `berth.dev/v1alpha1/virtualips/${name}/status`
        : `coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-speaker-${leaseNode}`;
    return apiPatchAs(token.trim(), `/apis/${object}?dryRun=All`, patch);
  }

  function renewal(): object {
    return { spec: { renewTime: "2026-01-01T00:00:00.000000Z" } };
  }

  test("a speaker may make itself the holder or hand over its own address, and no other", async () => {
    const { node, epoch } = await berth.holderRecord(address);
    const [other = "", third = ""] = ["n1", "n2", "n3"].filter((one) => one !== node);
    const holder = (to: string, from = "") => ({
      status: {
        holder: { node: to, from, epoch: epoch + 1, instance: "x", interface: "eth0", mac: "02:00:00:00:00:01" },
      },
    });
    expect(await write(other, "vip", "", holder(other))).toMatchObject({ status: 200 });
    expect(await write(node, "vip", "", holder(other, node))).toMatchObject({ status: 200 });
    expect(await write(node, "vip", "", holder(""))).toMatchObject({ status: 200 });
    const refusals = [
      await write(other, "vip", "", holder(third)),
      await write(other, "vip", "", holder("")),
      await write(other, "vip", "", holder(third, other)),
      await write("", "vip", "", holder(other)),
    ];
    for (const { status, body } of refusals) {
      expect(status).toBe(422);
      expect(body).toContain("berth-speaker-holders");
    }
    expect(refusals[0]?.body).toContain(`speaker on node ${other} may only set its own node as the holder`);
    expect(refusals[3]?.body).toContain("not bound to a node");
  });

  test("RBAC denies a speaker the spec of a VirtualIP and unrelated objects", async () => {
    const as = "--as=system:serviceaccount:berth-system:berth-speaker";
    for (const [verb, what] of [
      ["patch", "virtualips.berth.dev"],
      ["update", "virtualips.berth.dev"],
      ["create", "virtualips.berth.dev"],
      ["delete", "virtualips.berth.dev"],
      ["update", "virtualips.berth.dev/status"],
      ["patch", "ippools.berth.dev"],
      ["patch", "services"],
      ["patch", "nodes"],
      ["delete", "leases.coordination.k8s.io"],
    ] as const) {
      const { stdout } = await lab.kubectl(["auth", "can-i", verb, what, "-n", berthNamespace, as]);
      expect([verb, what, stdout.trim()]).toEqual([verb, what, "no"]);
    }
  });

  test("a speaker may write all of its own Lease, but only the fencing annotation of others, in its own name", async () => {
    // Older speakers write this annotation during an update.
    const mark = (by: string) => ({ metadata: { annotations: { "berth.dev/fenced-by": by } } });
    expect(await write("n1", "lease", "n1", renewal())).toMatchObject({ status: 200 });
    expect(await write("n1", "lease", "n2", mark("n1/1"))).toMatchObject({ status: 200 });
    const refusals = [
      await write("n1", "lease", "n2", renewal()),
      await write("n1", "lease", "n2", mark("n3/1")),
      await write("n1", "lease", "n2", { ...mark("n1/1"), ...renewal() }),
      await write("n1", "lease", "n2", {
        metadata: { annotations: { "berth.dev/fenced-by": "n1/1", "berth.dev/leaving": "true" } },
      }),
      await write("n1", "lease", "n2", {
        metadata: { annotations: { "berth.dev/fenced-by": "n1/1", "berth.dev/interfaces": null } },
      }),
      await write("n1", "lease", "n2", {
        metadata: { annotations: { "berth.dev/fenced-by": "n1/1" }, labels: { "berth.dev/component": "x" } },
      }),
      await write("", "lease", "n1", renewal()),
    ];
    for (const { status, body } of refusals) {
      expect(status).toBe(422);
      expect(body).toContain("berth-speaker-leases");
    }
  });

  test("the real speakers' node-bound tokens can renew Leases, hand over addresses and release them", async () => {
    await berth.untilLeasesRenewed(Date.now(), 30_000);
    const first = (await berth.holderRecord(address)).node;
    await berth.kubectl("label", "node", first, `${EXCLUDE_LABEL}=true`);
    const second = await berth.holder(address, (node) => node !== first);
    expect(await berth.holderRecord(address)).toMatchObject({ node: second, reason: "hand-over-not-candidate" });
    await berth.kubectl("-n", berthNamespace, "delete", "pod", await berth.speakerOn(second), "--wait=true");
    await berth.holder(address, (node) => node !== second && node !== first);
    await berth.ready();
  });
});
