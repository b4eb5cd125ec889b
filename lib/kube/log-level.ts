/**
 * Changes the log level at run time. An annotation on the Node that the program runs on overrides the --log-level flag.
 * Changing the flag would need a restart, which loses the state being investigated.
 */
import { LOG_LEVEL_ANNOTATION } from "../model/node.ts";
import { LOG_LEVELS, type ProgramLogger } from "../runtime/log.ts";

/** How much of an invalid annotation value is logged. */
const MAX_LOGGED_VALUE_LENGTH = 40;

/**
 * Returns a handler to call with the name and the log level annotation of each Node that is added, changed or deleted.
 * It ignores all Nodes except `node`. If the annotation is removed (`value` is undefined), the flag's level applies
 * again.
 */
export function createLogLevelHandler(
  log: ProgramLogger,
  node: string,
): (name: string, value: string | undefined) => void {
  const flagLevel = log.level;
  let lastValue: string | undefined;
  return (name, value) => {
    if (name !== node || value === lastValue) return;
    lastValue = value;
    const level = value === undefined ? flagLevel : LOG_LEVELS.find((candidate) => candidate === value);
    if (level === undefined) {
      const excerpt = JSON.stringify(value?.slice(0, MAX_LOGGED_VALUE_LENGTH));
      const message = `Ignoring Node annotation ${LOG_LEVEL_ANNOTATION}: unsupported value ${excerpt}. Supported values: ${LOG_LEVELS.join(", ")}`;
      log.error({ node }, message);
      return;
    }
    const from = log.level;
    // Log the change at the more verbose of the two levels, so that it is visible.
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(from)) log.level = level;
    log.info({ node, from, to: level, reason: value === undefined ? "flag" : LOG_LEVEL_ANNOTATION }, "Log level set");
    log.level = level;
  };
}
