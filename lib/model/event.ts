/** Builds Kubernetes Events (events.k8s.io/v1). */
import type { Json } from "./decode.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "./text.ts";

/** The object that an event is about (`regarding` is an ObjectReference), and the namespace to create the event in. */
export interface EventSubject {
  readonly namespace: string;
  readonly regarding: Json;
}

export interface EventContent {
  readonly type: "Normal" | "Warning";
  readonly reason: string;
  /** What Berth was doing. The events API requires it. */
  readonly action: string;
  readonly note: string;
}

/** When and by which process an event was emitted. */
export interface EventStamp {
  readonly wallMs: number;
  readonly program: "controller" | "speaker";
  /** The name of the pod, or of its node. It must not be empty. */
  readonly instance: string;
}

export interface EventToWrite {
  readonly namespace: string;
  readonly body: Json;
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
      eventTime: microTime(stamp.wallMs),
      ...content,
      // A message that lists many nodes can exceed the API server's limit.
      note: truncateToBytes(content.note, NOTE_MAX_BYTES),
      reportingController: `berth.dev/${stamp.program}`,
      reportingInstance: stamp.instance,
      regarding,
    },
  };
}
