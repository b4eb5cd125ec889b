/** A DHCP server for one client, which records what it has granted and refused. */
import type { Random } from "../../../lib/runtime/random.ts";
import type { ClientMessage, ServerMessage } from "../../../speaker/dhcp/packet.ts";

export class ModelServer {
  /** The first three bytes of its LAN's addresses. */
  subnet = "10.0.0";
  host = 1;
  isUp = true;
  /** Whether it acknowledges or refuses the renewal of a lease that it does not know, instead of ignoring it. */
  isAuthoritative = false;
  /** The share of messages that is lost, in each direction. */
  loss = 0;
  /** The client's address in its database. */
  leased: string | undefined;
  /** The only address that it gives the client, if any. */
  reserved: string | undefined;
  /** By address, when the longest grant ends. */
  readonly grantedUntilMs = new Map<string, number>();
  /** By server identifier and address, when the latest grant that reached a client ends. */
  readonly promises = new Map<string, number>();
  /** By address, the identifiers of the servers that have refused it since they last granted it. */
  readonly refusals = new Map<string, Set<string>>();
  readonly #random: Random;
  readonly #now: () => number;
  readonly #seconds: number;
  #nextHost = 100;
  #unanswered = 0;

  constructor(random: Random, now: () => number, seconds: number) {
    [this.#random, this.#now, this.#seconds] = [random, now, seconds];
  }

  get id(): string {
    return `${this.subnet}.${this.host}`;
  }

  nextAddress(): string {
    return `${this.subnet}.${100 + (this.#nextHost++ % 100)}`;
  }

  serve(message: ClientMessage): Partial<ServerMessage> | undefined {
    const isHeard = this.isUp && this.#random() >= this.loss;
    const decided = isHeard ? this.#decide(message) : undefined;
    const reply = this.#random() >= this.loss ? decided : undefined;
    const { type, server, address = "" } = message;
    // Some servers refuse by ignoring the REQUEST, and a client cannot tell that from three lost messages.
    this.#unanswered = type === "request" && server !== undefined && reply === undefined ? this.#unanswered + 1 : 0;
    if (reply?.type === "nak" || this.#unanswered >= 3)
      this.refusals.set(address, new Set([...(this.refusals.get(address) ?? []), server ?? this.id]));
    if (reply?.type === "ack") {
      this.refusals.get(address)?.delete(this.id);
      this.promises.set(`${this.id} ${address}`, this.#now() + this.#seconds * 1_000);
    }
    return reply && { ...reply, server: this.id, seconds: this.#seconds };
  }

  #decide({ type, address = "", server }: ClientMessage): Partial<ServerMessage> | undefined {
    // Like dnsmasq, it does not offer an address that replies to ping, as the one in use does.
    if (type === "discover") return { type: "offer", address: this.reserved ?? this.leased ?? this.nextAddress() };
    if (server === undefined ? this.leased === undefined && !this.isAuthoritative : server !== this.id)
      return undefined;
    const isOther = (this.reserved ?? this.leased ?? address) !== address;
    if (isOther || !address.startsWith(`${this.subnet}.`)) return { type: "nak" };
    this.leased = address;
    this.grantedUntilMs.set(address, this.#now() + this.#seconds * 1_000);
    return { type: "ack", address };
  }
}
