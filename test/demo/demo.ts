/** `make demo`. All output comes from a real cluster, which keeps running afterwards. */
import { installBerth } from "./common.ts";
import { demoLayer2 } from "./layer2.ts";

await demoLayer2(await installBerth());
