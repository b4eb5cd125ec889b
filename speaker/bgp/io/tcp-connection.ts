/** One outgoing TCP connection to a router. */
import { BoundSocket, Socket } from "node:net";
import { encodeSockaddr, setOption, setTtlAndZone } from "../../sockets/ip-socket.ts";

const IPPROTO_TCP = 6;
const TCP_MD5SIG = 14;
/** Reading pauses after each full buffer. A flood of routes is thus read at 3 MB/s at most, and blocks nothing else. */
const READ_BUFFER_BYTES = 16_384;
const READ_PAUSE_MS = 5;
const CLOSE_TIMEOUT_MS = 500;
/** Detects a dead router that has disabled BGP's hold timer. */
const TCP_KEEPALIVE_MS = 30_000;

export interface ConnectionOptions {
  /** With a zone if it is link-local. */
  readonly address: string;
  readonly port: number;
  /** See `SessionConfig.password`. */
  readonly password: string | undefined;
  /** The local address. If undefined, the kernel chooses it. */
  readonly source: string | undefined;
}

/** None of these is called synchronously, or after `close`. */
interface ConnectionEvents {
  onConnect(): void;
  /** The buffer is reused after the call. */
  onData(bytes: Uint8Array): void;
  onWritten(): void;
  onClose(error: NodeJS.ErrnoException | undefined): void;
}

export class TcpConnection {
  readonly #socket: Socket;
  readonly #closed: Promise<void>;
  #events: ConnectionEvents | undefined;

  /** Throws if the socket cannot be created, for example on a node without IPv6. */
  constructor(options: ConnectionOptions, events: ConnectionEvents) {
    const [host = "", zone] = options.address.split("%");
    const buffer = new Uint8Array(READ_BUFFER_BYTES);
    const callback = (length: number) => {
      this.#events?.onData(buffer.subarray(0, length));
      if (length < buffer.length) return true;
      setTimeout(() => this.#socket.resume(), READ_PAUSE_MS);
      return false;
    };
    this.#events = events;
    this.#socket = new Socket({
      handle: createSocket(options),
      onread: { buffer, callback },
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: TCP_KEEPALIVE_MS,
    });
    let error: Error | undefined;
    this.#socket.on("error", (thrown) => {
      error = thrown;
    });
    this.#closed = new Promise((resolve) => this.#socket.on("close", () => resolve()));
    this.#socket.on("close", () => this.#events?.onClose(error));
    if (zone !== undefined) connectInZone(this.#socket, zone);
    this.#socket.connect({ host, port: options.port }, () => this.#events?.onConnect());
  }

  /** With a zone if it is link-local. */
  get localAddress(): string {
    return this.#socket.localAddress ?? "";
  }

  write(bytes: Uint8Array): void {
    // The callback can run before the event loop turns, so a long series of writes would otherwise block it.
    this.#socket.write(bytes, (error) => error ?? setImmediate(() => this.#events?.onWritten()));
  }

  /**
   * After a NOTIFICATION, this lets the router close first. A router that notices the closed connection before it has
   * processed the message would start a graceful restart and keep the routes.
   */
  async close(notification: Uint8Array | undefined): Promise<void> {
    this.#events = undefined;
    if (notification === undefined) this.#socket.destroy();
    else this.#socket.write(notification);
    const timer = setTimeout(() => this.#socket.destroy(), CLOSE_TIMEOUT_MS);
    await this.#closed;
    clearTimeout(timer);
  }
}

/**
 * Node.js rejects a zone with certain characters, such as "br_ex", and without a zone libuv picks the first interface. So
 * this adds the zone after Node.js has checked the address. It relies on the internals of the pinned Node.js version.
 */
function connectInZone(socket: Socket, zone: string): void {
  type Connect = (request: unknown, address: string, port: number) => number;
  const handle = (socket as unknown as { _handle: { connect6: Connect } })._handle;
  const connect = handle.connect6.bind(handle);
  handle.connect6 = (request, address, port) => connect(request, `${address}%${zone}`, port);
}

/** Sets the options that must apply to the SYN. Binding to the zone fails if the interface does not exist. */
function createSocket({ address, password, source }: ConnectionOptions): BoundSocket {
  const [host = "", zone] = address.split("%");
  const family = host.includes(":") ? 6 : 4;
  const socket = new BoundSocket({ host: source ?? (family === 4 ? "0.0.0.0" : "::") });
  try {
    setTtlAndZone(socket.fd(), family, zone);
    if (password !== undefined)
      setOption(socket.fd(), "TCP_MD5SIG", [IPPROTO_TCP, TCP_MD5SIG], encodeMd5Key(family, host, password));
    return socket;
  } catch (thrown) {
    socket.close();
    throw thrown;
  }
}

/** struct tcp_md5sig: the router's sockaddr in 128 bytes, the key's length at offset 130, and the key at 136. */
function encodeMd5Key(family: 4 | 6, host: string, password: string): Uint8Array {
  const bytes = Buffer.alloc(216);
  bytes.set(encodeSockaddr(family, host));
  bytes.writeUInt16LE(password.length, 130);
  bytes.write(password, 136, "latin1");
  return bytes;
}
