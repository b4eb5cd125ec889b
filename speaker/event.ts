/** Builds a Kubernetes Event (events.k8s.io/v1) that the speaker reports. */
import type { Json } from "../lib/model/decode.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "../lib/model/text.ts";

export interface EventSubject {
  readonly namespace: string;
  readonly regarding: Json;
}

/** When and by which speaker an event was emitted. The serial makes its name unique. */
export interface EventStamp {
  readonly nowText: string;
  readonly instance: string;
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
