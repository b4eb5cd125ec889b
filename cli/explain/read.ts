/** Reads what `kubectl berth explain` needs, or as much of it as the user may read. */

import { formatIp, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound, isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { parseVirtualIP, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { withEndpointsOnDeadNodes } from "../cluster/dead-nodes.ts";
import { listItems, readBackends, unlessForbidden } from "../cluster/read.ts";
import { resolveSubject } from "../cluster/read-subject.ts";
import { parseServiceDetails, type ServiceDetails } from "../cluster/service-details.ts";
import { namespaceOfSubject, parseSubject } from "../cluster/subject.ts";
import type { Session } from "../connect/session.ts";
import { explainAddress } from "./address.ts";
import type { Explanation } from "./explanation.ts";
import { explainFromNamespace, type NamespaceView } from "./namespace-view.ts";
import { explainService } from "./service.ts";

export async function explainSubject(session: Session, text: string): Promise<Explanation> {
  try {
    const { snapshot: cluster, subject } = await resolveSubject(session, text);
    const snapshot = await withEndpointsOnDeadNodes(session.api, cluster);
    return "ip" in subject ? explainAddress(snapshot, subject.ip) : explainService(snapshot, subject.service);
  } catch (thrown) {
    if (!isForbidden(thrown) && !isForbidden(BerthError.from(thrown).cause)) throw thrown;
    const service = await findServiceInNamespace(session, text);
    if (service === undefined) throw thrown;
    return explainFromNamespace(await readNamespaceView(session.api, service));
  }
}

/** Returns undefined for an address that no Service in the namespace has. */
async function findServiceInNamespace(session: Session, text: string): Promise<ServiceDetails | undefined> {
  const namespace = namespaceOfSubject(text) ?? session.namespace;
  const list = await listItems(session.api, apiPath("v1", "services", { namespace }));
  const services = list.flatMap((raw) => parseServiceDetails(raw) ?? []);
  const subject = parseSubject(text, namespace, services);
  if (!subject.ok) throw new BerthError("not-found", subject.reason);
  if ("service" in subject.value) return subject.value.service;
  const address = formatIp(subject.value.ip);
  return services.find(
    ({ ingress, externalIPs }) => ingress.some(({ ip }) => ip === address) || externalIPs.includes(address),
  );
}

async function readNamespaceView(api: KubeApi, service: ServiceDetails): Promise<NamespaceView> {
  const { namespace, uid } = service.meta;
  const [backends, events, vips] = await Promise.all([
    unlessForbidden(readBackends(api, [service])),
    unlessForbidden(
      listItems(api, apiPath("v1", "events", { namespace }), { fieldSelector: `involvedObject.uid=${uid}` }),
    ),
    Promise.all(service.ingress.map(({ ip }) => readVirtualIP(api, ip))),
  ]);
  return { service, backends, events, vips: vips.filter((vip) => vip !== undefined), wallMs: systemClock.wallMs() };
}

async function readVirtualIP(api: KubeApi, address: string): Promise<VirtualIP | undefined> {
  const ip = parseIp(address);
  if (!ip.ok) return undefined;
  const path = apiPath(API_VERSION, "virtualips", { name: virtualIpName(ip.value) });
  return parseVirtualIP((await unlessForbidden(ignoreNotFound(api.get(path)))) ?? null);
}
