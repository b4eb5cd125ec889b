import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";

test("the speakers' message of a conflict begins with the MAC, as the controller reads it", () => {
  const source = readFileSync(new URL("../../../speaker/election/conditions.ts", import.meta.url), "utf8");
  expect(source).toMatch(
    /const message = `\$\{state\.foreignHost\.mac\}, [^`]*`;\s*return \{ type: "Conflict", status: "True"/,
  );
});
