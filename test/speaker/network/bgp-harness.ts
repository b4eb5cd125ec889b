/** The shared setup of the BGP network tests. */
import type { SessionConfig } from "../../../speaker/bgp/engine.ts";
import type { BgpAgentMessage, BgpCommand } from "./bgp-agent.ts";
import { NamespaceProcess, sleep } from "./namespaces.ts";

type Sessions = NonNullable<BgpAgentMessage["sessions"]>;

/** The engine in a namespace, as the user `nobody` with only NET_RAW. */
export class EngineProcess extends NamespaceProcess<BgpAgentMessage> {
  constructor(namespace: string) {
    super(namespace, "test/speaker/network/bgp-agent.ts", [], true);
  }

  /** The latest report. */
  get sessions(): Sessions {
    return this.messages.findLast(({ sessions }) => sessions !== undefined)?.sessions ?? [];
  }

  configure(configs: readonly SessionConfig[], routes: readonly string[]): void {
    this.#command({ configure: configs.map((config) => ({ config, routes })) });
  }

  async stop(mode: "withdraw" | "restart"): Promise<void> {
    this.#command({ stop: mode });
    await this.waitFor(({ stopped }) => stopped === true);
    await this.end();
  }

  async metrics(): Promise<string> {
    const from = this.messages.length;
    this.#command({ metrics: true });
    return (await this.waitFor(({ metrics }) => metrics !== undefined, from, 60_000)).metrics ?? "";
  }

  #command(command: BgpCommand): void {
    this.send(JSON.stringify(command));
  }
}

/** Repeats the assertions until they hold. The timeout is below the restart time and BIRD's error wait time. */
export async function eventually(assertions: () => unknown, timeoutMs = 8_000): Promise<void> {
  for (const until = Date.now() + timeoutMs; Date.now() < until; await sleep(50)) {
    try {
      await assertions();
      return;
    } catch {
      // The attempt after the loop reports the failure.
    }
  }
  await assertions();
}
