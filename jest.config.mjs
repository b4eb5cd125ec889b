export default {
  testEnvironment: "<rootDir>/test/jest-environment.ts",
  extensionsToTreatAsEsm: [".ts"],
  transform: {
    "^.+\\.ts$": [
      "@swc/jest",
      { jsc: { target: "es2024", parser: { syntax: "typescript" } }, module: { type: "es6" } },
    ],
  },
  // Unit tests never wait on a real clock, but the machine may be under load.
  testTimeout: 60_000,
  testMatch: ["<rootDir>/test/**/*.test.ts"],
  // The lab's two Go modules have no package.json, but jest-haste-map would still crawl their caches.
  modulePathIgnorePatterns: ["<rootDir>/build/(?!test)"],
};
