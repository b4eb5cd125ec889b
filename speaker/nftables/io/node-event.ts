import { randomUUID } from "node:crypto";
import { buildEvent, type EventToWrite } from "../../../lib/model/event.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";

interface Reporter {
  readonly node: string;
  readonly podName: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Logs a warning, and returns it as an event about this Node. */
export function warnAboutNode({ node, podName, clock, log }: Reporter, reason: string, note: string): EventToWrite {
  log.warn({ reason }, note);
  // `kubectl describe node` shows the events that have the Node's name in place of its UID, as the kubelet's do.
  const subject = { namespace: "default", regarding: { apiVersion: "v1", kind: "Node", name: node, uid: node } };
  const stamp = { wallMs: clock.wallMs(), program: "speaker", instance: podName || node } as const;
  const content = { type: "Warning", reason, action: "Announce", note } as const;
  return buildEvent(`berth-nftables.${randomUUID()}`, subject, content, stamp);
}
