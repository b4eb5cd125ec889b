/** The actions of Service owners in a random run. */
import type { JsonObject } from "../../../lib/model/decode.ts";
import { parseService, type Service, serviceKey } from "../../../lib/model/service.ts";
import { must } from "../../objects.ts";
import { pick, randomBelow } from "../crash/random-choice.ts";
import { CORE, create, FOREIGN_CLASS, FOREIGN_IP, patch, type RandomRun, SERVICE_KEYS } from "./cluster.ts";

const EXPOSE = ["public", "public", "private"];
const ANNOTATIONS: readonly JsonObject[] = [
  { "berth.dev/sharing-key": "k1" },
  { "berth.dev/sharing-key": "k2" },
  { "berth.dev/sharing-key": null },
  { "metallb.io/allow-shared-ip": "k1", "berth.dev/sharing-key": null },
  { "berth.dev/ips": "10.0.0.4" },
  { "berth.dev/ips": "fd99::3" },
  { "berth.dev/ips": null },
  { "berth.dev/pool": "second" },
  { "berth.dev/pool": "second,first" },
  { "berth.dev/pool": null },
];

export function userActs(run: RandomRun): void {
  const key = pick(run, SERVICE_KEYS) ?? "";
  const found = run.api.get("services", key);
  if (found === undefined) {
    createService(run, key);
    return;
  }
  const service = must(parseService(found));
  const path = pathOf(service);
  const changes: readonly (() => void)[] = [
    () => run.api.call({ verb: "delete", path }),
    () => {
      const type = service.type === "LoadBalancer" ? "ClusterIP" : "LoadBalancer";
      patch(run, path, { spec: { type } });
      if (type === "ClusterIP") patch(run, `${path}/status`, { status: { loadBalancer: null } });
    },
    () => {
      if (service.ingress.length > 0) patch(run, `${path}/status`, { status: { loadBalancer: null } });
    },
    () => overwrite(run, service, path),
    () => patch(run, path, { spec: { ports: [{ protocol: "TCP", port: 80 + randomBelow(run, 3) }] } }),
    () => patch(run, path, { spec: { externalTrafficPolicy: pick(run, ["Local", "Cluster"]) } }),
    () => annotate(run, service, { "berth.dev/renumber": String(randomBelow(run, 100)) }),
    () => changeFamilies(run, service),
    () => patch(run, path, { metadata: { labels: { expose: pick(run, EXPOSE) } } }),
    () => annotate(run, service, pick(run, ANNOTATIONS) ?? {}),
    () => annotate(run, service, pick(run, ANNOTATIONS) ?? {}),
  ];
  pick(run, changes)?.();
}

/** Writes to the status as another controller. It may write anything to a Service of its own class. */
function overwrite(run: RandomRun, service: Service, path: string): void {
  const isForeign = service.loadBalancerClass === FOREIGN_CLASS && service.type === "LoadBalancer";
  const ip = isForeign ? pick(run, ["10.0.0.2", "10.0.0.4", "fd99::3"]) : FOREIGN_IP;
  patch(run, `${path}/status`, { status: { loadBalancer: { ingress: [{ ip }] } } });
}

function createService(run: RandomRun, key: string): void {
  const [namespace = "", name = ""] = key.split("/");
  const families = pick(run, [["IPv4"], ["IPv4"], ["IPv6"], ["IPv4", "IPv6"], ["IPv6", "IPv4"]]) ?? [];
  const policy = families.length === 1 ? "SingleStack" : pick(run, ["PreferDualStack", "RequireDualStack"]);
  const annotations = run.random() < 0.5 ? { "berth.dev/sharing-key": pick(run, ["k1", "k2"]) } : {};
  create(run, `${CORE}/namespaces/${namespace}/services`, {
    metadata: { namespace, name, annotations, labels: { expose: pick(run, EXPOSE) } },
    spec: {
      type: "LoadBalancer",
      ...(run.random() < 0.1 ? { loadBalancerClass: FOREIGN_CLASS } : {}),
      ipFamilies: families,
      ipFamilyPolicy: policy,
      ports: [{ protocol: "TCP", port: 80 + randomBelow(run, 3) }],
      selector: { app: name },
    },
  });
  noteKeys(run, must(parseService(run.api.get("services", key) ?? null)));
}

/**
 * Annotates a Service. Requesting other addresses or pools, or renumbering, permits one address change. Changing the
 * sharing key permits none.
 */
function annotate(run: RandomRun, service: Service, annotations: JsonObject): void {
  const { "berth.dev/ips": ips, "berth.dev/pool": pool, "berth.dev/renumber": renumber } = annotations;
  const isOther = typeof renumber === "string" && service.meta.annotations["berth.dev/renumber"] !== renumber;
  for (const family of [4, 6]) {
    const isRequested = typeof ips === "string" && ips.includes(":") === (family === 6);
    if (!isRequested && typeof pool !== "string" && !isOther) continue;
    const key = `${service.meta.uid} ${family}`;
    run.requestedChanges.set(key, (run.requestedChanges.get(key) ?? 0) + 1);
  }
  patch(run, pathOf(service), { metadata: { annotations } });
  noteKeys(run, must(parseService(run.api.get("services", serviceKey(service.meta)) ?? null)));
}

function changeFamilies(run: RandomRun, service: Service): void {
  const dual = { ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: pick(run, ["PreferDualStack", "RequireDualStack"]) };
  const single = { ipFamilies: [service.ipFamilies[0] ?? "IPv4"], ipFamilyPolicy: "SingleStack" };
  patch(run, pathOf(service), { spec: run.random() < 0.6 ? dual : single });
}

function pathOf({ meta }: Service): string {
  return `${CORE}/namespaces/${meta.namespace}/services/${meta.name}`;
}

function noteKeys(run: RandomRun, service: Service): void {
  const { annotations, uid } = service.meta;
  const had = run.keys.get(uid) ?? new Set<string>();
  for (const name of ["berth.dev/sharing-key", "metallb.io/allow-shared-ip"]) had.add(annotations[name] ?? "");
  run.keys.set(uid, had);
}
