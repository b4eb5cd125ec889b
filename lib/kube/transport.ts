/**
 * HTTP/1.1 to the API server over Node's own client, which is in the process anyway: a second one (undici) costs 17 MiB resident,
 * 8 of them anonymous, and the controller a fifth more processor time with 3,000 Services. HTTP/1.1, because on one
 * multiplexed connection a stalled watch would hold up the pulse, and share its fate.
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
import type { Duplex } from "node:stream";
import { type ConnectionOptions, createSecureContext } from "node:tls";
import { KubeError } from "./errors.ts";

const CONNECT_TIMEOUT_MS = 5_000;
/** A connection without a request is closed after this time. */
const IDLE_CONNECTION_MS = 30_000;
/** After how much silence the kernel probes whether the other end of a connection is there (tcp(7), TCP_KEEPIDLE). */
const KEEPALIVE_IDLE_MS = 15_000;
/**
 * BOUNDED: connections at once, one for each worker of the controller (`--concurrency` goes to 256), the rest for watches and Leases; further
 * requests wait in the agent.
 */
const MAX_CONNECTIONS = 272;

/**
 * Of one answer. Whoever may write Services can make each as long as the API server takes, and a page has hundreds: parsed, it would end
 * the process, and the next one as well.
 */
export const MAX_RESPONSE_BYTES = 16 * 1024 * 1024;

/** Whom to trust and as whom to appear. */
export type TlsMaterial = Pick<ConnectionOptions, "ca" | "cert" | "key" | "servername" | "rejectUnauthorized">;

export interface HttpRequest {
  readonly method: string;
  /** With its query. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** What a stream tells: that it was refused, or chunks of an answer with status 200 and then one end. */
export interface StreamHandlers {
  readonly onErrorResponse: (fullResponse: HttpResponse) => void;
  readonly onChunk: (chunk: Buffer) => void;
  /** undefined when the server ended it in order. */
  readonly onEnd: (error: Error | undefined) => void;
}

export class Transport {
  readonly #secure: boolean;
  readonly #server: { readonly host: string; readonly port: string; readonly prefix: string };
  #agent: { readonly agent: Agent; readonly material: string } | undefined;
  /** BOUNDED by the callers: the work queue's concurrency, one watch for each informer, the Leases' calls. */
  readonly #inFlight = new Set<PendingRequest>();

  /** `server` is an http: or https: URL; its path goes before that of every call. Throws a TypeError when it is no URL. */
  constructor(server: string) {
    const { protocol, hostname, port, pathname } = new URL(server);
    this.#secure = protocol === "https:";
    this.#server = { host: hostname.replace(/^\[|\]$/g, ""), port, prefix: pathname.replace(/\/+$/, "") };
  }

  /** One call and its whole answer, whatever its status. Rejects with "api-timeout" after timeoutMs, or with what went wrong. */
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

  /** A call whose answer never ends by itself. The result ends it; nothing is heard after that, no end either. */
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

  /** Ends every call and stream with this error and closes every connection, at once; the next call makes a new one. */
  destroy(error: Error): void {
    const agent = this.#agent?.agent;
    this.#agent = undefined;
    for (const pending of [...this.#inFlight]) pending.fail(error);
    if (agent === undefined) return;
    // Node makes a new connection for what waited on one that ended, though it has been given up by now.
    agent.createConnection = () => undefined;
    agent.destroy();
  }

  #start(call: HttpRequest, tls: TlsMaterial, timeoutMs: number, onFailure: (error: Error) => void): PendingRequest {
    const { host, port, prefix } = this.#server;
    const { method, body } = call;
    // Node counts the bytes of a body by itself, but not for DELETE.
    const length = body === undefined ? {} : { "content-length": String(Buffer.byteLength(body)) };
    const request = (this.#secure ? httpsRequest : httpRequest)({
      ...{ host, port, method, path: `${prefix}${call.path}`, agent: this.#agentFor(tls) },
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
      onFailure,
    );
    this.#inFlight.add(pending);
    return pending;
  }

  #agentFor(tls: TlsMaterial): Agent {
    const material = [tls.ca, tls.cert, tls.key, tls.servername].map(String).join("\n");
    if (this.#agent?.material === material) return this.#agent.agent;
    const agent = createAgent(this.#secure ? tls : undefined);
    if (this.#agent !== undefined) retireAgent(this.#agent.agent);
    this.#agent = { agent, material };
    return agent;
  }
}

/** One request under way. It lands, crashes or is abandoned, once. */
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
    // It stays there for good: what a destroyed request still says is nobody's business, but must not end the process.
    request.on("error", (error) => this.fail(error));
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  restartTimer(): void {
    if (!this.#isDone) this.#timer.refresh();
  }

  /** The connection is whole and can be used again. False when it was over before. */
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

/** BOUNDED by ANSWER_MAX_BYTES. */
function readWholeResponse(
  pending: PendingRequest,
  response: IncomingMessage,
  done: (fullResponse: HttpResponse) => void,
): void {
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

function createAgent(tls: TlsMaterial | undefined): Agent {
  const options: AgentOptions = {
    keepAlive: true,
    keepAliveMsecs: KEEPALIVE_IDLE_MS,
    maxSockets: MAX_CONNECTIONS,
    timeout: IDLE_CONNECTION_MS,
  };
  const agent = tls === undefined ? new HttpAgent(options) : new HttpsAgent({ ...options, ...tlsOptions(tls) });
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (to, callback) => {
    const socket = connect(to, callback);
    if (socket) setConnectTimeout(socket, tls === undefined ? "connect" : "secureConnect");
    return socket;
  };
  return agent;
}

/** One context for all connections: each would read the certificates anew and keep them. */
function tlsOptions({ ca, cert, key, servername, rejectUnauthorized }: TlsMaterial) {
  const material = {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  };
  return {
    secureContext: createSecureContext(material),
    ...(servername === undefined ? {} : { servername }),
    ...(rejectUnauthorized === undefined ? {} : { rejectUnauthorized }),
  };
}

function setConnectTimeout(socket: Duplex, connectEvent: "connect" | "secureConnect"): void {
  const error = new KubeError("api-timeout", `connecting to the API server timed out after ${CONNECT_TIMEOUT_MS} ms`);
  const timer = setTimeout(() => socket.destroy(error), CONNECT_TIMEOUT_MS);
  const stop = (): void => clearTimeout(timer);
  socket.once(connectEvent, stop).once("close", stop);
}

/** A rotated certificate: requests under way end in peace, nothing new goes over these connections. */
function retireAgent(agent: Agent): void {
  agent.maxFreeSockets = 0;
  for (const sockets of Object.values(agent.freeSockets)) for (const socket of sockets ?? []) socket.destroy();
}
