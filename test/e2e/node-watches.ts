/**
 * After a node loses the API server, each watch of its kubelet and kube-proxy backs off for up to a minute, and once
 * more if it has to relist. Even if the Node is Ready, new pods do not start and new Services get no rules.
 * After an API outage, so do the watches of kube-controller-manager.
 */
import type { Berth } from "./berth.ts";
import { backend, service } from "./manifests.ts";

const NAME = "node-watches";
const TIMEOUT_S = 180;

/** Waits until every node has started a new pod and can connect to a new Service. */
export async function untilNodeWatchesResume(berth: Berth): Promise<void> {
  const { lab } = berth;
  const nodes = lab.nodes.map(({ name }) => name);
  await berth.apply(service(NAME, { type: "ClusterIP" }));
  try {
    // The EndpointSlice controller can create a slice while its watch of slices is down, but cannot update it.
    const getSlices = ["-n", "default", "get", "endpointslices", "-o=name", `-l=kubernetes.io/service-name=${NAME}`];
    const hasSlice = async () => (await berth.kubectl(...getSlices)).trim() !== "";
    await lab.waitUntil("an empty EndpointSlice", hasSlice, { timeoutMs: TIMEOUT_S * 1_000 });
    await berth.apply(backend(NAME, nodes));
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
