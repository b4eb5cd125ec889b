/**
 * Start-up checks, which show whether a new speaker process could take over from the one that is running on its node,
 * as it must in a rolling update. The only object that they write is the speaker's Lease, so they miss admission
 * webhooks that reject other writes.
 */
import type { KubeApi } from "../../lib/kube/api.ts";
import { isForbidden } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import type { SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { checkCrds, VIRTUAL_IP_CRD } from "../../lib/preflight/crds.ts";
import { checkPermissions, type Permission } from "../../lib/preflight/permissions.ts";
import { BerthError } from "../../lib/runtime/errors.ts";

export interface PreflightOptions {
  readonly api: KubeApi;
  readonly namespace: string;
  readonly node: string;
  /** Throws when this process may not open packet sockets. */
  readonly tryPacketSocket: () => void;
}

/** Only the permissions needed to announce addresses. A speaker that cannot emit events, for example, still starts. */
function requiredPermissions(namespace: string): readonly Permission[] {
  return [
    { group: "berth.dev", resource: "virtualips", verbs: ["get", "list", "watch"] },
    { group: "berth.dev", resource: "virtualips/status", verbs: ["patch"] },
    { group: "discovery.k8s.io", resource: "endpointslices", verbs: ["list", "watch"] },
    { group: "", resource: "nodes", verbs: ["get", "list", "watch"] },
    { group: "coordination.k8s.io", resource: "leases", verbs: ["get", "list", "watch", "create", "patch"], namespace },
  ];
}

/**
 * Returns the problems that would keep this speaker from working, each with its remedy. It runs before the speaker
 * writes its Lease.
 */
export async function speakerPreflight(options: PreflightOptions): Promise<readonly string[]> {
  const { api, namespace } = options;
  const problems = await Promise.all([
    checkPermissions(api, requiredPermissions(namespace)),
    checkCrds(api, [VIRTUAL_IP_CRD]),
    checkNode(options),
    checkPacketSocket(options),
  ]);
  return problems.flat();
}

/**
 * Why this process could not take over now; undefined if it could. The process must be ready, and must have registered
 * in the node's Lease as `nextInstance`. That marks it as the replacement for the current process, `lease.instance`.
 * The registration proves that its writes pass admission control, and that the old speaker will pass the Lease to it.
 *
 * The check keeps a faulty process from replacing a working one, so a process that already holds the Lease always
 * passes. The readiness probe then reports faults such as one failed interface. Unlike a failed start-up, it does not
 * restart the container.
 * @param instance the ID of this speaker process
 * @param notReady why the speaker is not ready; undefined if it is
 */
export function takeOverProblem(
  instance: string,
  lease: Pick<SpeakerLease, "instance" | "nextInstance"> | undefined,
  notReady: string | undefined,
): string | undefined {
  if (lease?.instance === instance) return undefined;
  if (notReady !== undefined || lease?.nextInstance === instance) return notReady;
  return "the speaker could not register in its node's Lease: see its log, and check admission policies on Leases";
}

async function checkNode({ api, node }: PreflightOptions): Promise<readonly string[]> {
  try {
    await api.get(apiPath("v1", "nodes", { name: node }));
    return [];
  } catch (thrown) {
    // checkPermissions already reports the missing permission.
    if (isForbidden(thrown)) return [];
    if (BerthError.from(thrown).code !== "not-found") throw thrown;
    return [`Node "${node}" not found: set NODE_NAME (--node-name) from the pod's spec.nodeName`];
  }
}

function checkPacketSocket({ tryPacketSocket }: PreflightOptions): readonly string[] {
  try {
    tryPacketSocket();
    return [];
  } catch (thrown) {
    const remedy = "the container's securityContext needs the NET_RAW capability and runAsUser: 0";
    return [`cannot open a packet socket (${BerthError.from(thrown).message}): ${remedy}`];
  }
}
