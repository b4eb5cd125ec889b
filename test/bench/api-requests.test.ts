import { expect, test } from "@jest/globals";
import { parseRequestCounts, requestsPerService } from "./api-requests.ts";

const line = (code: number, verb: string, subresource: string, count: string) =>
  `apiserver_request_total{code="${code}",resource="services",subresource="${subresource}",verb="${verb}"} ${count}`;

test("counts the new requests per Service, whatever their status code, and leaves out rare ones", () => {
  const before = parseRequestCounts(line(200, "PATCH", "status", "1e+06"));
  const after = parseRequestCounts(
    [
      "# TYPE apiserver_request_total counter",
      line(200, "PATCH", "status", "1.0001e+06"),
      line(409, "PATCH", "status", "50"),
      line(201, "POST", "", "100"),
      line(200, "LIST", "", "9"),
    ].join("\n"),
  );
  expect(requestsPerService(before, after, 100)).toEqual({ "PATCH services/status": 1.5, "POST services": 1 });
});
