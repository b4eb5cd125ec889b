/**
 * Finds the API server and its credentials with the KubeConfig class of @kubernetes/client-node, and rejects login
 * methods that Berth's container image cannot support. The class is imported from its own file, because the package's
 * index loads every Kubernetes API model.
 */
import { accessSync, constants, existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { loadAll as parseYamlDocuments } from "js-yaml";
import { asText, fields, items, type Json } from "../model/decode.ts";
import { BerthError } from "../runtime/errors.ts";

interface KubeConfigOptions {
  /** Overrides the kubeconfig's current context. */
  readonly context?: string | undefined;
  /**
   * True for the CLI, which is run by a user. Exec credential plugins that need no terminal are then allowed and, as
   * with kubectl, a pod's service account is used only if there is no kubeconfig.
   */
  readonly isInteractive?: boolean;
}

/**
 * Loads the given kubeconfig file, or else the pod's service account, or else KUBECONFIG or ~/.kube/config. Throws
 * "bad-config" if none exists, or if the configuration is unreadable, has no cluster, or needs a proxy or an
 * unsupported login method.
 */
export function loadKubeConfig(kubeconfig: string | undefined, options: KubeConfigOptions = {}): KubeConfig {
  // Without this check, client-node would fall back to localhost:8080.
  if (!kubeconfig && !isInCluster() && defaultFiles().length === 0) {
    const remedy = "Use --kubeconfig FILE or set KUBECONFIG";
    throw new BerthError(
      "bad-config",
      `no cluster configured: not running in a pod, and no kubeconfig found. ${remedy}`,
    );
  }
  const config = load(kubeconfig, options.isInteractive === true);
  if (options.context !== undefined) useContext(config, options.context);
  const cluster = config.getCurrentCluster();
  if (cluster === null) {
    const names = config.getContexts().map((context) => context.name);
    const remedy = names.length === 0 ? "It defines no contexts" : `Available: ${names.join(", ")}`;
    throw new BerthError("bad-config", `the kubeconfig has no current context with a cluster. ${remedy}`);
  }
  rejectUnsupported(config, options.isInteractive === true);
  checkTokenFile(config);
  return config;
}

/** The configuration for an http: URL that needs no credentials, such as that of `kubectl proxy`. */
export function plainHttpConfig(server: string): KubeConfig {
  const config = new KubeConfig();
  // client-node refuses plain HTTP unless TLS verification is off.
  config.loadFromClusterAndUser({ name: "local", server, skipTLSVerify: true }, { name: "local" });
  return config;
}

/** Lists the context names. Works even if no current context is set. */
export function contextNames(kubeconfig: string | undefined): readonly string[] {
  return load(kubeconfig, true)
    .getContexts()
    .map(({ name }) => name);
}

function load(kubeconfig: string | undefined, isInteractive: boolean): KubeConfig {
  const files = kubeconfig ? [kubeconfig] : defaultFiles();
  try {
    if (!kubeconfig && isInCluster() && !(isInteractive && files.length > 0)) {
      const config = new KubeConfig();
      config.loadFromCluster();
      return config;
    }
    return mergeConfigs(files.map(readFile));
  } catch (thrown) {
    // After its first line, the parser's message quotes the text around the error, which may include a token. So only
    // the first line is kept, and the error is not attached as a cause.
    const [message] = BerthError.from(thrown).message.split("\n");
    throw new BerthError("bad-config", `cannot read the kubeconfig ${files.join(", ")}: ${message}`);
  }
}

/** Like kubectl, accepts an empty file and incomplete entries, which matter only if they are selected. */
function readFile(file: string): KubeConfig {
  const config = new KubeConfig();
  const [content] = parseYamlDocuments(readFileSync(file, "utf8")) as readonly Json[];
  config.loadFromString(JSON.stringify(fields(content)), { onInvalidEntry: "filter" });
  config.makePathsAbsolute(dirname(file));
  addTokenFiles(config, file, fields(content)["users"]);
  return config;
}

/**
 * Merges like kubectl, so earlier files win. client-node would take `current-context` from the last file, and could
 * therefore connect to a different cluster than kubectl.
 */
function mergeConfigs(configs: readonly KubeConfig[]): KubeConfig {
  const firstByName = <T extends { readonly name: string }>(entries: readonly T[]): T[] =>
    entries.filter((entry, index) => entries.findIndex(({ name }) => name === entry.name) === index);
  const config = new KubeConfig();
  config.loadFromOptions({
    clusters: firstByName(configs.flatMap((source) => source.clusters)),
    users: firstByName(configs.flatMap((source) => source.users)),
    contexts: firstByName(configs.flatMap((source) => source.contexts)),
    currentContext: configs.map((source) => source.currentContext).find(Boolean) ?? "",
  });
  return config;
}

function useContext(config: KubeConfig, name: string): void {
  const names = config.getContexts().map((context) => context.name);
  if (!names.includes(name)) {
    throw new BerthError("bad-config", `context "${name}" not found. Available: ${names.join(", ") || "none"}`);
  }
  config.setCurrentContext(name);
}

/**
 * Rejects proxies, and login methods that prompt the user or run another program. Berth's image contains no such
 * programs, and the CLI leaves them to kubectl.
 */
function rejectUnsupported(config: KubeConfig, isInteractive: boolean): void {
  const reject = (problem: string, remedy: string): never => {
    const reason = isInteractive ? "requires kubectl. Add kubectl to your PATH" : `is not supported. ${remedy}`;
    throw new BerthError("bad-config", `the kubeconfig ${problem}, which ${reason}`);
  };
  if (config.getCurrentCluster()?.proxyUrl) reject("sets proxy-url", "Remove it");
  const { exec, authProvider } = config.getCurrentUser() ?? {};
  const remedy = "Use a token, a token file or a client certificate";
  if (exec) {
    if (!isInteractive || exec.interactiveMode === "Always") reject("user authenticates with exec", remedy);
  } else if (authProvider && !authProvider.config?.tokenFile) {
    reject(`user authenticates with auth-provider ${authProvider.name}`, remedy);
  }
}

function checkTokenFile(config: KubeConfig): void {
  const file = config.getCurrentUser()?.authProvider?.config?.tokenFile;
  if (!file) return;
  try {
    accessSync(file, constants.R_OK);
  } catch (thrown) {
    const { message } = BerthError.from(thrown);
    throw new BerthError("bad-config", `cannot read the kubeconfig user's token file: ${message}`, { cause: thrown });
  }
}

function isInCluster(): boolean {
  const token = "/var/run/secrets/kubernetes.io/serviceaccount/token";
  return Boolean(process.env["KUBERNETES_SERVICE_HOST"]) && existsSync(token);
}

/**
 * Returns the files in KUBECONFIG (or else ~/.kube/config) that exist, as kubectl does. If none of those in KUBECONFIG
 * exists, returns them all so that the error can name them.
 */
function defaultFiles(): readonly string[] {
  const { KUBECONFIG = "", HOME } = process.env;
  const fromEnvironment = KUBECONFIG.split(delimiter).filter((file) => file !== "");
  const found = (fromEnvironment.length > 0 ? fromEnvironment : [join(HOME || homedir(), ".kube", "config")]).filter(
    (file) => existsSync(file),
  );
  return found.length > 0 ? found : fromEnvironment;
}

/**
 * Adds support for `tokenFile` (client-go, tools/clientcmd/api/v1), which client-node misses because it looks for
 * `token-file`. The file is registered as an auth provider, as for a pod's service account, so that client-node rereads
 * it. As in client-go, the file takes precedence over `token`, and a relative path is resolved from the kubeconfig's
 * directory.
 */
function addTokenFiles(config: KubeConfig, kubeconfig: string, users: Json | undefined): void {
  for (const { name, user } of items(users).map(fields)) {
    const path = asText(fields(user)["tokenFile"]) ?? "";
    if (path === "") continue;
    const tokenFile = resolve(dirname(kubeconfig), path);
    const authProvider = { name: "tokenFile", config: { tokenFile } };
    config.users = config.users.map((entry) => (entry.name === name ? { ...entry, token: "", authProvider } : entry));
  }
}
