/** What happens to a node besides the loss of its cable. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Berth, berthNamespace } from "../../e2e/berth.ts";

export interface NodeFault {
  readonly beforePull?: () => Promise<void>;
  readonly afterPull?: () => Promise<void>;
  /** Also runs after an error. */
  readonly afterPlug?: () => Promise<void>;
}

/** A node that boots replies to ARP for a while before its kubelet runs. */
const BOOT_MS = 5_000;
/** The last two start once the API server responds, as in k3s. */
const KUBERNETES_PROGRAMS = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];

/** The node may be an agent or the only server. */
export function reboot({ lab }: Berth, node: string): NodeFault {
  const serverPrograms = [lab.options.datastore, ...KUBERNETES_PROGRAMS];
  const programs = lab.servers[0]?.name === node ? serverPrograms.map((name) => `${name}-${node}`) : [];
  const afterPull = async () => {
    await Promise.all([lab.wipeNode(node), ...programs.map((name) => lab.stopProgram(name, "SIGKILL"))]);
  };
  const afterPlug = async () => {
    await sleep(BOOT_MS);
    for (const name of programs.slice(0, 2)) lab.startProgram(name);
    await lab.waitFor("the API server to be ready", () => lab.get("/version"), { timeoutMs: 60_000 });
    for (const name of programs.slice(2)) lab.startProgram(name);
    await lab.restartNodePrograms(node);
  };
  return { afterPull, afterPlug };
}

/** The node's speaker releases its Lease first. Without the kubelet, it is not started again and the pods stay ready. */
export function shutDownSpeaker(berth: Berth, node: string): NodeFault {
  const { lab } = berth;
  const beforePull = async () => {
    const pod = await berth.speakerOn(node);
    await lab.stopProgram(`kubelet-${node}`);
    await lab.kill({ node, namespace: berthNamespace, pod }, "SIGTERM");
    const isReleased = async () => (await berth.speakerLease(node))?.instance === "";
    await lab.waitUntil(`the Lease of ${node} to be released`, isReleased, { everyMs: 20 });
  };
  return { beforePull, afterPlug: async () => lab.startProgram(`kubelet-${node}`) };
}
