import { describe, expect, test } from "@jest/globals";
import type { Json } from "../../../lib/model/decode.ts";
import * as field from "../../../lib/model/field.ts";

const FIELDS = {
  id: field.named("ID", field.required(field.integer)),
  mode: field.withDefault(field.oneOf("Fast", "Slow"), "Slow"),
  note: field.omitEmpty(field.text),
  feature: field.optionalObject({ retries: field.withDefault(field.integer, 3) }),
  ports: field.nonEmpty(field.list(field.object({ port: field.required(field.integer) }))),
  limits: field.inline({ max: field.integer }),
};
const MINIMAL = { id: 1, mode: "Slow", limits: {} } as const;

describe("parseFields", () => {
  test.each<[string, Json, object]>([
    ["absent fields get their default, or no property", { ID: 1 }, {}],
    ["a value of the wrong type counts as absent", { ID: 1, mode: "fast", note: 7, feature: [], ports: {} }, {}],
    ["an empty block gets its fields' defaults", { ID: 1, feature: {} }, { feature: { retries: 3 } }],
    ["zero is not replaced by the default", { ID: 1, feature: { retries: 0 } }, { feature: { retries: 0 } }],
    ["inline fields are read from the parent", { ID: 1, max: 5, limits: { max: 9 } }, { limits: { max: 5 } }],
  ])("%s", (_, raw, expected) => {
    expect(field.parseFields(FIELDS, raw)).toStrictEqual({ ...MINIMAL, ...expected });
  });

  test.each<[string, Json]>([
    ["a required field is absent", { id: 1 }],
    ["one item of a list is invalid", { ID: 1, ports: [{ port: 80 }, {}] }],
  ])("the object is invalid if %s", (_, raw) => {
    expect(field.parseFields(FIELDS, raw)).toBeUndefined();
  });

  test("an optional object may be absent or null, but not invalid", () => {
    const { parse } = field.optional(field.object(FIELDS));
    expect([undefined, null, {}].map(parse)).toEqual([undefined, undefined, field.INVALID]);
  });
});

describe("fieldsJson", () => {
  test("writes the declared fields in their order and under their JSON names", () => {
    const values = { limits: { max: 5 }, ports: [{ port: 80 }], extra: true, note: "a", mode: "Fast", id: 1 } as const;
    expect(JSON.stringify(field.fieldsJson(FIELDS, values))).toBe(
      '{"ID":1,"mode":"Fast","note":"a","ports":[{"port":80}],"max":5}',
    );
  });

  test("omits undefined values, and empty ones where that is declared", () => {
    const json = field.fieldsJson(FIELDS, { ...MINIMAL, note: "", feature: undefined, ports: [] });
    expect(json).toStrictEqual({ ID: 1, mode: "Slow", ports: [] });
  });
});

test("pickFields copies every declared field, even an absent one, and no others", () => {
  const source = { ...MINIMAL, note: "a", extra: true };
  const expected = { ...MINIMAL, note: "a", feature: undefined, ports: undefined };
  expect(field.pickFields(FIELDS, source)).toStrictEqual(expected);
});
