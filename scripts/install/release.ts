/** Reads, installs and upgrades the Helm release that `make install` manages. */
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { DEFAULT_NAMESPACE } from "../../cli/cluster/read.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { asText, fields, items, type Json, parseMeta, textMap, texts } from "../../lib/model/decode.ts";
import type { IPPool } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import { root } from "../image/names.ts";
import type { Pool } from "./checks.ts";
import type { Tools } from "./commands.ts";
import { IMPORTED, type ImageSource } from "./image.ts";

/**
 * Marks the release as ours. The value is "existing" for INSTALL_IMAGE, "http" for a plain HTTP registry, and otherwise
 * "true". Helm keeps release labels through upgrades.
 */
const LABEL = "berth.dev/make-install";
const TRIAL_LABEL = "berth.dev/trial";
const RELEASE = ["berth", `--namespace=${DEFAULT_NAMESPACE}`];

const LIST = ["list", "--deployed", "--failed", "--pending", "--filter=^berth$", "--output=json", ...RELEASE.slice(1)];

export const DEFAULT_POOL = { name: "default" };

export interface Release {
  readonly pools: Json | undefined;
  /** False if Helm failed, perhaps before it created the pools. */
  readonly isDeployed: boolean;
  readonly isTrial: boolean;
  readonly tag: string;
  readonly source: ImageSource;
}

/** Returns undefined if Berth is not installed. Throws "conflict" if it was installed in another way, or is pending. */
export async function readRelease(api: KubeApi, { helm }: Tools): Promise<Release | undefined> {
  const find = async (...flags: readonly string[]) => items(JSON.parse(await helm([...LIST, ...flags])))[0];
  const withPlainHttp = await find(`--selector=${LABEL}=http`);
  const isPlainHttp = withPlainHttp !== undefined;
  const withExistingImage = await find(`--selector=${LABEL}=existing`);
  const ours = withPlainHttp ?? withExistingImage ?? (await find(`--selector=${LABEL}=true`));
  if (ours !== undefined) {
    // Helm leaves the release pending if it is killed, as when an SSH connection drops, and then refuses to upgrade it.
    const status = asText(fields(ours)["status"]);
    if (status?.startsWith("pending")) {
      const clear = `helm ${status === "pending-install" ? "uninstall" : "rollback"} ${RELEASE.join(" ")}`;
      const remedy = `Unless Helm is still running, run \`${clear}\` and then make install again`;
      throw new BerthError("conflict", `the Helm release berth is ${status}. ${remedy}`);
    }
    const values = fields(JSON.parse(await helm(["get", "values", ...RELEASE, "--output=json"])));
    const { repository = IMPORTED.repository, tag = "" } = textMap(values["image"]);
    const built: ImageSource =
      repository === IMPORTED.repository ? IMPORTED : { kind: "push", repository, isPlainHttp };
    const source: ImageSource = withExistingImage ? { kind: "existing", repository, tag } : built;
    const isTrial = (await find(`--selector=${TRIAL_LABEL}=true`)) !== undefined;
    return { pools: values["pools"], isDeployed: status === "deployed", isTrial, tag, source };
  }
  const path = apiPath("rbac.authorization.k8s.io/v1", "clusterrolebindings", { name: "berth-speaker" });
  const binding = await ignoreNotFound(api.get(path));
  if (binding === undefined && (await find()) === undefined) return undefined;
  const release = binding === undefined ? "berth" : parseMeta(binding)?.annotations["meta.helm.sh/release-name"];
  const how = release === undefined ? "from a manifest" : `as the Helm release ${release}`;
  const remedy = "Upgrade it in that way (docs/install.md#upgrade), or uninstall it first";
  throw new BerthError("conflict", `Berth is already installed ${how}, not by make install. ${remedy}`);
}

/**
 * Returns the chart's `pools`. Addresses that were edited with kubectl are kept, and deleted pools stay deleted, although
 * the chart would undo both. POOL replaces the `target` pool's addresses of the IP families that it names.
 */
