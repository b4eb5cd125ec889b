/**
 * The load generator. 16 clients create LoadBalancer Services as fast as the API server responds, and a watch records
 * when each gets its address. It prints the result as one line and exits.
 *
 *     node load.ts KUBECONFIG COUNT created|addressed
 */
import { ApiClient } from "../api-client.ts";

const CLIENTS = 16;
const PATH = "/api/v1/namespaces/default/services";

const [kubeconfig = "", count = "", until = ""] = process.argv.slice(2);
const size = Number(count);
const connection = new ApiClient(kubeconfig, CLIENTS + 1);
const createdMs = new Map<string, number>();
const addressedMs = new Map<string, number>();
const everyAddress = Promise.withResolvers<void>();

await connection.watch(PATH, (line) => {
  const now = performance.now();
  if (!line.includes('"ingress":[{"ip"')) return;
  const { object } = JSON.parse(line);
  if (!addressedMs.has(object.metadata.name)) addressedMs.set(object.metadata.name, now);
  if (addressedMs.size === size) everyAddress.resolve();
});

/** A large burst has more Services than there are node ports. */
function serviceObject(name: string): object {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name },
    spec: {
      type: "LoadBalancer",
      allocateLoadBalancerNodePorts: false,
      selector: { app: name },
      ports: [{ name: "http", port: 80, protocol: "TCP" }],
    },
  };
}

let next = 0;
async function client(): Promise<void> {
  while (next < size) {
    const name = `burst-${next++}`;
    await connection.write("POST", PATH, "application/json", serviceObject(name));
    createdMs.set(name, performance.now());
  }
}

const startedMs = performance.now();
await Promise.all(Array.from({ length: CLIENTS }, client));
if (until === "addressed") await everyAddress.promise;
const seconds = (performance.now() - startedMs) / 1_000;
// The watch event may arrive before the response.
const latenciesMs = [...addressedMs].map(([name, at]) => Math.max(0, at - (createdMs.get(name) ?? at)));
// Ten thousand latencies exceed the pipe's buffer, so exit only once they are flushed.
process.stdout.write(JSON.stringify({ seconds, latenciesMs }), () => process.exit(0));
