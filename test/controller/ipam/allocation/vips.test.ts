import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";

test("parses the MAC at the start of a speaker's conflict message", () => {
  const source = readFileSync(new URL("../../../../speaker/layer2/election/conditions.ts", import.meta.url), "utf8");
  expect(source).toMatch(
    /const message = `\$\{state\.foreignHost\.mac\}, [^`]*`;\s*return \{ type: "Conflict", status: "True"/,
  );
});
