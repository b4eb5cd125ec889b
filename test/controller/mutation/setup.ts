/** Jest setup file that replaces the real module with the mutated one for all later imports. */
import { join } from "node:path";
import { jest } from "@jest/globals";
import { MUTATIONS } from "./mutations.ts";

const mutation = MUTATIONS.find(({ invariant }) => invariant === process.env["BERTH_MUTATION"]);
if (mutation === undefined) throw new Error(`no such invariant: ${process.env["BERTH_MUTATION"]}`);
const path = join(import.meta.dirname, "../../..", mutation.module);
const real: object = await import(path);
jest.unstable_mockModule(path, () => ({ ...real, ...mutation.mutate(real) }));
