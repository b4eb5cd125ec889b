/** All controller mutations: each allocation rule, how it is broken, and the test that must detect it. */
import type { Mutation } from "./broken.ts";
import { ALLOCATION_MUTATIONS, RETENTION_MUTATIONS } from "./giving.ts";
import { LIMIT_MUTATIONS } from "./limits.ts";
import { RECORD_MUTATIONS } from "./recorded.ts";
import { CONFLICT_MUTATIONS, SHARING_MUTATIONS } from "./using.ts";
import { WRITE_MUTATIONS } from "./writing.ts";

export const MUTATIONS: readonly Mutation[] = [
  ...ALLOCATION_MUTATIONS,
  ...RETENTION_MUTATIONS,
  ...LIMIT_MUTATIONS,
  ...RECORD_MUTATIONS,
  ...SHARING_MUTATIONS,
  ...CONFLICT_MUTATIONS,
  ...WRITE_MUTATIONS,
];
