/** Which Services avoidDeadNodes covers, and what a speaker reports about it in its Lease. */
import { hasOptedOutOfMarking } from "./dead-nodes.ts";
import { asText, fields, items, texts } from "./decode.ts";
import { parseCurrentReport } from "./lease-report.ts";
import type { ObjectMeta } from "./meta.ts";
import { isHeadless, type Service, serviceKey } from "./service.ts";

export const STEERING_ANNOTATION = "berth.dev/steering";
/** On an ingress controller's Service: its pods' connections to a dead pod's IP may go to a replica. */
export const STEER_BACKENDS_ANNOTATION = "berth.dev/steer-backends";
export const STEERED_ADDRESSES_MAX = 256;
/** Each port needs rules on every node, so a Service with thousands would delay the steering of all others. */
const INTERNAL_PORTS_MAX = 100;
/** kube-proxy ignores a Service with this label. */
const OTHER_PROXY_LABEL = "service.kubernetes.io/service-proxy-name";

/** With the policy Local, the holder uses only its own pods. */
export function isSteerable(service: Service): boolean {
  return service.type === "LoadBalancer" && service.externalTrafficPolicy !== "Local" && mayChoosePod(service);
}

/**
 * Whether `all` covers the Service's ClusterIPs and its pods' IPs. Stale rules for the Service `kubernetes` could keep
 * the speaker from ever reaching the API server again.
 */
export function isInternallySteerable(service: Service): boolean {
  if (service.clusterIPs.length === 0 || isHeadless(service) || service.isInternallyLocal === true) return false;
  if (service.ports.length > INTERNAL_PORTS_MAX) return false;
  return serviceKey(service.meta) !== "default/kubernetes" && mayChoosePod(service);
}

/** With session affinity, only kube-proxy knows the pod. */
function mayChoosePod({ meta, hasSessionAffinity }: Service): boolean {
  return !hasSessionAffinity && !hasOptedOutOfMarking(meta.annotations) && meta.labels[OTHER_PROXY_LABEL] === undefined;
}

export function steersBackends({ meta }: Service): boolean {
  return meta.annotations[STEER_BACKENDS_ANNOTATION]?.trim().toLowerCase() === "true";
}

export interface SteeringReport {
  /** The speaker process that wrote the report. The report is void once the Lease names another process. */
  readonly instance: string;
  /** The speaker is able to steer. While it is starting, this is false and there is no problem. */
  readonly isWorking: boolean;
  /** The setting is `all`. */
  readonly isAll?: true;
  /** A sentence with the cause and the remedy, or "". */
  readonly problem: string;
  /** The nodes that the speaker steers around now. */
  readonly deadNodes: readonly {
    readonly node: string;
    /** Of the dead node's Lease. The next speaker on the reporting node goes on steering while it is unchanged. */
    readonly renewTime: string;
    /** Its kubelet has stopped, or it has never replied. It may be alive, and `renewTime` is "". */
    readonly isSuspected?: true;
    /** The first STEERED_ADDRESSES_MAX. ClusterIPs and pod IPs are not listed, so it can be empty. */
    readonly addresses: readonly string[];
  }[];
}

/** Undefined if the process that the Lease names has written no report, which means that the setting is off. */
export function readSteeringReport(lease: {
  readonly meta: ObjectMeta;
  readonly instance: string;
}): SteeringReport | undefined {
  const { meta, instance } = lease;
  const report = parseCurrentReport(meta.annotations[STEERING_ANNOTATION], instance);
  if (report === undefined) return undefined;
  const deadNodes = items(report["deadNodes"])
    .map(fields)
    .map(({ node, renewTime, addresses, isSuspected }) => ({
      node: asText(node) ?? "",
      renewTime: asText(renewTime) ?? "",
      addresses: texts(addresses),
      ...(isSuspected === true ? { isSuspected } : {}),
    }));
  const scope = report["isAll"] === true ? ({ isAll: true } as const) : {};
  return {
    instance,
    isWorking: report["isWorking"] === true,
    ...scope,
    problem: asText(report["problem"]) ?? "",
    deadNodes,
  };
}
