/** Which Services avoidDeadNodes covers, and what a speaker reports about it in its Lease. */
import { hasOptedOutOfMarking } from "./dead-nodes.ts";
import { asText, fields, items, texts } from "./decode.ts";
import { parseCurrentReport } from "./lease-report.ts";
import type { ObjectMeta } from "./meta.ts";
import type { Service } from "./service.ts";

export const STEERING_ANNOTATION = "berth.dev/steering";
export const STEERED_ADDRESSES_MAX = 256;
/** kube-proxy ignores a Service with this label. */
const OTHER_PROXY_LABEL = "service.kubernetes.io/service-proxy-name";

/** With the policy Local, the holder uses only its own pods. With session affinity, only kube-proxy knows the pod. */
export function isSteerable({ meta, type, externalTrafficPolicy, hasSessionAffinity }: Service): boolean {
  if (type !== "LoadBalancer" || externalTrafficPolicy === "Local" || hasSessionAffinity === true) return false;
  return !hasOptedOutOfMarking(meta.annotations) && meta.labels[OTHER_PROXY_LABEL] === undefined;
}

export interface SteeringReport {
  /** The speaker process that wrote the report. The report is void once the Lease names another process. */
  readonly instance: string;
  /** The speaker is able to steer. While it is starting, this is false and there is no problem. */
  readonly isWorking: boolean;
  /** A sentence with the cause and the remedy, or "". */
  readonly problem: string;
  /** The nodes that the speaker steers around now. */
  readonly deadNodes: readonly {
    readonly node: string;
    /** Of the dead node's Lease. The next speaker on the reporting node goes on steering while it is unchanged. */
    readonly renewTime: string;
    /** Its kubelet has stopped, or it has never replied. It may be alive, and `renewTime` is "". */
    readonly isSuspected?: true;
    /** The first STEERED_ADDRESSES_MAX. */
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
  return { instance, isWorking: report["isWorking"] === true, problem: asText(report["problem"]) ?? "", deadNodes };
}
