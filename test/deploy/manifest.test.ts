/** Checks that deploy/berth.yaml is up to date and grants no more permissions than intended. */
import { readFileSync } from "node:fs";
import { describe, expect, test } from "@jest/globals";
import { loadAll } from "js-yaml";
import {
  buildManifest,
  buildRecommendedManifest,
  chartManifestPath,
  manifestPath,
  recommendedManifestPath,
} from "../../scripts/deploy/manifest.ts";
import { imageName, userId } from "../../scripts/image/names.ts";

interface KubeObject {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string; readonly labels?: Record<string, string> };
  readonly spec?: Workload;
  readonly rules?: readonly { apiGroups: string[]; resources: string[]; verbs: string[] }[];
}

interface Workload {
  readonly replicas?: number;
  readonly updateStrategy?: { readonly rollingUpdate: object };
  readonly template: { readonly spec: PodSpec };
}

interface PodSpec {
  readonly serviceAccountName: string;
  readonly hostNetwork?: boolean;
  readonly tolerations: readonly object[];
  readonly securityContext: object;
  readonly containers: readonly {
    readonly image: string;
    readonly imagePullPolicy: string;
    readonly command: readonly string[];
    readonly ports?: unknown;
    readonly env: readonly { name: string }[];
    readonly readinessProbe: { httpGet: object };
    readonly livenessProbe: { httpGet: object };
    readonly resources: { limits: object };
    readonly securityContext: object;
  }[];
}

const objects = loadAll(readFileSync(manifestPath, "utf8")) as KubeObject[];

function one(kind: string, name: string): KubeObject {
  const found = objects.filter((each) => each.kind === kind && each.metadata.name === name);
  expect(found).toHaveLength(1);
  return found[0] as KubeObject;
}

function podOf(kind: string, name: string): PodSpec {
  return (one(kind, name).spec as Workload).template.spec;
}

test.each([manifestPath, chartManifestPath])("%s is what make manifest writes", (path) => {
  expect(readFileSync(path, "utf8")).toBe(buildManifest());
});

test("the recommended manifest is current, and adds only what avoidDeadNodes needs", () => {
  const text = readFileSync(recommendedManifestPath, "utf8");
  expect(text).toBe(buildRecommendedManifest());
  const readOptional = (name: string) =>
    loadAll(readFileSync(new URL(`../../deploy/optional/${name}.yaml`, import.meta.url), "utf8")) as KubeObject[];
  const [patch] = readOptional("avoid-dead-nodes-patch")[0]?.spec?.template.spec.containers ?? [];
  const daemonSet = structuredClone(one("DaemonSet", "berth-speaker"));
  for (const { env, securityContext } of daemonSet.spec?.template.spec.containers ?? []) {
    Object.assign(env, [...env, ...(patch?.env ?? [])]);
    Object.assign(securityContext, { capabilities: { drop: ["ALL"], add: ["NET_RAW", "NET_ADMIN"] } });
  }
  expect(loadAll(text)).toEqual(
    objects.flatMap((object) =>
      object.kind === "DaemonSet" ? [...readOptional("avoid-dead-nodes"), daemonSet] : object,
    ),
  );
});

test("the manifest has the expected objects, with the namespace and CRDs before the objects that need them", () => {
  expect(objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).toEqual([
    "Namespace berth-system",
    "CustomResourceDefinition bgppeers.berth.dev",
    "CustomResourceDefinition ippools.berth.dev",
    "CustomResourceDefinition virtualips.berth.dev",
    "ServiceAccount berth-controller",
    "ServiceAccount berth-speaker",
    "ClusterRole berth-controller",
    "ClusterRoleBinding berth-controller",
    "ClusterRole berth-speaker",
    "ClusterRoleBinding berth-speaker",
    "ClusterRole berth-view",
    "ClusterRole berth-diagnose",
    "Role berth-controller",
    "RoleBinding berth-controller",
    "Role berth-speaker",
    "RoleBinding berth-speaker",
    "Deployment berth-controller",
    "DaemonSet berth-speaker",
    "PriorityLevelConfiguration berth-speaker",
    "PriorityLevelConfiguration berth-speaker-watches",
    "FlowSchema berth-controller",
    "FlowSchema berth-speaker",
    "FlowSchema berth-speaker-watches",
  ]);
});

