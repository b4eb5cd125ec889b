/** All controller mutations: each allocation rule, how it is broken, and the test that must detect it. */
import type { Broken } from "./broken.ts";
import { GIVING, KEEPING } from "./giving.ts";
import { LIMITS } from "./limits.ts";
import { RECORDED } from "./recorded.ts";
import { CONFLICTS, SHARING } from "./using.ts";
import { WRITES } from "./writing.ts";

export const BROKEN: readonly Broken[] = [
  ...GIVING,
  ...KEEPING,
  ...LIMITS,
  ...RECORDED,
  ...SHARING,
  ...CONFLICTS,
  ...WRITES,
];
