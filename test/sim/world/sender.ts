/**
 * Sends a simulated worker's announcements and probes, using the real announcer and prober over the simulated network.
 */
import { type AnnouncerInput, createAnnouncer, stepAnnouncer } from "../../../speaker/layer2/outgoing/announcer.ts";
import { createProber, type ProberInput, stepProber } from "../../../speaker/layer2/outgoing/prober.ts";
import type { FromWorker, ToWorker } from "../../../speaker/layer2/worker/messages.ts";
import type { Mutation } from "../mutation/mutation.ts";
import type { SimNetwork } from "./network.ts";
import type { Time } from "./timeline.ts";

export interface SenderOptions {
  readonly node: string;
  readonly timeline: Time;
  /** By interface. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
  readonly mutation: Mutation;
  readonly post: (message: FromWorker) => void;
  /** Whether frames may currently be sent for the address. */
  readonly isAnnouncing: (address: string) => boolean;
  readonly onViolation: (message: string) => void;
  readonly onReply: (iface: string, address: string, mac: string, isDetectorReply: boolean) => void;
}

export class SimSender {
  #announcer = createAnnouncer();
  #prober = createProber();
  #announcerAt = Number.POSITIVE_INFINITY;
  #proberAt = Number.POSITIVE_INFINITY;
  readonly #options: SenderOptions;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  get wakeAt(): number {
    return Math.min(this.#announcerAt, this.#proberAt);
  }

  tick(): void {
    const { now } = this.#options.timeline;
    if (now >= this.#announcerAt) this.announce({ type: "tick" });
    if (now >= this.#proberAt) this.probe({ type: "tick" });
  }

  plan({ address, interface: iface, once = false }: Extract<ToWorker, { type: "announce" }>): void {
    const family = address.includes(":") ? 6 : 4;
    this.announce({ type: "plan", entries: [{ address, family, interface: iface, once }] });
  }

  announce(input: AnnouncerInput): void {
    const { timeline, networks, node, mutation, isAnnouncing, onViolation } = this.#options;
    if ((input.type === "clear" || input.type === "keep") && mutation.keepsRounds === true) return;
    const { state, effects, wakeAt } = stepAnnouncer(this.#announcer, input, timeline.now);
    this.#announcer = state;
    this.#announcerAt = wakeAt ?? Number.POSITIVE_INFINITY;
    for (const { address, interface: iface, form } of effects) {
      const network = networks.get(iface);
      if (network === undefined || network.unplugged.has(node)) continue;
      // As in the real sender, withdrawn addresses must already have been removed from the announcer.
      if (!isAnnouncing(address))
        onViolation(`stray frame: ${node} sends an announcement for ${address} while not announcing it`);
      network.announce(node, address, form);
    }
  }

  probe(input: ProberInput): void {
    const { timeline, networks, node, post, onReply } = this.#options;
    // No probe is pending, so replies can be ignored.
    if (input.type === "replies" && this.#prober.probes.size === 0) return;
    const { state, effects, wakeAt } = stepProber(this.#prober, input, timeline.now);
    this.#prober = state;
    this.#proberAt = wakeAt ?? Number.POSITIVE_INFINITY;
    for (const effect of effects) {
      if (effect.type === "probed") {
        post(effect);
        continue;
      }
      const { interface: iface, address, to } = effect;
      const network = networks.get(iface);
      if (network === undefined || network.unplugged.has(node)) this.probe({ type: "failed", interface: iface });
      else network.probe(node, address, (mac) => onReply(iface, address, mac, false), to);
    }
  }
}
