/** Reads what `doctor` checks besides the snapshot: the rest of the cluster, and Berth's own workloads. */

import { load } from "js-yaml";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath, objectKey } from "../../lib/kube/path.ts";
import { asBoolean, asText, fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { listItems, unlessForbidden } from "../cluster/read.ts";
import type { ClusterEnvironment, DaemonSet } from "./checks.ts";
import { type Finding, skipped } from "./finding.ts";
import { checkRollouts } from "./rollout.ts";

const BERTH_SELECTOR = { labelSelector: "app.kubernetes.io/name=berth" };

export async function readClusterEnvironment(api: KubeApi): Promise<ClusterEnvironment> {
  const [version, proxy, daemonSets, pools] = await Promise.all([
    api.get("/version"),
    unlessForbidden(
      ignoreNotFound(api.get(apiPath("v1", "configmaps", { namespace: "kube-system", name: "kube-proxy" }))),
    ),
    unlessForbidden(listItems(api, apiPath("apps/v1", "daemonsets"))),
    ignoreNotFound(api.get(apiPath(API_VERSION, "ippools"), { query: { limit: "1" } })),
  ]);
  const gitVersion = asText(fields(version)["gitVersion"]) ?? "";
  const k3sNodes = gitVersion.includes("+k3s") ? await unlessForbidden(listItems(api, apiPath("v1", "nodes"))) : [];
  return {
    version: gitVersion,
    proxy: proxy === undefined ? findK3sIpvs(k3sNodes ?? []) : parseKubeProxyConfig(proxy),
    daemonSets: daemonSets?.flatMap(parseDaemonSet),
    isInstalled: pools !== undefined,
  };
}

function parseDaemonSet(raw: Json): readonly DaemonSet[] {
  const meta = parseMeta(raw);
  if (meta === undefined) return [];
  const template = fields(fields(fields(raw)["spec"])["template"]);
  const containers = items(fields(template["spec"])["containers"]).map(fields);
  const images = containers.flatMap(({ image }) => asText(image) ?? []);
  const variables = containers.flatMap(({ env }) => items(env).map(fields));
  const env = variables.map(({ name, value }) => `${asText(name)}=${asText(value) ?? ""}`);
  return [{ name: objectKey(meta.namespace, meta.name), images, env }];
}

/** Expects kubeadm's layout, in which the ConfigMap holds the configuration file as text. */
function parseKubeProxyConfig(configMap: Json): ClusterEnvironment["proxy"] {
  const text = asText(fields(fields(configMap)["data"])["config.conf"]);
  if (!text) return undefined;
  try {
    const config = fields(load(text) as Json);
    return { mode: asText(config["mode"]) ?? "", strictARP: asBoolean(fields(config["ipvs"])["strictARP"]) === true };
  } catch {
    return undefined;
  }
}

/**
 * k3s embeds kube-proxy, and publishes each node's arguments, including those from its config.yaml, as a JSON list. It
 * splits `--flag=value` into two items. Without the flag the mode is unknown, since kube-proxy may have its own file.
 */
function findK3sIpvs(nodes: readonly Json[]): ClusterEnvironment["proxy"] {
  const withIpvs = nodes
    .map((node) => parseMeta(node)?.annotations["k3s.io/node-args"] ?? "")
    .filter((args) => /proxy-mode(=|",")ipvs"/.test(args));
  const strictARP = withIpvs.every((args) => /ipvs-strict-arp(?!(=|",")(false|f|0)")/i.test(args));
  return withIpvs.length === 0 ? undefined : { mode: "ipvs", strictARP };
}

/** @param namespace The namespace in which Berth is installed. */
export async function checkBerthRollouts(api: KubeApi, namespace: string): Promise<readonly Finding[]> {
  const list = (apiVersion: string, resource: string, query: Readonly<Record<string, string>> = BERTH_SELECTOR) =>
    listItems(api, apiPath(apiVersion, resource, { namespace }), query);
  const lists = await unlessForbidden(
    Promise.all([
      list("apps/v1", "daemonsets"),
      list("apps/v1", "deployments"),
      list("v1", "pods"),
      list("v1", "events", { fieldSelector: "type=Warning" }),
    ]),
  );
  if (lists === undefined) {
    const permission = `permission to list DaemonSets, Deployments, pods and events in ${namespace}`;
    return [skipped(`Berth's pods were not checked: you need ${permission}`)];
  }
  const [daemonSets, deployments, pods, warnings] = lists;
  return checkRollouts({ daemonSets, deployments, pods, warnings });
}
