/**
 * After a node loses the API server, each watch of its kubelet and kube-proxy backs off for up to a minute, and once
 * more if it has to relist. Even if the Node is Ready, new pods do not start and new Services get no rules.
 */
import type { Berth } from "./berth.ts";
import { backend, service } from "./manifests.ts";

const NAME = "node-watches";
const TIMEOUT_S = 180;

/** Waits until every node has started a new pod and can connect to a new Service. */
export async function untilNodeWatchesResume(berth: Berth): Promise<void> {
  const { lab } = berth;
  const nodes = lab.nodes.map(({ name }) => name);
  await berth.apply(backend(NAME, nodes), service(NAME, { type: "ClusterIP" }));
  try {
    await berth.rollout(NAME, "default", TIMEOUT_S);
    const { clusterIP } = (await berth.service(NAME)).spec;
    const request = ["curl", "--silent", "--noproxy", "*", "--max-time", "1", `http://${clusterIP}/`];
    for (const node of nodes) {
      const connects = async () => (await lab.exec(node, request)).code === 0;
      await lab.waitUntil(`kube-proxy on ${node} to add a new Service`, connects, { timeoutMs: TIMEOUT_S * 1_000 });
    }
  } finally {
    await berth.kubectl("-n", "default", "delete", "deployment,service", NAME, "--cascade=foreground");
  }
}
