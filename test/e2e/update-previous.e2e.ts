import { describe } from "@jest/globals";
import { RELEASED_COMMITS } from "../lab/toolchain/released.ts";
import { testUpdateFrom } from "./update-from.ts";

describe.each(RELEASED_COMMITS.slice(2, -1))("an update from %s", (commit) => testUpdateFrom(commit));
