/** What happens to a node besides the loss of its cable. */
import { type Berth, berthNamespace } from "../../e2e/berth.ts";
import { boot, powerOff } from "../../lab/cluster/k3s.ts";
import { signalProgram } from "../../lab/host/programs.ts";

export interface NodeFault {
  readonly beforePull?: () => Promise<void>;
  readonly afterPull?: () => Promise<void>;
  /** Also runs after an error. */
  readonly afterPlug?: () => Promise<void>;
}

/** The node loses power, and boots. It may be an agent or a server. */
export function reboot({ lab }: Berth, node: string): NodeFault {
  return { afterPull: () => powerOff(lab, node), afterPlug: () => boot(lab, node) };
}

/**
 * The node's speaker releases its Lease first. The kubelet is frozen, so that it does not restart the speaker. If it
 * exited instead, that alone would start steering.
 */
export function shutDownSpeaker(berth: Berth, node: string): NodeFault {
  const { lab } = berth;
  const beforePull = async () => {
    const pod = await berth.speakerOn(node);
    signalProgram(`kubelet-${node}`, "SIGSTOP");
    await lab.kill({ node, namespace: berthNamespace, pod }, "SIGTERM");
    const isReleased = async () => (await berth.speakerLease(node))?.instance === "";
    await lab.waitUntil(`the Lease of ${node} to be released`, isReleased, { everyMs: 20 });
  };
  return { beforePull, afterPlug: async () => signalProgram(`kubelet-${node}`, "SIGCONT") };
}
