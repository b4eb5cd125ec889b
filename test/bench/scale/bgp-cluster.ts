/**
 * The objects of a large BGP cluster. Every tenth Service has externalTrafficPolicy Local and no pod on the measured
 * node, so the addresses that the node announces have many gaps.
 */
import { formatIp } from "../../../lib/address/ip.ts";
import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import type { Json, JsonObject } from "../../../lib/model/decode.ts";
import { l2RulesJson } from "../../../lib/model/selector.ts";

export const NODES = 1_000;
export const BGP_RULES = { routes: [{ nodeSelector: { matchLabels: { role: "worker" } }, communities: ["64512:1"] }] };

/** Something that happens in the cluster. Only `apply` is measured. */
export interface Change {
  readonly name: string;
  readonly runs: number;
  readonly prepare?: (run: number) => Promise<void> | void;
  readonly apply: (run: number) => Promise<void> | void;
  readonly also?: () => Readonly<Record<string, number>>;
}

export const range = (length: number) => Array.from({ length }, (_, index) => index);
export const nodeName = (index: number) => `worker-${String(index).padStart(4, "0")}`;
export const addressOf = (index: number) => formatIp({ family: 4, value: 0x0a_64_00_01n + BigInt(index) });
export const isLocal = (index: number) => index % 10 === 9;

export function virtualIp(index: number): JsonObject {
  const externalTrafficPolicy = isLocal(index) ? "Local" : "Cluster";
  const ports = [{ protocol: "TCP", port: 80 }];
  const services = [{ namespace: "default", name: `web-${index}`, uid: `uid-${index}`, externalTrafficPolicy, ports }];
  const address = addressOf(index);
  const spec = { address, pool: "routed", services, l2: l2RulesJson(NO_LAYER2), bgp: BGP_RULES };
  return { metadata: { name: address, uid: address }, spec };
}

export function bgpPeer(connectedNodes: Json = []): JsonObject {
  return { metadata: { name: "tor" }, spec: { asn: 64_500, addresses: ["192.0.2.1"] }, status: { connectedNodes } };
}
