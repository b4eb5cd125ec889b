/** A node with the BGP engine and a router with BFD, in namespaces of their own. */
import { expect } from "@jest/globals";
import { Router, type RouterKind } from "../../lab/addons/routers.ts";
import { eventually } from "./bgp-harness.ts";
import type { BfdAgentMessage, BfdCommand } from "./fixtures/bfd-agent.ts";
import { addAddresses, NamespaceProcess, run } from "./namespaces.ts";

export class BfdProcess extends NamespaceProcess<BfdAgentMessage> {
  constructor(namespace: string) {
    super(namespace, "test/speaker/network/fixtures/bfd-agent.ts", [], true);
  }

  /** Every reported state of the first session. */
  get history() {
    return this.messages.flatMap(({ sessions }) => sessions?.[0] ?? []);
  }

  async command(command: BfdCommand = {}): Promise<BfdAgentMessage["done"]> {
    const from = this.messages.length;
    this.send(JSON.stringify(command));
    return (await this.waitFor(({ done }) => done !== undefined, from, 30_000)).done;
  }

  until(status: Record<string, unknown>): Promise<void> {
    return eventually(() => expect(this.history.at(-1)).toMatchObject(status), 20_000);
  }
}

let networks = 0;

/** The node is host 1 and the router is host 9 in 192.0.2.0/24, 2001:db8::/64 and fe80::/64. */
export class BfdNetwork {
  readonly node = `berth-nettest-bfdnode${++networks}-${process.pid}`;
  readonly routerNamespace = `berth-nettest-bfdrouter${networks}-${process.pid}`;
  readonly #cleanups: (() => Promise<void>)[] = [];

  constructor() {
    for (const ns of [this.node, this.routerNamespace]) {
      run(`ip netns add ${ns}`);
      run(`ip -n ${ns} link set lo up`);
    }
    this.createLink();
  }

  createLink(): void {
    run(`ip -n ${this.node} link add eth0 type veth peer name eth0 netns ${this.routerNamespace}`);
    for (const [ns, host] of [[this.node, 1] as const, [this.routerNamespace, 9] as const]) {
      addAddresses(ns, host);
      run(`ip -n ${ns} addr add fe80::${host}/64 dev eth0 nodad`);
      run(`ip -n ${ns} link set eth0 addrgenmode none`);
      run(`ip -n ${ns} link set eth0 up`);
    }
  }

  async startRouter(kind: RouterKind, config: string): Promise<Router> {
    const router = await Router.start({ kind, namespace: this.routerNamespace, config });
    this.#cleanups.push(() => router.stop());
    return router;
  }

  /** Resolves once the process reads commands. */
  async startEngine(): Promise<BfdProcess> {
    const engine = new BfdProcess(this.node);
    this.#cleanups.push(() => engine.end());
    await engine.command();
    return engine;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#cleanups.map((cleanup) => cleanup()));
  }
}
