/** Runs one session's state machine with a real connection and timer, and reports its state in the log and in metrics. */
import type { Clock } from "../../../lib/runtime/clock.ts";
import { assertNever, BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { systemScheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import type { Routes, SessionConfig, SessionStatus } from "../engine.ts";
import type { StopCause } from "../protocol/cease.ts";
import {
  noSourceAddress,
  SOURCE_ADDRESS_REMOVED,
  socketSetupFailure,
  withSourceAddress,
} from "../protocol/failures.ts";
import { encodeMessage, type Message } from "../protocol/messages.ts";
import { type SessionState, sessionStatus, stepSession } from "../protocol/session.ts";
import type { SessionEffect, SessionInput } from "../protocol/session-events.ts";
import { SessionAddresses, type SessionAddressOptions } from "./interface-addresses.ts";
import { announcedRoutes, messages, removeSessionMetrics, sessionDowns, sessionUp } from "./metrics.ts";
import { hasConnection } from "./socket-table.ts";
import { TcpConnection } from "./tcp-connection.ts";

/**
 * BFD normally starts once BGP is established. FRR recreates its BFD session at that moment, and both sides would take
 * that for a failure if BFD were already up. A router in strict mode waits for BFD, so this connection also starts it.
 */
const CONNECTION_THAT_STARTS_BFD = 3;

export interface RunnerOptions extends SessionAddressOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** Called when `status` or `bfdSource` has changed. */
  readonly onChange: () => void;
}

export class SessionRunner {
  readonly #state: SessionState;
  readonly #options: RunnerOptions;
  readonly #labels: { readonly peer: string; readonly address: string };
  // The tick waits for pending reads, so that a pause of this process is not mistaken for a silent router.
  readonly #timer = new WakeTimer(systemScheduler, () => setImmediate(() => this.#step({ type: "tick" })));
  #status: SessionStatus;
  readonly #addresses: SessionAddresses;
  #preferredSource = "";
  #connection: TcpConnection | undefined;
  #connectionCount = 0;
  #localAddress = "";
  #bfdSource = "";
  #closed: Promise<void> = Promise.resolve();
  #isStopped = false;

  /** The session starts with the first call of `setRoutes`. */
  constructor(state: SessionState, options: RunnerOptions) {
    this.#state = state;
    this.#options = options;
    this.#labels = { peer: state.config.peer, address: state.config.address };
    this.#addresses = new SessionAddresses(options, (error) =>
      options.log.warn({ ...this.#labels, error }, "Failed to read the node's addresses for BGP"),
    );
    this.#status = sessionStatus(state);
    this.#setGauges();
  }

  get config(): SessionConfig {
    return this.#state.config;
  }

  /** Takes new timers for the next connection. Nothing else may differ. */
  set config(config: SessionConfig) {
    this.#state.config = config;
  }

  get status(): SessionStatus {
    return this.#status;
  }

  /** The source address for BFD, with a zone if it is link-local; "" until BFD should start. */
  get bfdSource(): string {
    return this.#bfdSource;
  }

  setRoutes(routes: Routes): void {
    this.#step({ type: "routes", routes });
  }

  onBfdDown(): void {
    this.#step({ type: "bfd-down" });
  }

  /** Resolves when the connection is closed. */
  stop(cause: StopCause): Promise<void> {
    this.#isStopped = true;
    this.#step({ type: "stop", cause });
    this.#options.log.info({ ...this.#labels, cause }, "Closing the BGP session");
    removeSessionMetrics(this.config);
    return this.#closed;
  }

  #step(input: SessionInput): void {
    const now = this.#options.clock.monotonicMs();
    const { effects, wakeAt } = stepSession(this.#state, input, now);
    this.#timer.set(wakeAt, now);
    for (const effect of effects) this.#run(effect);
    if (this.#isStopped) return;
    this.#updateStatus();
    this.#updateBfdSource();
  }

  #run(effect: SessionEffect): void {
    switch (effect.type) {
      case "check":
        void this.#check();
        break;
      case "connect":
        this.#connect(this.config.password, () => {
          this.#connectionCount++;
          this.#updateLocalAddresses();
        });
        break;
      case "probe":
        this.#connect(undefined, () => this.#step({ type: "probe-opened" }));
        break;
      case "read-addresses":
        this.#updateLocalAddresses();
        break;
      case "send":
        this.#connection?.write(this.#encode(effect.messages));
        break;
      case "close":
        this.#closed =
          this.#connection?.close(effect.notification && this.#encode([effect.notification])) ?? this.#closed;
        this.#connection = undefined;
        break;
      case "received":
        for (const [type, count] of effect.counts)
          messages.inc({ ...this.#labels, direction: "received", type }, count);
        break;
      default:
        assertNever(effect);
    }
  }

  async #check(): Promise<void> {
    const source = this.#addresses.selectSource(this.config)?.expected ?? "";
    const isTaken = await hasConnection(source, this.config).catch((error) => {
      this.#options.log.debug({ ...this.#labels, error }, "Failed to read the node's TCP connections");
      return false;
    });
    this.#step({ type: "checked", isTaken });
  }

  #connect(password: string | undefined, onConnect: () => void): void {
    const source = this.#addresses.selectSource(this.config);
    if (source === undefined) {
      this.#step({ type: "failed", failure: noSourceAddress(this.config) });
      return;
    }
    this.#preferredSource = source.preferred;
    const onClose = (error: NodeJS.ErrnoException | undefined) => {
      this.#options.log.debug({ ...this.#labels, error }, "BGP connection failed or was closed");
      this.#step({ type: "closed", errorCode: error?.code });
    };
    try {
      const options = { ...this.config, password, source: source.bindTo };
      this.#connection = new TcpConnection(options, {
        onConnect,
        onData: (bytes) => this.#step({ type: "data", bytes }),
        onWritten: () => this.#step({ type: "written" }),
        onClose,
      });
    } catch (error) {
      this.#step({ type: "failed", failure: socketSetupFailure(BerthError.from(error, "os").message) });
    }
  }

  #updateLocalAddresses(): void {
    this.#localAddress = this.#connection?.localAddress || this.#localAddress;
    const local = this.#addresses.selectLocal(this.config, this.#localAddress);
    this.#step(
      local === undefined ? { type: "failed", failure: SOURCE_ADDRESS_REMOVED } : { type: "addresses", local },
    );
  }

  /** Also counts the messages as sent. */
  #encode(list: readonly Message[]): Uint8Array {
    for (const { type } of list) messages.inc({ ...this.#labels, direction: "sent", type });
    return Buffer.concat(list.map(encodeMessage));
  }

  #updateStatus(): void {
    const before = this.#status;
    const status = withSourceAddress(sessionStatus(this.#state), this.#preferredSource);
    const { isEstablished, reason, message } = status;
    if (isEstablished) this.#addresses.keepSelection();
    const isSameState = reason === before.reason && message === before.message;
    if (isSameState && status.announced === before.announced && status.hasSentRoutes === before.hasSentRoutes) return;
    this.#status = status;
    this.#setGauges();
    if (before.isEstablished && !isEstablished) sessionDowns.inc({ ...this.#labels, reason });
    if (!isSameState) {
      // A family that this session cannot carry is no problem if another one does.
      if (isEstablished)
        this.#options.log.info(this.#labels, `BGP session is established${message && `, but ${message}`}`);
      else this.#options.log.warn({ ...this.#labels, reason }, `BGP session is down: ${message}`);
    }
    this.#options.onChange();
  }

  #updateBfdSource(): void {
    const shouldRun = this.#status.isEstablished || this.#connectionCount >= CONNECTION_THAT_STARTS_BFD;
    if (!shouldRun || this.#bfdSource === this.#localAddress) return;
    this.#bfdSource = this.#localAddress;
    this.#options.onChange();
  }

  #setGauges(): void {
    sessionUp.set(this.#labels, Number(this.#status.isEstablished));
    announcedRoutes.set(this.#labels, this.#status.announced.size);
  }
}
