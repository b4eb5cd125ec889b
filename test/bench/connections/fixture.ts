/**
 * Dual-stack Services with both traffic policies, and 200 open connections to them across planned moves. Half of them
 * are IPv6. Another client opens 20 new ones per second to each address, and one counts as lost if it gets no SYN-ACK
 * within a second.
 */
import { type Berth, target } from "../../e2e/berth.ts";
import { backend, manualPool, namespace, service } from "../../e2e/manifests.ts";
import { type ConnectionOutcomes, HeldConnections } from "../../lab/network/held-connections.ts";
import { failuresOf } from "../../lab/network/spawned.ts";

export const ns = "connections";
export const CONNECTIONS = 200;
export const DISCARD_PORT = 9001;
/** How long the old pod of the Service "ingress" keeps serving in a rollout. */
const LINGER_S = 20;
const SERVICES = { cluster: "Cluster", local: "Local", ingress: "Local" } as const;
type ServiceName = keyof typeof SERVICES;

export interface Outcome {
  readonly open: ConnectionOutcomes;
  /** New connections that never opened, by error. */
  readonly lost: Readonly<Record<string, number>>;
}

export class ConnectionsFixture {
  readonly berth: Berth;
  readonly #addresses = new Map<string, readonly string[]>();

  constructor(berth: Berth) {
    this.berth = berth;
  }

  async build(): Promise<void> {
    const { berth } = this;
    const ports = [
      { name: "http", port: 80, targetPort: 8080 },
      ...[9000, DISCARD_PORT].map((port) => ({ name: `tcp-${port}`, port })),
    ];
    const common = { namespace: ns, annotations: { "berth.dev/pool": ns }, spec: { ports } };
    await berth.apply(
      namespace(ns),
      manualPool(ns, ["10.99.0.224/29", "fd99::220/125"]),
      backend("web", ["n1", "n2", "n3"], ns),
      this.ingressOn("n1"),
      ...Object.entries(SERVICES).map(([name, policy]) =>
        service(name, { ...common, families: "RequireDualStack", policy, app: name === "ingress" ? name : "web" }),
      ),
    );
    await Promise.all([berth.rollout("web", ns), berth.rollout("ingress", ns)]);
    for (const name of Object.keys(SERVICES)) this.#addresses.set(name, await berth.addresses(name, 2, ns));
    for (const address of this.addressesOf("cluster", "local", "ingress")) {
      await berth.holder(address);
      await berth.waitUntilReachable("c1", target(address, 9000), { mode: "tcp" });
    }
  }

  async clear(): Promise<void> {
    await this.berth.deleteNamespace(ns);
    await this.berth.kubectl("delete", "ippool", ns);
  }

  ingressOn(node: string): object {
    const deployment = backend("ingress", [node], ns, { lingerS: LINGER_S }) as { readonly spec: object };
    return { ...deployment, spec: { ...deployment.spec, strategy: { type: "RollingUpdate" } } };
  }

  addressesOf(...names: readonly ServiceName[]): readonly string[] {
    return names.flatMap((name) => this.#addresses.get(name) ?? []);
  }

  /** The addresses that every node can announce. */
  get movable(): readonly string[] {
    return this.addressesOf("cluster", "local");
  }

  /** Runs `kubectl berth`. Returns the output, preceded by the exit code unless that is 0. */
  async cli(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.berth.cli("cp", ["-n", ns, ...args]);
    return `${code === 0 ? "" : code}${stdout}${stderr}`;
  }

  async moveTo(node: string): Promise<void> {
    const outputs = await Promise.all(
      ["cluster", "local"].map((name) => this.cli("move", `svc/${name}`, "--to", node)),
    );
    if (outputs.some((output) => !output.trimEnd().endsWith(node))) throw new Error(outputs.join(""));
  }

  /** Runs `action` while one client keeps its connections busy and another opens new ones. */
  async during(action: () => Promise<unknown>, addresses = this.movable): Promise<Outcome> {
    const { lab } = this.berth;
    const targets = addresses.map((address) => target(address, 9000));
    const held = await HeldConnections.open(lab, "c1", targets, CONNECTIONS);
    const clients = targets.map((one) => lab.connect("c2", one, { mode: "tcp", everyMs: 50 }));
    const finish = () => Promise.all([held.finish(), ...clients.map((client) => client.finish())]);
    try {
      await Promise.all(clients.map((client) => client.untilOk(5)));
      await action();
      await Promise.all(clients.map((client) => client.untilOk(20)));
    } catch (thrown) {
      await finish();
      throw thrown;
    }
    const [open, ...summaries] = await finish();
    const lost: Record<string, number> = {};
    for (const [error, count] of summaries.flatMap((summary) => Object.entries(failuresOf(summary).lost)))
      lost[error] = (lost[error] ?? 0) + count;
    return { open, lost };
  }
}
