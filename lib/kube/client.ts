/**
 * Implements KubeApi. Credentials come from the KubeConfig of @kubernetes/client-node, and requests and watches are
 * plain JSON over lib/kube/transport.ts.
 *
 * All connections belong to one transport, so that they can be closed together. The program does so when a Lease
 * request gets no response, because a server that hangs keeps its connections open.
 *
 * The library's own client is not used, because its watches end too easily (reflector.ts) and its requests need more
 * memory (transport.ts).
 */
import type { RequestOptions as HttpsOptions } from "node:https";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import type { Json } from "../model/decode.ts";
import { counter, histogram } from "../runtime/metrics.ts";
import type { KubeApi, PatchType, RequestOptions, WatchHandle, WatchHandlers } from "./api.ts";
import { errorFromStatus, errorFromThrown, KubeError } from "./errors.ts";
import { OpenWatch } from "./open-watch.ts";
import { type HttpResponse, type TlsMaterial, Transport, type TransportOptions } from "./transport.ts";

/** The default timeout for a request. */
const REQUEST_TIMEOUT_MS = 10_000;
/**
 * A watch ends after this long without data. This is only a backstop: the informers' list-and-watch logic
 * (reflector.ts) closes a watch after 90 s without an event. This timeout also covers a connection that never receives
 * a response.
 */
const WATCH_IDLE_MS = 100_000;
/** Credentials and certificates are reloaded after this time, because bound service account tokens and CAs rotate. */
const CREDENTIALS_TTL_MS = 10_000;

const CONTENT_TYPE: Record<PatchType | "plain", string> = {
  json: "application/json-patch+json",
  merge: "application/merge-patch+json",
  apply: "application/apply-patch+yaml",
  plain: "application/json",
};

const requestCounter = counter(
  "berth_api_requests_total",
  "API server requests, by verb and HTTP status or error code.",
  ["verb", "result"],
);
const requestDuration = histogram("berth_api_request_seconds", "Duration of API server requests.", ["verb"]);

type Verb = "get" | "create" | "replace" | "patch" | "delete";
const METHOD = { get: "GET", create: "POST", replace: "PUT", patch: "PATCH", delete: "DELETE" } as const;

interface KubeApiOptions extends TransportOptions {
  readonly config: KubeConfig;
  /** For example `berth-speaker/0.1.0`. The API server derives the field manager from the part before the slash. */
  readonly userAgent: string;
  /** Milliseconds without a byte after which a watch ends with "api-timeout". Default 100,000. */
  readonly watchIdleMs?: number;
  /** Recognises an error response that a proxy wrote itself. Returns undefined for the API server's responses. */
  readonly parseProxyError?: (response: HttpResponse) => KubeError | undefined;
}

export function createKubeApi(options: KubeApiOptions): KubeApi {
  return new Client(options);
}

interface Credentials {
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: TlsMaterial;
}

class Client implements KubeApi {
  readonly #options: KubeApiOptions;
  readonly #transport: Transport;
  #config: KubeConfig;
  /** Bounded by the number of informers, which have one open watch each. */
  readonly #watches = new Set<OpenWatch>();
  #credentials: Promise<Credentials> | undefined;
  #credentialsLoadedMs = 0;

  constructor(options: KubeApiOptions) {
    this.#options = options;
    this.#transport = new Transport(options.config.getCurrentCluster()?.server ?? "", options);
    this.#config = options.config;
  }

  get(path: string, options?: RequestOptions): Promise<Json> {
    return this.#call("get", path, undefined, CONTENT_TYPE.plain, options);
  }
  create(path: string, body: Json, options?: RequestOptions): Promise<Json> {
    return this.#call("create", path, body, CONTENT_TYPE.plain, options);
  }
  replace(path: string, body: Json, options?: RequestOptions): Promise<Json> {
    return this.#call("replace", path, body, CONTENT_TYPE.plain, options);
  }
  patch(path: string, patchType: PatchType, body: Json, options?: RequestOptions): Promise<Json> {
    return this.#call("patch", path, body, CONTENT_TYPE[patchType], options);
  }
  delete(path: string, body?: Json, options?: RequestOptions): Promise<Json> {
    return this.#call("delete", path, body, CONTENT_TYPE.plain, options);
  }

