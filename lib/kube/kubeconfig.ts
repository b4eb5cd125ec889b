/**
 * How a program finds the API server and logs in to it: client-node's KubeConfig, less what the image has no program for. A deep
 * import, because the package's index loads every model of the Kubernetes API.
 */
import { accessSync, constants, existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { load as parseYaml } from "js-yaml";
import { asText, fields, items, type Json } from "../model/decode.ts";
import { BerthError } from "../runtime/errors.ts";

export interface KubeConfigOptions {
  /** Instead of the kubeconfig's current one. */
  readonly context?: string | undefined;
  /**
   * The program runs where a person works: ways to log in that run another program are open to it, and as with kubectl a pod's account counts only
   * where there is no kubeconfig.
   */
  readonly isInteractive?: boolean;
}

/**
 * The configuration of a program: the given kubeconfig file, else the pod's service account, else KUBECONFIG or
 * ~/.kube/config. Throws "bad-config" when there is none of them, when it cannot be read, names no cluster, or asks for a proxy or another program.
 */
export function loadKubeConfig(kubeconfig: string | undefined, options: KubeConfigOptions = {}): KubeConfig {
  // client-node would then go to port 8080 of this machine.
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
  if (cluster.proxyUrl) throw new BerthError("bad-config", "proxy-url in the kubeconfig is not supported");
  rejectUnsupportedAuth(config, options.isInteractive === true);
  checkTokenFile(config);
  return config;
}

/** What a person may choose from; also where nothing is chosen yet. */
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
    // The parser shows the lines around a mistake, after the first of its message: a token may be among them. So it is no cause, either.
    const [message] = BerthError.from(thrown).message.split("\n");
    throw new BerthError("bad-config", `cannot read the kubeconfig ${files.join(", ")}: ${message}`);
  }
}

function readFile(file: string): KubeConfig {
  const config = new KubeConfig();
  config.loadFromFile(file);
  addTokenFiles(config, file);
  return config;
}

/** As kubectl does it: what an earlier file says counts. client-node takes the last current context, and so another cluster. */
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

/** Ways to log in that run another program, which the image does not have, or ask a person. */
function rejectUnsupportedAuth(config: KubeConfig, allowExec: boolean): void {
  const user = config.getCurrentUser();
  const provider = user?.authProvider;
  if (user?.exec && allowExec) return;
  const method = user?.exec
    ? "exec"
    : provider && !provider.config?.tokenFile
      ? `auth-provider ${provider.name}`
      : undefined;
  if (method === undefined) return;
  const remedy = "Use a token, a token file or a client certificate";
  throw new BerthError(
    "bad-config",
    `the kubeconfig user authenticates with ${method}, which is not supported. ${remedy}`,
  );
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

/** Of the files in KUBECONFIG those that are there, as for kubectl; but where none is, all of them, so that they are named. */
function defaultFiles(): readonly string[] {
  const { KUBECONFIG = "", HOME } = process.env;
  const fromEnvironment = KUBECONFIG.split(delimiter).filter((file) => file !== "");
  const found = (fromEnvironment.length > 0 ? fromEnvironment : [join(HOME || homedir(), ".kube", "config")]).filter(
    (file) => existsSync(file),
  );
  return found.length > 0 ? found : fromEnvironment;
}

/**
 * client-node looks for a user's `token-file`, but the field is `tokenFile` (client-go, tools/clientcmd/api/v1). What it reads again when it
 * changes is the file of an auth provider, as for a pod's service account. As in client-go the file counts before a `token`, and a relative path
 * from the kubeconfig's folder.
 */
function addTokenFiles(config: KubeConfig, kubeconfig: string): void {
  const users = items(fields(parseYaml(readFileSync(kubeconfig, "utf8")) as Json)["users"]).map(fields);
  for (const { name, user } of users) {
    const path = asText(fields(user)["tokenFile"]) ?? "";
    if (path === "") continue;
    const tokenFile = resolve(dirname(kubeconfig), path);
    const authProvider = { name: "tokenFile", config: { tokenFile } };
    config.users = config.users.map((entry) => (entry.name === name ? { ...entry, token: "", authProvider } : entry));
  }
}
