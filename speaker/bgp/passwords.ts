/** Takes a TCP MD5 password from a Secret, and explains why there is none. No message contains the password. */
import { asText, fields, type Json } from "../../lib/model/decode.ts";
import { fail, ok, type Result } from "../../lib/runtime/result.ts";

/** TCP_MD5SIG_MAXKEYLEN in Linux. */
const PASSWORD_MAX_BYTES = 80;

export interface SecretProblem {
  readonly reason: "Connecting" | "SecretForbidden" | "SecretNotFound" | "SecretInvalid" | "SecretUnavailable";
  readonly message: string;
}

/** At least one of the two is set. With both, the password is the last one that was known. */
export interface PasswordState {
  readonly password: string | undefined;
  readonly problem: SecretProblem | undefined;
}

export interface SecretName {
  readonly namespace: string;
  readonly name: string;
}

/** A line break at the end, which `echo` and editors add, is not part of the password. */
export function parsePassword(raw: Json, { namespace, name }: SecretName): Result<string, SecretProblem> {
  const encoded = asText(fields(fields(raw)["data"])["password"]);
  const password = Buffer.from(encoded ?? "", "base64")
    .toString("latin1")
    .replace(/\r?\n$/, "");
  const invalid = (text: string) =>
    fail<SecretProblem>({ reason: "SecretInvalid", message: `Secret ${namespace}/${name} ${text}` });
  if (password === "") return invalid('has no key "password", or it is empty. Set it to the BGP password');
  if (password.length > PASSWORD_MAX_BYTES)
    return invalid(`has a password longer than ${PASSWORD_MAX_BYTES} bytes, the limit of TCP MD5. Use a shorter one`);
  return ok(password);
}

export function secretPending({ namespace, name }: SecretName): SecretProblem {
  return { reason: "Connecting", message: `the speaker is reading Secret ${namespace}/${name}` };
}

export function secretUnavailable({ namespace, name }: SecretName): SecretProblem {
  const message = `the API server failed to return Secret ${namespace}/${name}. Check the API server's health`;
  return { reason: "SecretUnavailable", message };
}

export function secretNotFound({ namespace, name }: SecretName): SecretProblem {
  const command = `kubectl -n ${namespace} create secret generic ${name} --from-literal=password=PASSWORD`;
  return { reason: "SecretNotFound", message: `Secret ${namespace}/${name} does not exist. Run: ${command}` };
}

export function secretForbidden({ namespace, name }: SecretName): SecretProblem {
  const role = `berth-secret-${name}`;
  const commands = [
    `kubectl -n ${namespace} create role ${role} --verb=list,watch --resource=secrets --resource-name=${name}`,
    `kubectl -n ${namespace} create rolebinding ${role} --role=${role} --serviceaccount=${namespace}:berth-speaker`,
  ];
  const remedy = `Add it to the Helm value bgp.passwordSecrets, or run: ${commands.join(" && ")}`;
  return { reason: "SecretForbidden", message: `the speaker may not read Secret ${namespace}/${name}. ${remedy}` };
}