  watch(path: string, query: Readonly<Record<string, string>>, handlers: WatchHandlers): WatchHandle {
    const watch = new OpenWatch(handlers, () => this.#watches.delete(watch));
    this.#watches.add(watch);
    this.#openWatch(watch, withQuery(path, { watch: "true", ...query })).catch((thrown: unknown) => {
      watch.end(errorFromThrown(thrown, "watch"));
    });
    return watch;
  }

  closeConnections(): void {
    this.#forgetCredentials();
    const error = new KubeError("api-unreachable", "all connections to the API server were closed");
    for (const watch of [...this.#watches]) watch.end(error);
    this.#transport.destroy(error);
  }

  async #openWatch(watch: OpenWatch, path: string): Promise<void> {
    const { headers, tls } = await this.#currentCredentials();
    if (watch.ended) return;
    const call = { method: "GET", path, headers: { ...headers, accept: "application/json" } };
    const disconnect = this.#transport.stream(call, tls, this.#options.watchIdleMs ?? WATCH_IDLE_MS, {
      onChunk: (chunk) => watch.handleChunk(chunk),
      onErrorResponse: (response) => watch.end(this.#handleErrorResponse(response)),
      onEnd: (error) => watch.end(error === undefined ? undefined : errorFromThrown(error, "watch")),
    });
    watch.attachConnection(disconnect);
  }

  #currentCredentials(): Promise<Credentials> {
    const now = performance.now();
    if (this.#credentials === undefined || now - this.#credentialsLoadedMs > CREDENTIALS_TTL_MS) {
      this.#credentialsLoadedMs = now;
      const reading = readCredentials(this.#config, this.#options.userAgent);
      // Do not cache a failure, because the file may exist by the next attempt.
      reading.catch(() => {
        if (this.#credentials === reading) this.#credentials = undefined;
      });
      this.#credentials = reading;
    }
    return this.#credentials;
  }

  /** client-node caches a token file for a minute. A new KubeConfig reads it again immediately. */
  #forgetCredentials(): void {
    this.#credentials = undefined;
    this.#config = new KubeConfig();
    this.#config.loadFromOptions(this.#options.config);
  }

  async #call(
    verb: Verb,
    path: string,
    body: Json | undefined,
    contentType: string,
    options?: RequestOptions,
  ): Promise<Json> {
    const started = performance.now();
    let result = "internal";
    try {
      const value = await this.#send(verb, path, body, contentType, options ?? {});
      result = "ok";
      return value;
    } catch (thrown) {
      const error = errorFromThrown(thrown, `${METHOD[verb]} ${path}`);
      result = error.status === undefined ? error.code : String(error.status);
      throw error;
    } finally {
      requestCounter.inc({ verb, result });
      requestDuration.observe({ verb }, (performance.now() - started) / 1000);
    }
  }

  async #send(
    verb: Verb,
    path: string,
    body: Json | undefined,
    contentType: string,
    options: RequestOptions,
  ): Promise<Json> {
    const { headers, tls } = await this.#currentCredentials();
    const call = {
      method: METHOD[verb],
      path: withQuery(path, options.query ?? {}),
      headers: {
        ...headers,
        accept: "application/json",
        ...(body === undefined ? {} : { "content-type": contentType }),
      },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    };
    const response = await this.#transport.send(call, tls, options.timeoutMs ?? REQUEST_TIMEOUT_MS);
    if (response.status >= 200 && response.status < 300) return JSON.parse(response.text) as Json;
    throw this.#handleErrorResponse(response);
  }

  #handleErrorResponse(response: HttpResponse): KubeError {
    const { status, headers, text } = response;
    if (status === 401) this.#forgetCredentials();
    return (
      this.#options.parseProxyError?.(response) ?? errorFromStatus(status, tryParseJson(text), headers["retry-after"])
    );
  }
}

async function readCredentials(config: KubeConfig, userAgent: string): Promise<Credentials> {
  const tls: HttpsOptions = {};
  await config.applyToHTTPSOptions(tls);
  const headers: Record<string, string> = { "user-agent": userAgent };
  for (const [name, value] of Object.entries(tls.headers ?? {})) headers[name] = String(value).trim();
  if (tls.auth) headers["Authorization"] = `Basic ${Buffer.from(tls.auth).toString("base64")}`;
  return { headers, tls };
}

function withQuery(path: string, query: Readonly<Record<string, string>>): string {
  const text = new URLSearchParams(query).toString();
  return text === "" ? path : `${path}?${text}`;
}

function tryParseJson(text: string): Json | undefined {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
}
