/** Builds a Kubernetes Event (events.k8s.io/v1) that the speaker, Berth's agent on each node, reports. */
import type { Json } from "../lib/model/decode.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "../lib/model/text.ts";

/** The object that an event is about (`regarding` is an ObjectReference), and the namespace to create the event in. */
export interface EventSubject {
  readonly namespace: string;
  readonly regarding: Json;
}

/** When and by which speaker an event was emitted. */
export interface EventStamp {
  /** The current time in RFC 3339 format. */
  readonly nowText: string;
  /** The name of the speaker's pod, or of its node. */
  readonly instance: string;
  /** A suffix that makes the event's name unique. */
  readonly serial: string;
}

export interface EventToWrite {
  readonly namespace: string;
  readonly body: Json;
}

export interface EventContent {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  readonly action: string;
  readonly note: string;
}

export function buildEvent(
  name: string,
  { namespace, regarding }: EventSubject,
  content: EventContent,
  stamp: EventStamp,
): EventToWrite {
  return {
    namespace,
    body: {
      apiVersion: "events.k8s.io/v1",
      kind: "Event",
      metadata: { name, namespace },
      eventTime: microTime(Date.parse(stamp.nowText)),
      ...content,
      // A message that lists many nodes can exceed the API server's limit.
      note: truncateToBytes(content.note, NOTE_MAX_BYTES),
      reportingController: "berth.dev/speaker",
      reportingInstance: stamp.instance,
      regarding,
    },
  };
}
