/** A frame that reaches a simulated worker. */
export type Frame = ClaimFrame | RequestFrame;

export interface ClaimFrame {
  readonly type: "announcement" | "reply";
  /** The interface that received it. */
  readonly iface: string;
  readonly address: string;
  readonly mac: string;
  /** Whether it replies to the failure detector rather than to a probe before a claim. */
  readonly isDetectorReply?: boolean;
}

interface RequestFrame extends Requester {
  readonly type: "request";
  readonly iface: string;
  readonly address: string;
  readonly reply: () => void;
}

/**
 * The MAC of the requesting node: `alarmBy` for a broadcast from its failure detector, `probeBy` for a probe before it
 * announces. Otherwise "".
 */
export interface Requester {
  readonly alarmBy: string;
  readonly probeBy: string;
}

/** The number of frames that fit in the kernel's default socket buffer. The kernel drops and counts any more. */
const QUEUE_MAX = 256;

/** The buffer of a socket whose reader is not running. */
export class FrameQueue {
  frames: Frame[] = [];
  #dropped = 0;

  push(frame: Frame): void {
    if (this.frames.length < QUEUE_MAX) this.frames.push(frame);
    else this.#dropped += 1;
  }

  /** Empties the buffer. Returns its frames and the number dropped since it was last emptied. */
  take(): { readonly frames: readonly Frame[]; readonly dropped: number } {
    const taken = { frames: this.frames, dropped: this.#dropped };
    this.frames = [];
    this.#dropped = 0;
    return taken;
  }
}

export const NO_REQUESTER: Requester = { alarmBy: "", probeBy: "" };

/** For a mutation: replies to requests that were queued while the worker was stopped. */
export function replyToAll(frames: readonly Frame[], isHeld: (address: string) => boolean): void {
  for (const frame of frames) if (frame.type === "request" && isHeld(frame.address)) frame.reply();
}
