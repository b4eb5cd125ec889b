import { Socket } from "node:net";
import { afterEach, expect, jest, test } from "@jest/globals";
import { tryConnect } from "../../../controller/dead-nodes/kubelet-ports.ts";

afterEach(() => {
  jest.restoreAllMocks();
});

test.each([
  { event: "connect", code: undefined, hasReplied: true },
  { event: "error", code: "ECONNREFUSED", hasReplied: true },
  { event: "error", code: "EHOSTUNREACH", hasReplied: false },
  { event: "timeout", code: undefined, hasReplied: false },
])("after the event $event with code $code, the host has replied: $hasReplied", async ({ event, code, hasReplied }) => {
  // No connection is attempted.
  jest.spyOn(Socket.prototype, "connect").mockImplementation(function (this: Socket) {
    queueMicrotask(() => this.emit(event, { code }));
    return this;
  });
  expect(await tryConnect({ host: "127.0.0.1", port: 10_250 })).toBe(hasReplied);
});
