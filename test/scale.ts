/** Only `make check`, which must finish within a minute, skips the long tests and runs fewer simulations. */
export const IS_FULL = process.env["BERTH_SIM"] !== "part";
