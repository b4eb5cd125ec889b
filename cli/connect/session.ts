/** Connects to the cluster: through kubectl if it is on the PATH, and otherwise directly, as in Berth's own pod. */
import { setTimeout as sleep } from "node:timers/promises";
import { isatty } from "node:tty";
import type { KubeApi } from "../../lib/kube/api.ts";
import { createKubeApi } from "../../lib/kube/client.ts";
import { isMissingOrForbidden } from "../../lib/kube/errors.ts";
import { loadKubeConfig } from "../../lib/kube/kubeconfig.ts";
import { createPortForwarder, type PortForwarder } from "../../lib/kube/port-forward.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { toOneLine } from "../output/errors.ts";
import { withoutProgress, withProgress } from "../output/progress.ts";
import { type ConnectionOptions, kubectlOnlyArguments } from "./flags.ts";
import { findKubectl } from "./kubectl.ts";
import { createKubectlForwarder } from "./port-forward.ts";
import { connectThroughProxy } from "./proxy.ts";
import { USER_AGENT, withRequestSettings } from "./requests.ts";
import { readTarget } from "./target.ts";

export interface Session {
  readonly api: KubeApi;
  /** The namespace in which Service names are looked up. */
  readonly namespace: string;
  /** Connects to a pod's port through the API server, like `kubectl port-forward`. */
  readonly forward: PortForwarder;
  /** Waits between polls of the cluster. */
  readonly sleep: (ms: number) => Promise<void>;
}

export type OpenSession = () => Promise<Session>;

interface Connection extends Pick<Session, "api" | "forward"> {
  readonly server: string;
  /** The context's namespace. */
  readonly namespace: string | undefined;
}

/** Without `canPrompt`, nothing is read from or written to the terminal. */
export async function connect(
  options: ConnectionOptions,
  { canPrompt }: { readonly canPrompt: boolean },
): Promise<Session> {
  const { api, server, namespace, forward } =
    (await connectWithKubectl(options, canPrompt)) ?? (await connectDirectly(options, canPrompt));
  return {
    api: withRequestSettings(api, server, options.requestTimeout),
    namespace: options.namespace || namespace || "default",
    forward,
    sleep,
  };
}

/** Returns undefined if there is no kubectl, or no kubeconfig that it can use, as in a pod. */
async function connectWithKubectl(options: ConnectionOptions, canPrompt: boolean): Promise<Connection | undefined> {
  const path = findKubectl();
  if (path === undefined) return undefined;
  const flags = [
    ...(["kubeconfig", "context"] as const).flatMap((name) => (options[name] ? [`--${name}=${options[name]}`] : [])),
    ...kubectlOnlyArguments(options),
  ];
  const quietKubectl = { path, flags, canPrompt, sharesStderr: false };
  const target = await readTarget(quietKubectl, options);
  if (target === undefined) return undefined;
  const mayPrompt = canPrompt && target.hasLoginPlugin;
  const kubectl = { ...quietKubectl, sharesStderr: mayPrompt || (canPrompt && options["v"] !== undefined) };
  // kubectl runs the login plugin during the first request, so that request waits for as long as the user needs. Only
  // a script's explicit timeout applies to it.
  const loginTimeoutMs = isatty(0) ? 0 : (options.requestTimeout ?? 0);
  const api = await connectThroughProxy(kubectl, async (proxy) => {
    if (mayPrompt) await withoutProgress(() => logIn(withRequestSettings(proxy, target.server, loginTimeoutMs)));
  });
  return { ...target, api, forward: createKubectlForwarder(kubectl) };
}

async function logIn(api: KubeApi): Promise<void> {
  await api.get("/version").catch((thrown: unknown) => {
    if (!isMissingOrForbidden(thrown)) throw thrown;
  });
}

async function connectDirectly(options: ConnectionOptions, canPrompt: boolean): Promise<Connection> {
  const [flag] = kubectlOnlyArguments(options).map((argument) => argument.split("=")[0]);
  const refuseFlag = (remedy: string) => new BerthError("bad-flag", `${flag} requires ${remedy}`);
  if (flag !== undefined && findKubectl() === undefined) throw refuseFlag("kubectl. Add kubectl to your PATH");
  const config = loadKubeConfig(options.kubeconfig, { context: options.context, isInteractive: true });
  if (flag !== undefined) throw refuseFlag("a kubeconfig in a regular file. Use --kubeconfig FILE");
  const plugin = config.getCurrentUser()?.exec?.command;
  if (plugin !== undefined && canPrompt) {
    const login = config.applyToHTTPSOptions({});
    await withProgress("waiting for the login plugin (prompts need kubectl)", login).catch((thrown: unknown) => {
      const reason = toOneLine(BerthError.from(thrown).message) || "no error message";
      const remedy = "If it works with kubectl, add kubectl to your PATH";
      throw new BerthError("bad-config", `authentication failed (login plugin ${plugin}: ${reason}). ${remedy}`);
    });
  }
  return {
    api: createKubeApi({ config, userAgent: USER_AGENT }),
    server: config.getCurrentCluster()?.server ?? "",
    namespace: config.getContextObject(config.getCurrentContext())?.namespace,
    forward: createPortForwarder(config),
  };
}
