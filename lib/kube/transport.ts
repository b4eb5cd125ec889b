/**
 * HTTP/1.1 transport to the API server, using Node's built-in client. Using the undici package instead was measured to
 * add 17 MiB of resident memory (8 MiB of it anonymous), and 20% to the controller's CPU time with 3,000 Services.
 * HTTP/2 is avoided because all requests would share one connection: if it stalled, the watches and the renewals of the
 * program's Lease would fail together.
 *
 * With several API servers, each connection may lead to a different one, so each must notice by itself that its server
 * has died.
 */
import {
  type Agent,
  type AgentOptions,
  type ClientRequest,
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import type { Socket, TcpNetConnectOpts } from "node:net";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, createSecureContext } from "node:tls";
import { CONNECT_TIMEOUT_MS, connectTimeoutError, raceConnections } from "./connect.ts";
import { KubeError } from "./errors.ts";

/** A connection without a request is closed after this time. */
const IDLE_CONNECTION_MS = 30_000;
/** The idle time after which the kernel sends TCP keepalive probes, a second apart (tcp(7), TCP_KEEPIDLE). */
const KEEPALIVE_IDLE_MS = 1_000;
/**
 * One connection for each controller worker (`--concurrency` goes up to 256), and the rest for watches and Leases.
 * Further requests queue in the agent.
 */
const MAX_CONNECTIONS = 272;

/**
 * Larger responses are rejected. A user who can write Services can make each one as large as the API server allows, and
 * one page of a list contains hundreds. Parsing such a page would run the process out of memory, and it would crash on
 * the same page after each restart.
 */
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

/** The server verification settings and the client certificate. */
export type TlsMaterial = Pick<ConnectionOptions, "ca" | "cert" | "key" | "servername" | "rejectUnauthorized">;

export interface TransportOptions {
  /** A Unix socket to connect to instead of the server's host. */
  readonly socketPath?: string | undefined;
  /** Sets socket options on each new TCP connection. */
  readonly onConnect?: (socket: Socket) => void;
}

interface HttpRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** A stream calls either `onErrorResponse`, or `onChunk` for each chunk of a 200 response followed by one `onEnd`. */
interface StreamHandlers {
  readonly onErrorResponse: (fullResponse: HttpResponse) => void;
  readonly onChunk: (chunk: Buffer) => void;
  /** `error` is undefined if the server ended the stream normally. */
  readonly onEnd: (error: Error | undefined) => void;
}

export class Transport {
  readonly #secure: boolean;
  readonly #options: TransportOptions;
  readonly #server: { readonly host: string; readonly port: string; readonly prefix: string };
  /**
   * The current connection pool. `material` joins its TLS settings into one string, so that a change is easy to detect.
   */
  #agent: { readonly agent: Agent; readonly material: string } | undefined;
  /** Bounded by the callers: the work queue's concurrency, one watch per informer, and the Lease requests. */
  readonly #inFlight = new Set<PendingRequest>();

  /**
   * `server` is an http: or https: URL, whose path is prepended to every request path. Throws a TypeError if it is not
   * a URL.
   */
  constructor(server: string, options: TransportOptions) {
    this.#options = options;
    const { protocol, hostname, port, pathname } = new URL(server);
    this.#secure = protocol === "https:";
    this.#server = { host: hostname.replace(/^\[|\]$/g, ""), port, prefix: pathname.replace(/\/+$/, "") };
  }

  /**
   * Sends a request and resolves with the complete response, whatever its status. Rejects with "api-timeout" after
   * `timeoutMs`, or with the network error.
   */
  send(call: HttpRequest, tls: TlsMaterial, timeoutMs: number): Promise<HttpResponse> {
    return new Promise((resolve, reject) => {
      const pending = this.#start(call, tls, timeoutMs, reject);
      pending.request.on("response", (response) => {
        readWholeResponse(pending, response, (fullResponse) => {
          pending.complete();
          resolve(fullResponse);
        });
      });
      pending.request.end(call.body);
    });
  }

