/** A process's log level follows an annotation on its Node. */
import { expect, test } from "@jest/globals";
import { createLogLevelHandler } from "../../../lib/kube/log-level.ts";
import { createLogger, type LogLevel } from "../../../lib/runtime/log.ts";

function program(level: LogLevel = "info") {
  const lines: { readonly level: string; readonly msg: string }[] = [];
  const log = createLogger({ name: "speaker", level, sink: { write: (line) => lines.push(JSON.parse(line)) } });
  const child = log.child({ resource: "leases" });
  const said = (): readonly string[] => lines.splice(0).map((one) => `${one.level} ${one.msg}`);
  return { log, child, said, follow: createLogLevelHandler(log, "n1") };
}

test("the annotation overrides the flag while it is set, also for existing loggers", () => {
  const { log, child, said, follow } = program();
  child.debug({}, "not yet");
  follow("n1", undefined);
  follow("n2", "debug");
  child.debug({}, "that was another node");
  expect(said()).toEqual([]);
  follow("n1", "debug");
  child.debug({}, "why");
  expect([child.level, ...said()]).toEqual(["debug", "info Log level set", "debug why"]);
  follow("n1", "debug");
  expect(said()).toEqual([]);
  follow("n1", undefined);
  child.debug({}, "no more");
  expect([log.level, ...said()]).toEqual(["info", "info Log level set"]);
});

test("logs a change to a quieter level before applying it", () => {
  const { child, said, follow } = program();
  follow("n1", "error");
  child.warn({}, "no");
  expect(said()).toEqual(["info Log level set"]);
});

test("ignores an invalid level and logs the valid ones", () => {
  const { log, said, follow } = program("error");
  follow("n1", "verbose");
  expect([log.level, ...said()]).toEqual([
    "error",
    'error Ignoring Node annotation berth.dev/log-level: unsupported value "verbose". Supported values: debug, info, warn, error, silent',
  ]);
  follow("n1", "verbose");
  follow("n1", "x".repeat(200_000));
  const [line = "", ...more] = said();
  expect(more).toEqual([]);
  expect(line.length).toBeLessThan(250);
  follow("n1", undefined);
  expect(log.level).toBe("error");
});
