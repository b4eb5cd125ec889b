/**
 * Runs the BFD sessions that share a local address and port, with real sockets and timers. They also share one source
 * port, although RFC 5881 section 4 recommends one for each.
 */
import { systemClock } from "../../../../lib/runtime/clock.ts";
import { systemRandom } from "../../../../lib/runtime/random.ts";
import { openUdpSocket, type UdpSocket } from "../../../sockets/udp.ts";
import { type BfdReport, type BfdTarget, SINGLE_HOP_PORT } from "../../bfd/messages.ts";
import { decodePacket, encodePacket } from "../../bfd/packet.ts";
import { type BfdInput, type BfdSession, createBfdSession, stepBfdSession } from "../../bfd/session.ts";

/** RFC 5881 section 4. */
const SOURCE_PORTS = [49_152, 65_535] as const;
/** Nothing acknowledges a session's last packet, and its loss would make the router drop the routes. */
const LAST_PACKET_COPIES = 3;

interface RunningSession {
  readonly address: string;
  readonly machine: BfdSession;
  counts: Pick<BfdReport, "failures" | "sent" | "received">;
  timer?: NodeJS.Timeout;
}

const withoutZone = (address: string) => address.replace(/%.*/, "");

export class BfdEndpoint {
  readonly #localAddress: string;
  readonly #port: number;
  readonly #onChange: () => void;
  readonly #receiver: UdpSocket;
  readonly #sender: UdpSocket;
  /** By the router's address without its zone. */
  readonly #sessions = new Map<string, RunningSession>();
  #hasSendFailed = false;

  /**
   * Throws BerthError `os` if a socket cannot be opened.
   * @param onChange Called when a session has gone up or down.
   */
  constructor({ localAddress: address, port }: BfdTarget, onChange: () => void) {
    this.#localAddress = address;
    this.#port = port;
    this.#onChange = onChange;
    const isSingleHop = port === SINGLE_HOP_PORT;
    this.#receiver = openUdpSocket({ address, ports: [port, port], isSingleHop });
    try {
      this.#sender = openUdpSocket({ address, ports: SOURCE_PORTS, isSingleHop });
    } catch (thrown) {
      this.#receiver.close();
      throw thrown;
    }
    this.#receiver.on("message", (bytes, { address: source }) => this.#receive(bytes, withoutZone(source)));
  }

  /** Whether new sockets may help and cost nothing. One that is bound to a deleted interface never works again. */
  get isStale(): boolean {
    return this.#hasSendFailed && [...this.#sessions.values()].every(({ machine }) => machine.state === "down");
  }

  /** Starts, updates and stops sessions to match the list. */
  configure(targets: readonly BfdTarget[], isRestart: boolean): void {
    for (const [host, session] of this.#sessions) {
      if (targets.some(({ address }) => address === session.address)) continue;
      this.#sessions.delete(host);
      this.#step(session, { type: "stop", isRestart });
    }
    for (const { address, timers } of targets) {
      const session = this.#sessions.getOrInsertComputed(withoutZone(address), () => ({
        address,
        machine: createBfdSession(timers, systemClock.monotonicMs(), systemRandom),
        counts: { failures: 0, sent: 0, received: 0 },
      }));
      this.#step(session, { type: "timers", timers });
    }
  }

  close(isRestart: boolean): void {
    this.configure([], isRestart);
    this.#receiver.close();
    // node:dgram sends on the next tick.
    setImmediate(() => this.#sender.close());
  }

  /** Also resets the counts. */
  takeReports(): BfdReport[] {
    return [...this.#sessions.values()].map((session) => {
      const { address, machine, counts } = session;
      session.counts = { failures: 0, sent: 0, received: 0 };
      return { address, localAddress: this.#localAddress, isUp: machine.state === "up", ...counts };
    });
  }

  #receive(bytes: Uint8Array, source: string): void {
    const decoded = decodePacket(bytes);
    if (!decoded.ok) return;
    const packet = decoded.value;
    const session =
      [...this.#sessions.values()].find(({ machine }) => machine.discriminator === packet.yourDiscriminator) ??
      this.#sessions.get(source);
    if (session === undefined) return;
    session.counts.received++;
    this.#step(session, { type: "packet", packet });
  }

  #step(session: RunningSession, input: BfdInput): void {
    const { machine, counts } = session;
    const wasUp = machine.state === "up";
    const now = systemClock.monotonicMs();
    const { packet, hasFailed, wakeAt } = stepBfdSession(machine, input, now, systemRandom);
    const host = withoutZone(session.address);
    for (let copies = input.type === "stop" ? LAST_PACKET_COPIES : 1; packet !== undefined && copies > 0; copies--) {
      this.#sender.send(encodePacket(packet), this.#port, host, (error) => {
        this.#hasSendFailed = error !== null;
        if (error === null) session.counts.sent++;
      });
    }
    clearTimeout(session.timer);
    if (input.type === "stop") return;
    // The tick waits for pending reads, so that a pause of this thread is not mistaken for a silent router.
    const tick = () => this.#sessions.get(host) === session && this.#step(session, { type: "tick" });
    if (Number.isFinite(wakeAt)) session.timer = setTimeout(() => setImmediate(tick), Math.ceil(wakeAt - now));
    if (hasFailed) counts.failures++;
    if (wasUp !== (machine.state === "up")) this.#onChange();
  }
}
