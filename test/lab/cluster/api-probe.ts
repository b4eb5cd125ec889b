import { readFileSync } from "node:fs";
import { type RequestOptions, request } from "node:https";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { pkiDir } from "../paths.ts";
import { apiPort, outsideLink } from "../plan.ts";

export interface ApiResponse {
  readonly status: number;
  readonly body: string;
}

/**
 * Sends one GET to the lab's API server as the admin, cheaply enough for polling. Throws BerthError "api-unreachable"
 * or "api-refused".
 */
export async function apiGet(path: string, timeoutMs = 2000): Promise<string> {
  const { status, body } = await send({ method: "GET", path, timeout: timeoutMs, ...adminCredentials() });
  if (status === 200) return body;
  throw new BerthError("api-refused", `GET ${path}: ${status} ${body.slice(0, 300)}`);
}

/**
 * Sends one merge patch, or an array as a JSON patch, with a token that may have no read permission. Returns the
 * response whatever its status.
 */
export function apiPatchAs(token: string, path: string, patch: object): Promise<ApiResponse> {
  const type = Array.isArray(patch) ? "json" : "merge";
  const headers = { authorization: `Bearer ${token}`, "content-type": `application/${type}-patch+json` };
  return send({ method: "PATCH", path, timeout: 10_000, headers }, JSON.stringify(patch));
}

function adminCredentials(): RequestOptions {
  return { cert: readFileSync(join(pkiDir, "admin.crt")), key: readFileSync(join(pkiDir, "admin.key")) };
}

function send(options: RequestOptions, requestBody = ""): Promise<ApiResponse> {
  const ca = readFileSync(join(pkiDir, "ca.crt"));
  return new Promise((resolve, reject) => {
    const failed = (cause: unknown): void => {
      const why = `the lab's API server does not respond: ${BerthError.from(cause).message}`;
      reject(new BerthError("api-unreachable", why, { cause }));
    };
    const call = request(
      { host: outsideLink.controlPlane, port: apiPort, ca, agent: false, ...options },
      (response) => {
        let body = "";
        response.setEncoding("utf8").on("data", (chunk: string) => {
          body += chunk;
        });
        response.on("error", failed).on("end", () => resolve({ status: response.statusCode ?? 0, body }));
      },
    );
    call.on("timeout", () => call.destroy(new Error(`no response within ${options.timeout} ms`)));
    call.on("error", failed).end(requestBody);
  });
}

interface NodeView {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly taints?: readonly { readonly key: string }[] };
  readonly status: { readonly conditions?: readonly { readonly type: string; readonly status: string }[] };
}

/** Returns the names of the nodes that are Ready and schedulable, meaning that their start-up taints are gone. */
export function readyNodes(nodeList: string): string[] {
  const { items } = JSON.parse(nodeList) as { items: readonly NodeView[] };
  return items
    .filter((node) => node.status.conditions?.some(({ type, status }) => type === "Ready" && status === "True"))
    .filter((node) => !node.spec.taints?.some(({ key }) => key.startsWith("node.kubernetes.io/")))
    .map((node) => node.metadata.name)
    .sort();
}
