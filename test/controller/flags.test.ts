import { describe, expect, test } from "@jest/globals";
import { controllerCommand, readControllerFlags } from "../../controller/flags.ts";

describe("flags", () => {
  const read = (...args: readonly string[]) =>
    readControllerFlags(
      ["node", "controller", ...args],
      controllerCommand()
        .exitOverride()
        .configureOutput({ writeErr: () => {} }),
    );

  test("have defaults", () => {
    expect(read()).toMatchObject({
      classLess: true,
      concurrency: 32,
      leaseSeconds: 10,
      healthPort: 7472,
      logLevel: "info",
    });
  });

  test("take the given values", () => {
    expect(read("--class-less=false", "--concurrency", "4", "--health-port", "8080")).toMatchObject({
      classLess: false,
      concurrency: 4,
      healthPort: 8080,
    });
  });

  test.each([
    ["--class-less=maybe", "true or false"],
    ["--lease-seconds=9", "10 to 60"],
    ["--lease-seconds=61", "10 to 60"],
    ["--concurrency=0", "1 to 256"],
    ["--health-port=70000", "1 to 65535"],
    ["--health-port=x", "1 to 65535"],
    ["--log-level=loud", "Allowed choices"],
    ["--namespace=", "must not be empty"],
    ["--nonsense", "unknown option"],
  ])("rejects %s and names the flag", (flag, text) => {
    expect(() => read(flag)).toThrow(text);
    expect(() => read(flag)).toThrow(flag.split("=")[0] ?? "");
  });

  test("are all documented with their environment variable", () => {
    for (const option of controllerCommand().options.filter(({ long }) => long !== "--version"))
      expect([option.long, option.envVar, option.description.length > 10]).toEqual([
        option.long,
        expect.stringMatching(/^(BERTH|POD|NODE)_/),
        true,
      ]);
  });
});