  /**
   * Starts a streaming request. The returned function cancels it, after which no handler is called, not even `onEnd`.
   */
  stream(call: HttpRequest, tls: TlsMaterial, idleMs: number, handlers: StreamHandlers): () => void {
    const pending = this.#start(call, tls, idleMs, handlers.onEnd);
    pending.request.on("response", (response) => {
      pending.restartTimer();
      if (response.statusCode !== 200) {
        readWholeResponse(pending, response, (fullResponse) => {
          if (pending.complete()) handlers.onErrorResponse(fullResponse);
        });
        return;
      }
      response.on("data", (chunk: Buffer) => {
        pending.restartTimer();
        if (!pending.isDone) handlers.onChunk(chunk);
      });
      onResponseEnd(pending, response, () => {
        if (pending.complete()) handlers.onEnd(undefined);
      });
    });
    pending.request.end(call.body);
    return () => pending.abort();
  }

  /**
   * Immediately fails every request and stream with this error and closes every connection. The next request opens a
   * new one.
   */
  destroy(error: Error): void {
    const agent = this.#agent?.agent;
    this.#agent = undefined;
    for (const pending of [...this.#inFlight]) pending.fail(error);
    if (agent === undefined) return;
    // Node would otherwise open new connections for queued requests, although they have been aborted.
    agent.createConnection = () => undefined;
    agent.destroy();
  }

  #start(call: HttpRequest, tls: TlsMaterial, timeoutMs: number, onFailure: (error: Error) => void): PendingRequest {
    const { host, port, prefix } = this.#server;
    const { method, body } = call;
    // Node sets Content-Length automatically, except for DELETE.
    const length = body === undefined ? {} : { "content-length": String(Buffer.byteLength(body)) };
    const agent = this.#agentFor(tls);
    const request = (this.#secure ? httpsRequest : httpRequest)({
      ...{ host, port, method, path: `${prefix}${call.path}`, agent, isNeeded: () => !pending.isDone },
      socketPath: this.#options.socketPath,
      headers: { ...call.headers, ...length },
    });
    const timedOut = () => new KubeError("api-timeout", `${method} ${call.path}: no data received for ${timeoutMs} ms`);
    const untrack = (): void => {
      this.#inFlight.delete(pending);
    };
    const pending = new PendingRequest(
      request,
      setTimeout(() => pending.fail(timedOut()), timeoutMs),
      untrack,
      (error) => {
        // The idle connections may lead to the same dead server, and the retry would then wait again.
        closeIdleConnections(agent);
        onFailure(error);
      },
    );
    this.#inFlight.add(pending);
    return pending;
  }