export function planPools(
  release: Release | undefined,
  live: readonly IPPool[],
  pool: Pool | undefined,
  target = DEFAULT_POOL,
) {
  const withLiveAddresses = (entry: Json): Record<string, Json | undefined> => {
    const spec = live.find(({ meta }) => meta.name === fields(entry)["name"])?.raw;
    if (spec === undefined) return fields(entry);
    return { ...fields(entry), addresses: spec["addresses"], dhcp: spec["dhcp"], dynamicIPv6: spec["dynamicIPv6"] };
  };
  const stored = items(release?.pools).map(withLiveAddresses);
  const pools = stored.filter(({ name }) => !release?.isDeployed || live.some(({ meta }) => meta.name === name));
  const deleted = stored.filter((entry) => !pools.includes(entry)).map(({ name }) => `${name}`);
  if (pool === undefined)
    return { pools: Array.isArray(release?.pools) ? pools : undefined, deleted, isChanged: false };
  const before = pools.find(({ name }) => name === target.name) ?? withLiveAddresses(target);
  const families = pool === "dhcp" ? [4] : pool.map(({ range }) => range.family);
  const kept = texts(before["addresses"]).filter((text) => !families.includes(text.includes(":") ? 6 : 4));
  const addresses = [...(pool === "dhcp" ? [] : pool.map(({ text }) => text)), ...kept];
  const dhcp = pool === "dhcp" ? (before["dhcp"] ?? {}) : families.includes(4) ? undefined : before["dhcp"];
  const after: typeof before = { ...before, addresses: addresses.length > 0 ? addresses : undefined, dhcp };
  const isSame = isDeepStrictEqual(
    [texts(before["addresses"]).toSorted(), before["dhcp"]],
    [addresses.toSorted(), dhcp],
  );
  return {
    pools: pools.includes(before) ? pools.with(pools.indexOf(before), after) : [...pools, after],
    deleted: deleted.filter((name) => name !== target.name),
    isChanged: !isSame,
  };
}

/**
 * Switches pools between static addresses and DHCP. The chart's server-side apply cannot remove a field that was edited
 * with kubectl, and the CRD rejects a pool with both or with neither.
 */
export async function removeReplacedFields(
  api: KubeApi,
  live: readonly IPPool[],
  planned: ReturnType<typeof planPools>,
) {
  for (const { name, addresses = null, dhcp = null } of planned.pools ?? []) {
    const spec = live.find(({ meta }) => meta.name === name)?.raw;
    if (!(spec?.["addresses"] && !addresses) && !(spec?.["dhcp"] && !dhcp)) continue;
    const path = apiPath(API_VERSION, "ippools", { name: `${name}` });
    const fieldManager = "berth-install";
    const patched = await api.patch(path, "merge", { spec: { addresses, dhcp } }, { query: { fieldManager } });
    // Owning the new field would obstruct a later helm upgrade in the same way.
    const managers = items(fields(fields(patched)["metadata"])["managedFields"]).map((one) => fields(one)["manager"]);
    const entry = `/metadata/managedFields/${managers.indexOf(fieldManager)}`;
    const release = [
      { op: "test", path: `${entry}/manager`, value: fieldManager },
      { op: "remove", path: entry },
    ];
    if (managers.includes(fieldManager)) await api.patch(path, "json", release);
  }
}

interface Change {
  readonly isNew: boolean;
  readonly isTrial: boolean;
  readonly source: ImageSource;
  readonly tag: string;
  readonly values: object;
}

/** Helm does not wait for the speakers, because it would time out while a node is off. */
export async function applyRelease(
  { kubectl, helm }: Tools,
  { isNew, isTrial, source, tag, values }: Change,
): Promise<void> {
  console.log(`${isNew ? "Installing" : "Upgrading"} the Helm release berth in ${DEFAULT_NAMESPACE}`);
  // Helm 3's --create-namespace would not set this label.
  const metadata = { name: DEFAULT_NAMESPACE, labels: { "pod-security.kubernetes.io/enforce": "privileged" } };
  const namespace = JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata });
  if (isNew) await kubectl(["apply", "--server-side", "--filename=-"], namespace);
  const image = { repository: source.repository, tag };
  const label = source.kind === "existing" ? "existing" : source.kind === "push" && source.isPlainHttp ? "http" : true;
  const flags = ["--install", "--reset-then-reuse-values", `--labels=${LABEL}=${label},${TRIAL_LABEL}=${isTrial}`];
  const input = JSON.stringify({ ...values, image });
  // After Ctrl+C, Helm needs its output pipes until it has marked the release as failed. A pending one blocks upgrades.
  const outliveHelm = (): void => {};
  process.on("SIGINT", outliveHelm);
  await helm(["upgrade", ...RELEASE, join(root, "charts/berth"), ...flags, "--values=-"], input);
  process.off("SIGINT", outliveHelm);
}
