/** Handles completion requests from shells, including names that are looked up in the cluster. */
import { setTimeout as sleep } from "node:timers/promises";
import type { KubeApi } from "../../lib/kube/api.ts";
import { contextNames } from "../../lib/kube/kubeconfig.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { type Json, parseMeta } from "../../lib/model/decode.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { parseService } from "../../lib/model/service.ts";
import { parseVirtualIP, usedByText } from "../../lib/model/virtual-ip.ts";
import { listItems } from "../cluster/read.ts";
import { connect, type Session } from "../connect/session.ts";
import { escapeControlCharacters } from "../output/text.ts";
import type { Choice, CursorContext } from "./cursor-context.ts";

/** The limit for a whole lookup, including the login. Short, because the user is waiting at the prompt. */
const TIMEOUT_MS = 3_000;

/**
 * Cobra's directives for whether the shell should offer file names (ShellCompDirectiveDefault and
 * ShellCompDirectiveNoFileComp). kubectl understands them too.
 */
const OFFER_FILES = ":0";
const OFFER_NO_FILES = ":4";

/**
 * How to look up the completions of an argument or flag value in the cluster. The key is the placeholder that the help
 * text shows for it, such as "node".
 */
const CLUSTER_LOOKUPS: Readonly<Record<string, (session: Session) => Promise<readonly Choice[]>>> = {
  node: ({ api }) => listNames(api, apiPath("v1", "nodes")),
  namespace: ({ api }) => listNames(api, apiPath("v1", "namespaces")),
  pool: ({ api }) => listNames(api, apiPath(API_VERSION, "ippools")),
  "svc/NAME or address": async ({ api, namespace }) => {
    const lists = await Promise.allSettled([
      listItems(api, apiPath("v1", "services", { namespace })),
      listItems(api, apiPath(API_VERSION, "virtualips")),
    ]);
    const [services = [], vips = []] = lists.map((result) => (result.status === "fulfilled" ? result.value : []));
    return [...services.flatMap(serviceChoice), ...vips.flatMap(addressChoice)];
  },
};

/**
 * Returns one line per completion, with its description after a tab, and a final directive line. Never fails: if the
 * cluster is unreachable, its names are left out.
 */
export async function listCompletions({
  choices,
  placeholder,
  prefix,
  flags,
}: CursorContext): Promise<readonly string[]> {
  const lookup = lookUpChoices(placeholder, flags).catch(() => []);
  const all = [...choices, ...(await Promise.race([lookup, sleep(TIMEOUT_MS, [], { ref: false })]))];
  const matching = all.filter(({ text }) => text.startsWith(prefix));
  const lines = matching.map(({ text, description }) =>
    description === ""
      ? escapeControlCharacters(text)
      : `${escapeControlCharacters(text)}\t${escapeControlCharacters(description)}`,
  );
  return [...lines, placeholder.startsWith("file") ? OFFER_FILES : OFFER_NO_FILES];
}

async function lookUpChoices(placeholder: string, flags: CursorContext["flags"]): Promise<readonly Choice[]> {
  if (placeholder === "context") return contextNames(flags["kubeconfig"]).map((text) => ({ text, description: "" }));
  return (
    (await CLUSTER_LOOKUPS[placeholder]?.(
      await connect({ ...flags, requestTimeout: TIMEOUT_MS }, { canPrompt: false }),
    )) ?? []
  );
}

async function listNames(api: KubeApi, path: string): Promise<readonly Choice[]> {
  return (await listItems(api, path)).flatMap((raw) => {
    const name = parseMeta(raw)?.name;
    return name === undefined ? [] : [{ text: name, description: "" }];
  });
}

function serviceChoice(raw: Json): readonly Choice[] {
  const service = parseService(raw);
  if (service?.type !== "LoadBalancer") return [];
  return [{ text: `svc/${service.meta.name}`, description: service.ingress.map(({ ip }) => ip).join(" and ") }];
}

function addressChoice(raw: Json): readonly Choice[] {
  const vip = parseVirtualIP(raw);
  return vip === undefined ? [] : [{ text: vip.address, description: usedByText(vip.services) }];
}
