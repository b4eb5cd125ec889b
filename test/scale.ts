/** The test runner's `Depth` (scripts/testing/depths.ts). A file that is run directly runs in full. */
const depth = process.env["BERTH_SIM"];

export const RUNS_LONG_TESTS = depth !== "part";

/** Whether simulations and fuzzers run with all their seeds and sizes. */
export const IS_FULL = depth !== "part" && depth !== "main";
