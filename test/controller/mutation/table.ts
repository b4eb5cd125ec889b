/** All controller mutations: each allocation rule, how it is broken, and the test that must detect it. */

import { ALLOCATION_MUTATIONS, RETENTION_MUTATIONS } from "./allocation.ts";
import { LIMIT_MUTATIONS } from "./limits.ts";
import type { Mutation } from "./mutation.ts";
import { RECORD_MUTATIONS } from "./records.ts";
import { CONFLICT_MUTATIONS, SHARING_MUTATIONS } from "./sharing-and-conflicts.ts";
import { WRITE_MUTATIONS } from "./writes.ts";

export const MUTATIONS: readonly Mutation[] = [
  ...ALLOCATION_MUTATIONS,
  ...RETENTION_MUTATIONS,
  ...LIMIT_MUTATIONS,
  ...RECORD_MUTATIONS,
  ...SHARING_MUTATIONS,
  ...CONFLICT_MUTATIONS,
  ...WRITE_MUTATIONS,
];
