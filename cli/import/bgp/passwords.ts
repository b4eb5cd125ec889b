/** Plans the Secrets for BGP passwords. The user's own kubectl commands copy them, so that no password is printed. */
import { shellQuote } from "../../output/text.ts";
import { addNote, type Report } from "../input/report.ts";
import { isValidName, uniqueValidName } from "../pools/pools.ts";

export interface PasswordSource {
  /** Equal for peers that can share a Secret. It may contain the password, so it must never be printed. */
  readonly identity: string;
  /** Where kubectl can read the password. `template` is a Go template, and `namespace` is "" for cluster scope. */
  readonly object?: { namespace: string; resource: string; name: string; template: string } | undefined;
}

/** Secrets by the identity of their password. */
export type PasswordSecrets = Map<string, { readonly name: string; readonly command: string }>;

/** The Secret that deploy/optional/bgp-passwords.yaml covers. */
const DEFAULT_SECRET = "bgp-password";

/** Returns the name of the Secret for the password, and adds that Secret to `secrets` if it is new. */
export function planSecret(report: Report, subject: string, source: PasswordSource, secrets: PasswordSecrets): string {
  const existing = secrets.get(source.identity);
  if (existing !== undefined) return existing.name;
  const name = uniqueValidName(DEFAULT_SECRET, new Set([...secrets.values()].map((secret) => secret.name)));
  const variable = name.toUpperCase().replaceAll("-", "_");
  const create = `kubectl -n berth-system create secret generic ${name}`;
  const read = readCommand(source);
  const command =
    read === undefined
      ? `${create} --from-literal=password="\${${variable}:?}"`
      : `${read} | ${create} --from-file=password=/dev/stdin`;
  secrets.set(source.identity, { name, command });
  const setVariable = read === undefined ? `set the shell variable ${variable} to the password, and ` : "";
  const edit = name === DEFAULT_SECRET ? "" : `add ${name} to resourceNames in that file first, or `;
  const text = `Needs its password in Secret ${name}. After installing Berth, ${setVariable}run the command for it at the end of the output. To let the speakers read it, run \`kubectl apply -f deploy/optional/bgp-passwords.yaml\` (${edit}with Helm, add ${name} to the value bgp.passwordSecrets instead)`;
  addNote(report, subject, text);
  return name;
}

/** Returns undefined unless the password is in an object that can exist in a cluster. */
function readCommand({ object }: PasswordSource): string | undefined {
  if (object === undefined) return undefined;
  const { namespace, resource, name, template } = object;
  if (!isValidName(name) || (namespace !== "" && !isValidName(namespace))) return undefined;
  const scope = namespace === "" ? [] : ["-n", namespace];
  return ["kubectl", ...scope, "get", resource, name, "-o", `go-template=${template}`].map(shellQuote).join(" ");
}
