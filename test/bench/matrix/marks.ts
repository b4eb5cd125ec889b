/** Records when the controller marks pods as not ready (markPodsNotReady), and checks that it was right to. */
import { setTimeout as sleep } from "node:timers/promises";
import { isPodReady, type PodObject } from "../../e2e/api-objects.ts";
import type { Lab } from "../../lab/lab.ts";
import { Spawned } from "../../lab/network/spawned.ts";

/** Without a resourceVersion, the API server may not start the watch until a pod changes. */
const WATCH_PATH = "/api/v1/pods?watch=true&resourceVersion=0";
const MARK_REASON = "BerthNodeUnreachable";
/** The controller learns of a node's return from its speaker's next Lease renewal. */
const RETURN_GRACE_MS = 3_000;

export interface PodChange {
  /** Since the Unix epoch. */
  readonly timeMs: number;
  readonly pod: string;
  readonly node: string;
  /** The namespace and the label by which the lab's Services select pods. */
  readonly app: string;
  readonly state: "ready" | "marked" | "other";
}

function parseChange(line: string): PodChange[] {
  const { type, object } = JSON.parse(line) as { type: string; object: PodObject };
  if (type === "ERROR") return [];
  const { metadata, spec, status } = object;
  const isMarked = status.conditions?.some((one) => one.reason === MARK_REASON && one.status === "False");
  const unready = isMarked && type !== "DELETED" ? "marked" : "other";
  const app = `${metadata.namespace}/${metadata.labels?.["app"] ?? metadata.name}`;
  const state = isPodReady(object) && type !== "DELETED" ? "ready" : unready;
  return [{ timeMs: Date.now(), pod: metadata.name, node: spec.nodeName, app, state }];
}

/** Watches all pods, also across a restart of the API server. The changes begin with the state of each pod. */
export class PodWatch {
  readonly changes: PodChange[] = [];
  readonly #ended: Promise<void>;
  #kubectl: Spawned | undefined;
  #isStopped = false;

  private constructor(lab: Lab) {
    this.#ended = this.#watch(lab);
  }

  /** Resolves once the watch is running. */
  static async start(lab: Lab): Promise<PodWatch> {
    const watch = new PodWatch(lab);
    try {
      await lab.waitFor("the watch of all pods to start", () => watch.changes[0], { everyMs: 20 });
    } catch (error) {
      await watch.stop();
      throw error;
    }
    return watch;
  }

  async #watch(lab: Lab): Promise<void> {
    while (!this.#isStopped) {
      let rest = "";
      this.#kubectl = new Spawned([lab.kubectlPath, "get", "--raw", WATCH_PATH], (chunk) => {
        const lines = `${rest}${chunk}`.split("\n");
        rest = lines.pop() ?? "";
        this.changes.push(...lines.flatMap(parseChange));
      });
      await this.#kubectl.wait();
      if (!this.#isStopped) await sleep(500);
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#kubectl?.stop();
    await this.#ended;
  }
}

interface MarkReview {
  readonly marks: number;
  readonly wrongMarks: readonly string[];
}

/**
 * Only pods on a disconnected node may be marked, and only if their Service keeps a ready pod.
 * @param dead The node that was disconnected, if any, and when it was reconnected, since the Unix epoch.
 */
export function reviewMarks(
  changes: readonly PodChange[],
  dead?: { readonly node: string; readonly reconnectedAt: number },
): MarkReview {
  const pods = new Map<string, PodChange>();
  const wrongMarks: string[] = [];
  let marks = 0;
  for (const change of changes) {
    const { timeMs, pod, node, app, state } = change;
    const before = pods.get(pod)?.state;
    pods.set(pod, change);
    if (state !== "marked" || before === "marked") continue;
    marks += 1;
    const wrong = (why: string) => wrongMarks.push(`${pod} on ${node} was marked ${why}`);
    if (node !== dead?.node) wrong("although its node was alive");
    else if (timeMs > dead.reconnectedAt + RETURN_GRACE_MS)
      wrong(`${timeMs - dead.reconnectedAt} ms after its node returned`);
    if (![...pods.values()].some((other) => other.app === app && other.state === "ready"))
      wrong("although it was the last ready pod of its Service");
  }
  return { marks, wrongMarks };
}
