/** Reads the configuration of another load balancer (a "product") from files, standard input or the cluster. */
import { readFileSync } from "node:fs";
import { ignoreNotFound } from "../../controller/io/writes.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { fields, items } from "../../lib/model/decode.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Product } from "../import/import.ts";
import type { SourceFile } from "../import/input/find.ts";

/**
 * The API paths of each product's configuration, in the versions that are in use. Paths that the cluster does not have
 * are skipped.
 */
const CONFIG_PATHS: Readonly<Record<Product, readonly string[]>> = {
  metallb: [
    "/apis/metallb.io/v1beta1/ipaddresspools",
    "/apis/metallb.io/v1beta1/l2advertisements",
    "/apis/metallb.io/v1beta1/bgpadvertisements",
    "/apis/metallb.io/v1beta1/addresspools",
  ],
  openelb: ["/apis/network.kubesphere.io/v1alpha2/eips"],
  purelb: [
    "/apis/purelb.io/v2/servicegroups",
    "/apis/purelb.io/v1/servicegroups",
    "/apis/purelb.io/v2/lbnodeagents",
    "/apis/purelb.io/v1/lbnodeagents",
  ],
  "kube-vip": ["/api/v1/namespaces/kube-system/configmaps", "/apis/apps/v1/namespaces/kube-system/daemonsets"],
};

export const PRODUCTS = Object.keys(CONFIG_PATHS) as readonly Product[];

/** `-` is standard input. */
export function readFiles(names: readonly string[]): readonly SourceFile[] {
  return names.map((name) => {
    try {
      return { name: name === "-" ? "standard input" : name, content: readFileSync(name === "-" ? 0 : name) };
    } catch (thrown) {
      throw new BerthError("bad-flag", `cannot read ${name}: ${BerthError.from(thrown).message}`, { cause: thrown });
    }
  });
}

/** Throws "not-found" if the cluster has no configuration for the product. */
export async function readProductConfig(api: KubeApi, product: Product): Promise<readonly SourceFile[]> {
  const read = async (path: string): Promise<readonly SourceFile[]> => {
    const list = await ignoreNotFound(api.get(path));
    return items(fields(list)["items"]).length === 0 ? [] : [{ name: path, content: JSON.stringify(list) }];
  };
  const [config, services] = await Promise.all([
    Promise.all(CONFIG_PATHS[product].map(read)),
    read("/api/v1/services"),
  ]);
  if (config.flat().length > 0) return [...config.flat(), ...services];
  const remedy = "Use --context to select another cluster, or pass the files it was installed from";
  throw new BerthError("not-found", `no ${product} configuration found in this cluster. ${remedy}`);
}
