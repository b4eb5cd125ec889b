/** A process's log level follows an annotation on its Node. */
import { expect, test } from "@jest/globals";
import { createLogLevelHandler } from "../../../lib/kube/log-level.ts";
import { createLogger, type LogLevel } from "../../../lib/runtime/log.ts";

function program(level: LogLevel = "info") {
  const lines: { readonly level: string; readonly msg: string }[] = [];
  const log = createLogger({ name: "speaker", level, sink: { write: (line) => lines.push(JSON.parse(line)) } });
  const child = log.child({ resource: "leases" });
  const takeLines = (): readonly string[] => lines.splice(0).map((one) => `${one.level} ${one.msg}`);
  return { log, child, takeLines, onNode: createLogLevelHandler(log, "n1") };
}

test("the annotation overrides the flag while it is set, also for existing loggers", () => {
  const { log, child, takeLines, onNode } = program();
  child.debug({}, "not yet");
  onNode("n1", undefined);
  onNode("n2", "debug");
  child.debug({}, "that was another node");
  expect(takeLines()).toEqual([]);
  onNode("n1", "debug");
  child.debug({}, "why");
  expect([child.level, ...takeLines()]).toEqual(["debug", "info Log level set", "debug why"]);
  onNode("n1", "debug");
  expect(takeLines()).toEqual([]);
  onNode("n1", undefined);
  child.debug({}, "no more");
  expect([log.level, ...takeLines()]).toEqual(["info", "info Log level set"]);
});

test("logs a change to a quieter level before applying it", () => {
  const { child, takeLines, onNode } = program();
  onNode("n1", "error");
  child.warn({}, "no");
  expect(takeLines()).toEqual(["info Log level set"]);
});

test("ignores an invalid level and logs the valid ones", () => {
  const { log, takeLines, onNode } = program("error");
  onNode("n1", "verbose");
  expect([log.level, ...takeLines()]).toEqual([
    "error",
    'error Ignoring Node annotation berth.dev/log-level: unsupported value "verbose". Supported values: debug, info, warn, error, silent',
  ]);
  onNode("n1", "verbose");
  onNode("n1", "x".repeat(200_000));
  const [line = "", ...more] = takeLines();
  expect(more).toEqual([]);
  expect(line.length).toBeLessThan(250);
  onNode("n1", undefined);
  expect(log.level).toBe("error");
});
