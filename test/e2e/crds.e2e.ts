import { beforeAll, describe, expect, test } from "@jest/globals";
import { createKubeApi } from "../../lib/kube/client.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { berthNamespace } from "./berth.ts";
import { type CrdCase, peerCases, poolCases, routeCases, scenarios, virtualIpCases } from "./crds.cases.ts";
import { useBerth } from "./fixture.ts";

/**
 * The API server must reject an invalid object at once, naming the field, the value and the remedy. The tests send
 * kubectl's requests directly, because running kubectl for each of a hundred cases takes a minute.
 */
const resources: Readonly<Record<string, string>> = { BGPPeer: "bgppeers", IPPool: "ippools", VirtualIP: "virtualips" };
const strictly = { fieldManager: "kubectl-create", fieldValidation: "Strict" };

describe("the API server", () => {
  const { lab, berth, onCleanUp } = useBerth();
  const api = createKubeApi({ config: loadKubeConfig(lab.kubeconfigPath), userAgent: "berth-test/0" });

  beforeAll(async () => {
    // The controller would garbage-collect VirtualIPs that have no Service.
    await berth.stopControllers(60_000);
  }, 600_000);

  onCleanUp(async () => {
    api.closeConnections();
    await berth.kubectl("-n", berthNamespace, "scale", "deployment/berth-controller", "--replicas=2");
    await berth.ready();
  });

  /** Returns the error message, or undefined if the request was accepted. */
  async function refusalOf(call: Promise<unknown>): Promise<string | undefined> {
    try {
      await call;
      return undefined;
    } catch (thrown) {
      return BerthError.from(thrown).message;
    }
  }

  async function expectRefusal(call: Promise<unknown>, refusal: readonly string[] | undefined): Promise<void> {
    const message = await refusalOf(call);
    if (refusal === undefined) expect(message).toBeUndefined();
    for (const text of refusal ?? []) expect(message).toContain(text);
  }

  const pathOf = ({ kind }: CrdCase["object"]): string => `/apis/berth.dev/v1alpha1/${resources[String(kind)]}`;

  test.each([...poolCases, ...virtualIpCases, ...peerCases, ...routeCases])("$name", async ({ object, refusal }) => {
    await expectRefusal(api.create(pathOf(object), object, { query: { ...strictly, dryRun: "All" } }), refusal);
  });

  test.each([
    { kind: "IPPool", spec: { addresses: ["10.50.0.0/24"] }, field: "bgp", value: { peers: ["a"] } },
    {
      kind: "BGPPeer",
      spec: { asn: 1, nodeSelector: { matchLabels: { no: "node" } } },
      field: "bfd",
      value: { intervalMs: 100, multiplier: 5 },
    },
  ])("server-side apply can empty $field", async ({ kind, spec, field, value }) => {
    const object = { apiVersion: "berth.dev/v1alpha1", kind, metadata: { name: "emptied" } };
    const apply = (block: object) =>
      lab.kubectl(["apply", "--server-side", "-f", "-", "-o", `jsonpath={.spec.${field}}`], {
        input: JSON.stringify({ ...object, spec: { ...spec, [field]: block } }),
      });
    await apply(value);
    const output = await apply({});
    await api.delete(`${pathOf(object)}/emptied`);
    expect(output).toMatchObject({ code: 0, stdout: field === "bgp" ? "{}" : '{"intervalMs":300,"multiplier":3}' });
  });

  test.each([
    { account: "berth-speaker", verb: "patch", what: "lease/berth-speaker-n1", level: "berth-speaker" },
    { account: "berth-speaker", verb: "get", what: "lease/berth-speaker-n1", level: "berth-speaker" },
    { account: "berth-speaker", verb: "get", what: "leases", level: "berth-speaker-watches" },
    { account: "berth-speaker", verb: "get", what: "nodes", level: "berth-speaker-watches" },
    { account: "berth-speaker", verb: "get", what: "node/n1", level: "workload-low" },
    { account: "berth-controller", verb: "patch", what: "lease/berth-controller", level: "leader-election" },
  ])("$verb $what by $account has the priority level $level", async ({ account, verb, what, level }) => {
    const as = `--as=system:serviceaccount:${berthNamespace}:${account}`;
    const patch = verb === "patch" ? ["--patch={}", "--dry-run=server"] : [];
    // At this verbosity, kubectl logs the response headers.
    const { stderr } = await lab.kubectl([as, "-n", berthNamespace, verb, what, ...patch, "-v=8"]);
    const lastUid = [...stderr.matchAll(/X-Kubernetes-Pf-Prioritylevel-Uid: ([\w-]+)/gi)].at(-1)?.[1];
    expect(lastUid).toBe(await berth.kubectl("get", "prioritylevelconfiguration", level, "-ojsonpath={.metadata.uid}"));
  });

  test("keeps no managedFields in a speaker's Lease", async () => {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-speaker-n1`;
    expect(await api.get(path)).not.toHaveProperty("metadata.managedFields");
  });

  test("kubectl prints the validation error", async () => {
    const wrong = poolCases.find(({ refusal }) => refusal !== undefined);
    const output = await lab.kubectl(["create", "-f", "-"], { input: JSON.stringify(wrong?.object) });
    expect(output.code).not.toBe(0);
    for (const text of wrong?.refusal ?? ["a refusal"]) expect(output.stderr).toContain(text);
  });

  test.each(scenarios)("$name", async ({ object, steps }) => {
    const path = `${pathOf(object)}/${(object["metadata"] as { name: string }).name}`;
    await expectRefusal(api.create(pathOf(object), object, { query: strictly }), undefined);
    try {
      for (const { patch, subresource, refusal } of steps) {
        const where = subresource === "" ? path : `${path}/${subresource}`;
        await expectRefusal(api.patch(where, "merge", patch, { query: strictly }), refusal);
      }
    } finally {
      await api.delete(path);
    }
  });
});
