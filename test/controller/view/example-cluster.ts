/** A cluster with both modes and some faults, for the status page's layout tests and its screenshots in docs/. */

import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { l2RulesJson } from "../../../lib/model/selector.ts";
import { HEALTHY_CLUSTER } from "../../cli/fixtures.ts";
import { node, pool, service, vip, withSpec } from "../../objects.ts";
import { type ServedPage, servePage } from "../web-ui/page-server.ts";
import { bgpSpeaker, notAnnounced } from "./fixtures.ts";

const NODES = ["node-1", "node-2", "node-3"];
const ROUTED = ["10.50.0.1", "2001:db8:50::1"];
const BGP_ONLY = { bgp: { peers: ["router"] }, l2: l2RulesJson(NO_LAYER2) };
const EDGE_ONLY = { ...BGP_ONLY, bgp: { peers: ["edge"] } };

/** `users` maps each Service's `namespace/name` to its TCP ports. */
function address(
  ip: string,
  poolName: string,
  users: Record<string, readonly number[]>,
  spec: JsonObject,
  status: JsonObject = {},
): Json {
  const services = Object.entries(users).map(([key, ports]) => {
    const [namespace, name] = key.split("/");
    return { namespace, name, uid: key, ports: ports.map((port) => ({ port, protocol: "TCP" })) };
  });
  return { ...fields(withSpec(vip(ip, ""), { pool: poolName, services, ...spec })), status };
}

function heldBy(name: string, epoch = 1, reason = "first-holder"): JsonObject {
  const since = new Date(Date.now() - (epoch === 1 ? 200_000_000 : 0)).toISOString();
  return { holder: { node: name, epoch, interface: "enp1s0", since, reason } };
}

const ingress = (ip: string, status: JsonObject) =>
  address(ip, "lan", { "ingress-nginx/ingress-nginx-controller": [80, 443] }, {}, status);

function pendingService(namespace: string, name: string, condition: readonly [string, string]): Json {
  const object = fields(service(name, { condition }));
  return { ...object, metadata: { name, namespace, uid: name } };
}

function exampleLease(name: string): Json {
  const message =
    "the router refuses connections to TCP port 179; check that BGP is enabled on the router, and spec.port";
  const sessions = [
    { peer: "router", address: "192.168.1.1", isEstablished: true, isBfdUp: true },
    { peer: "edge", address: "192.168.1.2", reason: "Refused", message },
  ];
  return bgpSpeaker(name, sessions, ROUTED);
}

/** Serves the page just after a failover. */
export async function serveExampleCluster(): Promise<ServedPage> {
  const noEndpoint = notAnnounced("NoEndpoint", "No node announces 192.168.1.203: the Service has no ready endpoint");
  const full = 'IPPool "dmz" has no free IPv4 addresses. Add addresses or delete a Service';
  const page = await servePage({
    ...HEALTHY_CLUSTER,
    ippools: [
      pool("lan", ["192.168.1.200-192.168.1.220", "2001:db8:1::200-2001:db8:1::2ff"]),
      pool("dmz", ["172.16.8.10/32"]),
      pool("routed", ["10.50.0.1-10.50.0.254", "2001:db8:50::/64"], { bgp: BGP_ONLY.bgp }),
      pool("public-services", ["203.0.113.8/29"], { bgp: EDGE_ONLY.bgp }),
      pool("storage", ["10.60.0.16/28"], { bgp: BGP_ONLY.bgp, l2: {} }),
    ],
    virtualips: [
      ingress("192.168.1.200", heldBy("node-3")),
      ingress("2001:db8:1::200", heldBy("node-2")),
      address(
        "192.168.1.203",
        "lan",
        { "media/jellyfin": [8096] },
        {},
        { ...heldBy("node-2"), conditions: [noEndpoint as Json] },
      ),
      address("172.16.8.10", "dmz", { "mail/postfix": [25, 587], "mail/dovecot": [993] }, {}, heldBy("node-2")),
      ...ROUTED.map((ip) => address(ip, "routed", { "monitoring/kube-prometheus-stack-grafana": [80] }, BGP_ONLY)),
      address("203.0.113.8", "public-services", { "shop/storefront": [443] }, EDGE_ONLY),
      address("203.0.113.9", "public-services", { "shop/api": [443] }, EDGE_ONLY),
    ],
    services: [pendingService("mail", "webmail", ["PoolExhausted", full])],
    nodes: NODES.map((name) => node(name)),
    leases: NODES.map(exampleLease),
  });
  page.change("virtualips", ingress("192.168.1.200", heldBy("node-1", 2, "holder-unreachable")));
  return page;
}
