/** The version of this build. */

/** Defined at build time by scripts/image/bundle.ts. */
declare const BERTH_VERSION: string | undefined;

export const version = typeof BERTH_VERSION === "undefined" ? "from source" : BERTH_VERSION;
