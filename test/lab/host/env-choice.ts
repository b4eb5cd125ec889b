import { BerthError } from "../../../lib/runtime/errors.ts";

/** Returns an environment variable that must be one of `values`, or undefined if it is unset. */
export function envChoice<T extends string>(name: string, values: readonly T[]): T | undefined {
  const wanted = process.env[name];
  if (wanted === undefined) return undefined;
  const found = values.find((value) => value === wanted);
  if (found === undefined)
    throw new BerthError("bad-flag", `invalid ${name} "${wanted}". Expected one of: ${values.join(", ")}`);
  return found;
}
