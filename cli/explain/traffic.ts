/**
 * The checks of `explain` for what happens once a connection has reached a node: source ranges, the port mapping and
 * endpoints. They need only objects in the Service's own namespace.
 */

import { familiesOf } from "../../controller/ipam/rules/requests.ts";
import { type DeadEndpointsRow, describeDeadNodes } from "../../controller/view/dead-nodes.ts";
import { type ServicePort, serviceKey } from "../../lib/model/service.ts";
import { type FamilyEndpoints, mergeServiceSlices } from "../../speaker/eligibility/endpoints.ts";
import {
  formatSelector,
  type PortMapping,
  type ServiceDetails,
  type SliceDetails,
} from "../cluster/service-details.ts";
import type { Backends } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import { type Link, skippedLink } from "./explanation.ts";

const SOURCE_RANGES_ANNOTATION = "service.beta.kubernetes.io/load-balancer-source-ranges";
const PORT_LABEL = "Port ";
const MAX_SIMILAR_PORTS = 8;
const CILIUM_PROXY_LINK = skippedLink("Endpoints", "Cilium serves this Gateway or Ingress itself, on every node");

/** @param deadEndpoints The result of `findDeadEndpoints` for this Service, which needs cluster-wide access. */
export function trafficLinks(
  { slices, containerPorts, withoutPods }: Backends,
  service: ServiceDetails,
  deadEndpoints: readonly DeadEndpointsRow[] = [],
): readonly Link[] {
  const key = serviceKey(service.meta);
  const ownSlices = slices.filter((slice) => slice.service === key && slice.hasEndpoints);
  if (ownSlices.some((slice) => slice.isPlaceholder)) return [sourceRangesLink(service), CILIUM_PROXY_LINK];
  const declared = containerPorts.get(key);
  const arePodsUnread = declared === undefined && formatSelector(service.selector) !== "";
  return [
    sourceRangesLink(service),
    ...service.ports.map((port) => portLink(service, port, ownSlices, declared)),
    ...(arePodsUnread ? [skippedLink("Pod ports", "you need permission to list pods")] : []),
    deadEndpoints.reduce(
      withDeadNodes,
      withoutPods?.has(key) && ownSlices.length === 0 ? noPodLink(service) : endpointsLink(service, ownSlices),
    ),
  ];
}

function withDeadNodes(link: Link, row: DeadEndpointsRow): Link {
  const finding = describeDeadNodes(row);
  const lines = [...link.lines, `but ${finding}`];
  if (row.advice === undefined)
    return {
      ...link,
      state: "open",
      lines: [...lines, "with externalTrafficPolicy Local, clients reach only an announcing node's pods"],
    };
  return { ...link, state: row.evidence === "probes" ? "broken" : "open", lines, wayOut: `${finding}. ${row.advice}` };
}

export function sourceRangesLink({ sourceRanges, meta }: ServiceDetails): Link {
  const what = "Source ranges";
  const annotation = meta.annotations[SOURCE_RANGES_ANNOTATION];
  const annotationLines = annotation
    ? [`annotation ${SOURCE_RANGES_ANNOTATION}: ${annotation} (kube-proxy ignores it)`]
    : [];
  if (sourceRanges.length === 0) {
    if (!annotation) return { what, state: "ok", lines: ["none set, so all clients are allowed"] };
    const wayOut = `kube-proxy ignores the annotation ${SOURCE_RANGES_ANNOTATION}, so it allows all clients. To restrict them, set spec.loadBalancerSourceRanges`;
    return { what, state: "open", lines: annotationLines, wayOut };
  }
  const ranges = formatList(sourceRanges);
  const lines = [`spec.loadBalancerSourceRanges: ${ranges}`, ...annotationLines];
  if (sourceRanges.every((range) => range.endsWith("/0"))) return { what, state: "ok", lines };
  const wayOut = `spec.loadBalancerSourceRanges allows only ${ranges}, so other clients time out. If yours is not in that list, add its network`;
  return { what, state: "open", lines, wayOut };
}

/**
 * @param slices The Service's EndpointSlices that have endpoints.
 * @param declared The ports that the Service's pods declare, if they were read.
 */
function portLink(
  service: ServiceDetails,
  { name, port, protocol, targetPort, nodePort }: PortMapping,
  slices: readonly SliceDetails[],
  declared: readonly ServicePort[] | undefined,
): Link {
  const what = `${PORT_LABEL}${port}/${protocol}`;
  const numbers = slices.map((slice) => slice.ports.find((slicePort) => slicePort.name === name)?.port);
  const found = [...new Set(numbers)].filter((number) => number !== undefined);
  const target = `targetPort ${JSON.stringify(targetPort)}`;
  const destination = found.length === 0 ? "no endpoint" : `endpoint port ${found.join(", ")}`;
  const mapping = `→ ${target} → ${destination}${nodePort === undefined ? "" : ` (NodePort ${nodePort})`}`;
  // The Endpoints link reports a Service without any endpoints.
  if (slices.length === 0) return { what, state: "open", lines: [mapping] };
  const declaredLines = declared === undefined ? [] : [`the pods declare ${formatPorts(declared)}`];
  if (numbers.includes(undefined)) {
    const scope = found.length === 0 ? "No pod has" : "Not every pod has";
    const wayOut =
      formatSelector(service.selector) === ""
        ? `An EndpointSlice of the Service has no port named "${name}". Give its port the same name as the Service's`
        : `${scope} a ${protocol} port named "${targetPort}", which is the targetPort of port ${port}. Set targetPort to a port number, or give the container's port that name`;
    return { what, state: found.length === 0 ? "broken" : "open", lines: [mapping, ...declaredLines], wayOut };
  }
  const isDeclared = declared?.some((other) => other.protocol === protocol && found.includes(other.port));
  if (declared === undefined || isDeclared) return { what, state: "ok", lines: [mapping] };
  // A container can listen on a port without declaring it, and many declare none at all.
  const lines = [mapping, ...declaredLines];
  if (declared.length === 0) return { what, state: "open", lines };
  const wayOut = `${target} may be wrong: the pods declare only ${formatPorts(declared)}. If connections to port ${port} are refused, change targetPort`;
  return { what, state: "open", lines, wayOut };
}