  #agentFor(tls: TlsMaterial): Agent {
    const material = [tls.ca, tls.cert, tls.key, tls.servername].map(String).join("\n");
    if (this.#agent?.material === material) return this.#agent.agent;
    const agent = createAgent(this.#secure ? tls : undefined, this.#options);
    if (this.#agent !== undefined) retireAgent(this.#agent.agent);
    this.#agent = { agent, material };
    return agent;
  }
}

/** A request in progress. It ends exactly once, by completing, failing or being aborted. */
class PendingRequest {
  readonly request: ClientRequest;
  readonly #timer: NodeJS.Timeout;
  readonly #untrack: () => void;
  readonly #onFailure: (error: Error) => void;
  #isDone = false;

  constructor(request: ClientRequest, timer: NodeJS.Timeout, untrack: () => void, onFailure: (error: Error) => void) {
    this.request = request;
    this.#timer = timer;
    this.#untrack = untrack;
    this.#onFailure = onFailure;
    // This listener is never removed. Errors from a destroyed request are irrelevant, but would crash the process if
    // unhandled.
    request.on("error", (error) => this.fail(error));
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  restartTimer(): void {
    if (!this.#isDone) this.#timer.refresh();
  }

  /** Marks the request as done and leaves the connection open for reuse. Returns false if it was already done. */
  complete(): boolean {
    if (this.#isDone) return false;
    this.#isDone = true;
    clearTimeout(this.#timer);
    this.#untrack();
    return true;
  }

  abort(): boolean {
    if (!this.complete()) return false;
    this.request.destroy();
    return true;
  }

  fail(error: Error): void {
    if (this.abort()) this.#onFailure(error);
  }
}

/** Buffers the whole response, up to MAX_RESPONSE_BYTES. */
function readWholeResponse(
  pending: PendingRequest,
  response: IncomingMessage,
  done: (fullResponse: HttpResponse) => void,
): void {
  // A new connection may reach a healthy server.
  if ((response.statusCode ?? 0) >= 500) pending.request.shouldKeepAlive = false;
  const chunks: Buffer[] = [];
  let bytes = 0;
  response.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes <= MAX_RESPONSE_BYTES) chunks.push(chunk);
    else pending.fail(new KubeError("api-too-long", `response exceeds ${MAX_RESPONSE_BYTES} bytes`));
  });
  onResponseEnd(pending, response, () => {
    const text = Buffer.concat(chunks).toString("utf8");
    done({ status: response.statusCode ?? 0, headers: response.headers, text });
  });
}

function onResponseEnd(pending: PendingRequest, response: IncomingMessage, onEnd: () => void): void {
  response.on("end", onEnd);
  response.on("error", (error) => pending.fail(error));
  response.on("close", () => pending.fail(new Error("connection closed before the response was complete")));
}

function createAgent(tls: TlsMaterial | undefined, { socketPath, onConnect }: TransportOptions): Agent {
  const options: AgentOptions = {
    keepAlive: true,
    keepAliveMsecs: KEEPALIVE_IDLE_MS,
    maxSockets: MAX_CONNECTIONS,
    timeout: IDLE_CONNECTION_MS,
  };
  const agent = tls === undefined ? new HttpAgent(options) : new HttpsAgent({ ...options, ...tlsOptions(tls) });
  if (socketPath !== undefined) return agent;
  const connectTls = agent.createConnection.bind(agent);
  // The agent passes on the request's options, including `isNeeded`.
  const connect = async (to: TcpNetConnectOpts & { isNeeded: () => boolean }): Promise<Duplex> => {
    // The agent counts a connection only once it has the socket.
    agent.maxSockets -= 1;
    const socket = await raceConnections(to, to.isNeeded).finally(() => agent.maxSockets++);
    onConnect?.(socket);
    return tls === undefined ? socket : withHandshakeTimeout(connectTls({ ...to, ...{ socket } }) as Duplex);
  };
  agent.createConnection = (to, callback) => {
    const done = callback as (error: Error | null, socket?: Duplex) => void;
    connect(to as Parameters<typeof connect>[0]).then((socket) => done(null, socket), done);
    return undefined;
  };
  return agent;
}

/** All connections share one secure context. Otherwise each would parse and keep its own copy of the certificates. */
function tlsOptions({ ca, cert, key, servername, rejectUnauthorized }: TlsMaterial) {
  const material = {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
  return {
    // Like kubectl, trust a CA even if it is not self-signed.
    secureContext: createSecureContext({ ...material, allowPartialTrustChain: true }),
    ...(servername === undefined ? {} : { servername }),
    ...(rejectUnauthorized === undefined ? {} : { rejectUnauthorized }),
  };
}

function withHandshakeTimeout(socket: Duplex): Duplex {
  const timer = setTimeout(() => socket.destroy(connectTimeoutError()), CONNECT_TIMEOUT_MS);
  const stop = (): void => clearTimeout(timer);
  return socket.once("secureConnect", stop).once("close", stop);
}

/** Used after a certificate rotation. Requests in progress finish normally, but their connections are not reused. */
function retireAgent(agent: Agent): void {
  agent.maxFreeSockets = 0;
  closeIdleConnections(agent);
}

function closeIdleConnections(agent: Agent): void {
  for (const sockets of Object.values(agent.freeSockets)) for (const socket of sockets ?? []) socket.destroy();
}
