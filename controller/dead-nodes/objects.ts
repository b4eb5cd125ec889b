/** The parts of EndpointSlices and Nodes that marking pods needs. */
import { parseIp } from "../../lib/address/ip.ts";
import { asBoolean, asText, fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { SERVICE_NAME_LABEL } from "../../lib/model/endpoint-slice.ts";
import { parseNode } from "../../lib/model/node.ts";

export interface PodRef {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

/** Unlike lib/model's EndpointSlice, it names the pods, and keeps the endpoints of a headless Service without ports. */
export interface PodSlice {
  /** `namespace/name`. */
  readonly service: string;
  readonly addressType: string;
  readonly endpoints: readonly PodEndpoint[];
}

/** `pod` is undefined, and `node` may be "", for an endpoint that is not a pod. */
interface PodEndpoint {
  readonly node: string;
  readonly ready: boolean;
  /** The pod's Ready condition. Unlike `ready`, it does not depend on the Service's publishNotReadyAddresses. */
  readonly serving: boolean;
  readonly pod: PodRef | undefined;
}

export function parsePodSlice(raw: Json): PodSlice | undefined {
  const meta = parseMeta(raw);
  if (meta === undefined) return undefined;
  // The namespace in a targetRef is ignored, so that a hand-written slice cannot affect another tenant's pods.
  const { namespace } = meta;
  const endpoints = items(fields(raw)["endpoints"]).map((item) => {
    const { nodeName, conditions, targetRef } = fields(item);
    const { kind, name, uid } = fields(targetRef);
    const ready = asBoolean(fields(conditions)["ready"]) ?? true;
    return {
      node: asText(nodeName) ?? "",
      ready,
      serving: asBoolean(fields(conditions)["serving"]) ?? ready,
      pod: kind === "Pod" ? { namespace, name: asText(name) ?? "", uid: asText(uid) ?? "" } : undefined,
    };
  });
  const service = `${namespace}/${meta.labels[SERVICE_NAME_LABEL] ?? ""}`;
  return { service, addressType: asText(fields(raw)["addressType"]) ?? "", endpoints };
}

export interface NodeStatus {
  readonly name: string;
  readonly ready: boolean;
  readonly bootId: string;
  /** Undefined if the Node has no IP address. */
  readonly kubelet: { readonly host: string; readonly port: number } | undefined;
}

export function parseNodeStatus(raw: Json): NodeStatus | undefined {
  const node = parseNode(raw);
  if (node === undefined) return undefined;
  const { nodeInfo } = fields(fields(raw)["status"]);
  const ips = node.addresses.filter(({ address }) => parseIp(address).ok);
  const host = (ips.find(({ type }) => type === "InternalIP") ?? ips[0])?.address;
  return {
    name: node.meta.name,
    ready: node.ready,
    bootId: asText(fields(nodeInfo)["bootID"]) ?? "",
    kubelet: host === undefined ? undefined : { host, port: node.kubeletPort },
  };
}