/** Merges the links of a Service's ports if many have the same outcome. `-o json` keeps one link for each port. */
export function groupPortLinks(links: readonly Link[]): readonly Link[] {
  const isPort = ({ what }: Link): boolean => what.startsWith(PORT_LABEL);
  const runs: Link[][] = [];
  for (const link of links) {
    const run = runs.at(-1);
    if (isPort(link) && run?.[0] !== undefined && isPort(run[0])) run.push(link);
    else runs.push([link]);
  }
  return runs.flatMap((run) => {
    if (run.length <= MAX_SIMILAR_PORTS) return run;
    return [...Map.groupBy(run, ({ state, wayOut }) => `${state} ${wayOut === undefined}`).values()].flatMap(
      mergePorts,
    );
  });
}

function mergePorts(links: readonly Link[]): readonly Link[] {
  const [first] = links;
  if (first === undefined || links.length <= MAX_SIMILAR_PORTS) return links;
  const [port, ...others] = links.map(({ what }) => what.slice(PORT_LABEL.length));
  const [mapping, ...details] = first.lines;
  const lines = [`${port} ${mapping}`, ...details, `likewise ${formatList(others)}`];
  return [{ ...first, what: `${links.length} ports`, lines }];
}

export function formatPorts(ports: readonly ServicePort[]): string {
  const texts = ports.map(({ name, port, protocol }) => `${port}/${protocol}${name === "" ? "" : ` (${name})`}`);
  return formatList([...new Set(texts)]) || "no ports";
}

function noPodLink({ meta, selector }: ServiceDetails): Link {
  const finding = `matches the selector ${formatSelector(selector)}`;
  const wayOut = `No pod ${finding}. Start one, or compare spec.selector with the pods' labels: kubectl -n ${meta.namespace} get pods --show-labels`;
  return { what: "Endpoints", state: "broken", lines: [`no pod ${finding}`], wayOut };
}

function endpointsLink(service: ServiceDetails, slices: readonly SliceDetails[]): Link {
  const what = "Endpoints";
  if (slices.length > 0 && slices.every(({ ports }) => ports.length === 0))
    return { what, state: "broken", lines: ["none is usable, because none has any of the Service's ports"] };
  const byFamily = mergeServiceSlices(slices);
  const families = familiesOf(service);
  const lines = families.map((family) => `IPv${family}: ${describeEndpoints(byFamily[family])}`);
  const endpoints = families.map((family) => byFamily[family]);
  // `hasAny` means that some endpoint accepts traffic: it is ready, or terminating but still serving.
  const lacksNodeName = ({ hasAny, serving }: FamilyEndpoints): boolean => hasAny && serving.size === 0;
  if (service.externalTrafficPolicy === "Local" && endpoints.some(lacksNodeName)) {
    const wayOut =
      "externalTrafficPolicy Local uses only endpoints that name a node. Set nodeName in the EndpointSlice, or use the policy Cluster";
    return { what, state: endpoints.some(({ serving }) => serving.size > 0) ? "open" : "broken", lines, wayOut };
  }
  const unready = families.filter((family) => byFamily[family].ready.size === 0 && !lacksNodeName(byFamily[family]));
  if (unready.length === 0) return { what, state: "ok", lines };
  const { namespace, name } = service.meta;
  const selector = formatSelector(service.selector);
  const state = endpoints.some(({ hasAny }) => hasAny) ? "open" : "broken";
  const problem = unready.length < families.length ? "One IP family has no ready pod" : "No pod is ready";
  const wayOut =
    selector === ""
      ? `The Service has no selector and lacks ready ${unready.map((family) => `IPv${family}`).join(" and ")} endpoints. Create an EndpointSlice for ${name}`
      : `${problem}. Check the pods: kubectl -n ${namespace} get pods -l ${selector}`;
  return { what, state, lines, wayOut };
}

function describeEndpoints({ hasAny, ready, serving }: FamilyEndpoints): string {
  const formatNodes = (nodes: ReadonlySet<string>): string => formatList([...nodes].sort());
  if (ready.size > 0) return `ready on ${formatNodes(ready)}`;
  if (serving.size > 0) return `only terminating pods, on ${formatNodes(serving)}`;
  return hasAny ? "ready, without a node name" : "no pod is ready";
}
