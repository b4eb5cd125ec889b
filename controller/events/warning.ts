/** The Warning events for Services, pools, BGPPeers and pods. Success produces no event. */

import { buildEvent, type EventToWrite } from "../../lib/model/event.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import type { Service } from "../../lib/model/service.ts";
import type { Notice } from "../ipam/assignment/effects.ts";

export interface Warning {
  readonly kind: "Service" | "IPPool" | "BGPPeer" | "Pod";
  readonly apiVersion: string;
  readonly meta: ObjectMeta;
  readonly reason: string;
  /** What Berth was doing. The events API requires it. */
  readonly action: "AssignAddress" | "ReadPool" | "Announce" | "MarkPod";
  readonly message: string;
}

export function serviceWarning({ meta }: Service, { reason, message }: Notice): Warning {
  return { kind: "Service", apiVersion: "v1", meta, reason, action: "AssignAddress", message };
}

/** `instance` identifies this controller process. */
export function warningEvent(name: string, warning: Warning, wallMs: number, instance: string): EventToWrite {
  const { kind, apiVersion, meta, reason, action, message } = warning;
  const { namespace, uid, resourceVersion } = meta;
  const regarding = { kind, apiVersion, name: meta.name, namespace, uid, resourceVersion };
  // Cluster-scoped objects have their events in the namespace `default`, as in Kubernetes itself.
  const subject = { namespace: namespace === "" ? "default" : namespace, regarding };
  const content = { type: "Warning", reason, action, note: message } as const;
  return buildEvent(name, subject, content, { wallMs, program: "controller", instance });
}