describe.each([
  ["Deployment", "berth-controller", { port: 7472 }],
  // The speaker uses the host network, where MetalLB's speaker may occupy the usual metrics port.
  ["DaemonSet", "berth-speaker", { host: "127.0.0.1", port: 17473 }],
])("%s %s", (kind, name, at) => {
  const [container] = podOf(kind, name).containers;

  test("runs its own program from the image that make image builds", () => {
    expect(container).toMatchObject({ image: imageName, imagePullPolicy: "IfNotPresent" });
    expect(container?.command.at(0)).toBe("/usr/local/bin/node");
    expect(container?.command.at(-1)).toBe(`/app/${name.replace("berth-", "")}.js`);
    expect(podOf(kind, name).serviceAccountName).toBe(name);
  });

  test("is probed without declaring a port", () => {
    expect(container?.readinessProbe.httpGet).toEqual({ path: "/readyz", ...at });
    expect(container?.livenessProbe.httpGet).toEqual({ path: "/healthz", ...at });
    expect(container?.ports).toBeUndefined();
  });

  test("has a startup probe that only its own process can answer", () => {
    expect(container).toMatchObject({
      startupProbe: {
        exec: { command: ["/usr/local/bin/node", "--eval", expect.stringContaining("/app/startup-probe.js")] },
      },
    });
    expect(container?.env).toContainEqual({
      name: "BERTH_STARTUP_SOCKET",
      valueFrom: { fieldRef: { fieldPath: "metadata.uid" } },
    });
  });

  test("is given its identity and has no CPU limit", () => {
    expect(container?.env.map((each) => each.name).sort()).toEqual([
      "BERTH_STARTUP_SOCKET",
      "NODE_NAME",
      "POD_NAME",
      "POD_NAMESPACE",
      "POD_UID",
    ]);
    expect(Object.keys(container?.resources.limits ?? {})).toEqual(["memory"]);
  });
});

test("the controller meets the restricted Pod Security Standard", () => {
  const pod = podOf("Deployment", "berth-controller");
  expect(pod.hostNetwork).toBeUndefined();
  expect(pod.securityContext).toEqual({
    runAsNonRoot: true,
    runAsUser: userId,
    runAsGroup: userId,
    seccompProfile: { type: "RuntimeDefault" },
  });
  expect(pod.containers[0]?.securityContext).toEqual({
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ["ALL"] },
  });
  expect(one("Deployment", "berth-controller").spec?.replicas).toBe(2);
});

test("an update removes no controller before its replacement is Ready", () => {
  expect(one("Deployment", "berth-controller").spec).toMatchObject({
    strategy: { rollingUpdate: { maxUnavailable: 0 } },
  });
});

test("the speaker has only NET_RAW, runs on every node, and is updated by surge", () => {
  const pod = podOf("DaemonSet", "berth-speaker");
  expect(pod.hostNetwork).toBe(true);
  expect(pod.tolerations).toEqual([{ operator: "Exists" }]);
  expect(pod.containers[0]?.securityContext).toEqual({
    runAsUser: 0,
    runAsGroup: 0,
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ["ALL"], add: ["NET_RAW"] },
  });
  const strategy = one("DaemonSet", "berth-speaker").spec?.updateStrategy?.rollingUpdate;
  expect(strategy).toEqual({ maxSurge: 1, maxUnavailable: 0 });
});

describe("RBAC rules", () => {
  const roles = objects.filter(({ rules }) => rules !== undefined);

  test("use no wildcards and grant no access to Secrets", () => {
    const words = roles.flatMap(({ rules = [] }) => rules.flatMap((rule) => Object.values(rule).flat() as string[]));
    expect(words).not.toContain("*");
    expect(words).not.toContain("secrets");
  });

  test("the roles for users only read, and the view role gains only Berth's own resources", () => {
    const aggregated = roles.filter(({ metadata }) =>
      Object.keys(metadata.labels ?? {})
        .join()
        .includes("aggregate-to"),
    );
    expect(aggregated.flatMap(({ rules = [] }) => rules)).toEqual([
      { apiGroups: ["berth.dev"], resources: ["bgppeers", "ippools", "virtualips"], verbs: ["get", "list", "watch"] },
    ]);
    const verbs = one("ClusterRole", "berth-diagnose").rules?.flatMap((rule) => rule.verbs);
    expect(new Set(verbs)).toEqual(new Set(["get", "list", "watch"]));
  });

  test("a speaker may write no spec: only status, Leases and events", () => {
    const reads = ["get", "list", "watch"];
    const written = one("ClusterRole", "berth-speaker")
      .rules?.filter((rule) => rule.verbs.some((verb) => !reads.includes(verb)))
      .flatMap((rule) => rule.resources);
    expect(written).toEqual(["virtualips/status", "events"]);
  });
});

/**
 * The precedence of Kubernetes' own FlowSchema for service accounts. A higher number is evaluated later and would never
 * match.
 */
const SERVICE_ACCOUNTS_PRECEDENCE = 9_000;

test.each([
  ["berth-controller", "leader-election"],
  ["berth-speaker", "berth-speaker"],
])("the Lease writes of %s get the priority level %s", (name, level) => {
  const { matchingPrecedence, ...spec } = one("FlowSchema", name).spec as unknown as { matchingPrecedence: number };
  expect(matchingPrecedence).toBeLessThan(SERVICE_ACCOUNTS_PRECEDENCE);
  const account = one("ServiceAccount", name).metadata;
  const [leases] = one("Role", name).rules ?? [];
  expect(spec).toEqual({
    priorityLevelConfiguration: { name: level },
    rules: [
      {
        subjects: [{ kind: "ServiceAccount", serviceAccount: { name, namespace: account.namespace } }],
        resourceRules: [
          {
            apiGroups: leases?.apiGroups,
            resources: leases?.resources,
            verbs: ["get", "create", "patch"],
            namespaces: [account.namespace],
          },
        ],
      },
    ],
  });
});
