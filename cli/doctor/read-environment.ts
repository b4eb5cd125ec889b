/**
 * Reads the Kubernetes version, kube-proxy's settings and all DaemonSets for `kubectl berth doctor`. `fields` and
 * `items` read a JSON value as an object or a list, which is empty if the value has another type.
 */
import { load } from "js-yaml";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath, objectKey } from "../../lib/kube/path.ts";
import { asBoolean, asText, fields, items, type Json, parseMeta } from "../../lib/model/decode.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { listItems, unlessForbidden } from "../cluster/read.ts";
import type { ClusterEnvironment, DaemonSet } from "./checks.ts";

export async function readClusterEnvironment(api: KubeApi): Promise<ClusterEnvironment> {
  const [version, proxy, daemonSets, pools] = await Promise.all([
    api.get("/version"),
    unlessForbidden(
      ignoreNotFound(api.get(apiPath("v1", "configmaps", { namespace: "kube-system", name: "kube-proxy" }))),
    ),
    unlessForbidden(listItems(api, apiPath("apps/v1", "daemonsets"))),
    ignoreNotFound(api.get(apiPath(API_VERSION, "ippools"), { query: { limit: "1" } })),
  ]);
  return {
    version: asText(fields(version)["gitVersion"]) ?? "",
    proxy: proxy === undefined ? undefined : parseKubeProxyConfig(proxy),
    daemonSets: daemonSets?.flatMap(parseDaemonSet),
    /** Berth counts as installed if the API server knows its IPPool CRD. */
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
