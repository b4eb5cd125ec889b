import { expect, test } from "@jest/globals";
import { readSteeringReport, STEERING_ANNOTATION } from "../../../lib/model/steering.ts";
import { lease } from "../../speaker/nftables/steering-fixtures.ts";

const deadNodes = [{ node: "n3", renewTime: "t0", addresses: ["10.0.0.200"] }];
const REPORT = { instance: "pod/1", isWorking: true, problem: "", deadNodes };
const read = (text: string, instance = "pod/1") =>
  readSteeringReport(lease("n1", "t0", { [STEERING_ANNOTATION]: text }, instance));

test("a report counts only while the Lease names the process that wrote it", () => {
  const reports = ["pod/1", "pod/2", ""].map((instance) => read(JSON.stringify(REPORT), instance));
  expect(reports).toEqual([REPORT, undefined, undefined]);
});

test("a missing or malformed annotation is no report", () => {
  expect([readSteeringReport(lease("n1")), read("{"), read("[]")]).toEqual([undefined, undefined, undefined]);
});

test("fields of the wrong type are read as empty", () => {
  expect(read('{"instance":"pod/1","isWorking":"yes","problem":1,"deadNodes":[7]}')).toEqual({
    ...{ instance: "pod/1", isWorking: false, problem: "" },
    deadNodes: [{ node: "", renewTime: "", addresses: [] }],
  });
});

test("reads the report that 4a6b0c8f wrote", () => {
  const text =
    '{"instance":"pod/1","isWorking":true,"problem":"","deadNodes":[{"node":"n3","renewTime":"t0","addresses":["10.0.0.200"]}]}';
  const report = readSteeringReport(lease("n1", "t0", { "berth.dev/steering": text }, "pod/1"));
  expect(report).toMatchObject(JSON.parse(text));
});
