/**
 * `make test` runs all simulations. `make check`, which must finish within a minute, and a single test file run only a
 * subset.
 */
export const IS_FULL = process.env["BERTH_SIM"] === "full";
