/** How much a program logs, while it runs: what an annotation of its Node says, else what its flag says. */
import { LOG_LEVEL_ANNOTATION } from "../model/node.ts";
import { LOG_LEVELS, type ProgramLogger } from "../runtime/log.ts";

/** Of a value that is no level. */
const MAX_LOGGED_VALUE_LENGTH = 40;

/**
 * Call it for each Node that comes, changes or goes, with the annotation's value there; only that of `node` counts. A restart would do
 * the same and lose what is to be seen.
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
    // Told by whichever of the two says more.
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(from)) log.level = level;
    log.info({ node, from, to: level, reason: value === undefined ? "flag" : LOG_LEVEL_ANNOTATION }, "Log level set");
    log.level = level;
  };
}
