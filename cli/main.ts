/** The entry point of `kubectl berth`, the kubectl plugin for inspecting and operating Berth. */
import { styleText } from "node:util";
import { Argument, Command, Option } from "commander";
import { WEB_UI_PORT } from "../controller/view/view.ts";
import { parseIntegerInRange } from "../lib/program/flags.ts";
import { version } from "../lib/program/version.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { readCluster } from "./cluster/read.ts";
import { addConnectionFlags, normaliseFlag } from "./commands/connection-flags.ts";
import { addDiagnosisCommands } from "./commands/diagnose.ts";
import { addImportCommand } from "./commands/import.ts";
import { addStatusCommand } from "./commands/status.ts";
import { serveUi } from "./commands/ui.ts";
import { addVersionCommand } from "./commands/version.ts";
import { watchMoves } from "./commands/watch.ts";
import { addWriteCommands } from "./commands/write.ts";
import { listCompletions } from "./completion/complete.ts";
import { parseCursorContext, wordsToComplete } from "./completion/cursor-context.ts";
import { COMPLETION_HELP, COMPLETION_SCRIPTS, type Shell } from "./completion/scripts.ts";
import { connect, type Session } from "./connect/session.ts";
import { formatError } from "./output/errors.ts";
import { EXIT_DOCTOR_FOUND_PROBLEMS, EXIT_FAILED, EXIT_USAGE, printLine } from "./output/terminal.ts";
import { escapeControlCharacters } from "./output/text.ts";

const program = new Command("kubectl-berth")
  .description(
    "Inspect and manage Berth: see which Service has each address and which node announces it, and diagnose problems.",
  )
  .version(version, "--version", "Print the version")
  .addHelpText(
    "after",
    `\nExit codes: 0 success, ${EXIT_FAILED} command failed (see the error message), ${EXIT_USAGE} invalid usage, ${EXIT_DOCTOR_FOUND_PROBLEMS} doctor found a problem.`,
  )
  .helpOption("-h, --help", "Show help")
  .helpCommand("help [command]", "Show help for a command")
  .configureHelp({ showGlobalOptions: true })
  .hook("preAction", (_, command) => {
    if (![...command.args, ...Object.values(command.opts())].includes("")) return;
    command.error("error: an argument or flag value is empty. Check for an unset shell variable");
  })
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE));

addConnectionFlags(program);
addStatusCommand(program, openSession);
addDiagnosisCommands(program, openSession);
addWriteCommands(program, openSession);
addImportCommand(program, openSession);
addVersionCommand(program, openSession);

program
  .command("watch")
  .description("Watch addresses move between nodes")
  .action(async () => {
    const { api } = await openSession();
    // Read the cluster once first, so that a connection or permission error is reported immediately.
    await readCluster(api);
    watchMoves(api, printLine);
  });

program
  .command("completion")
  .addArgument(new Argument("<shell>", "Shell to generate the script for").choices(Object.keys(COMPLETION_SCRIPTS)))
  .description("Print a shell completion script for commands, flags and resource names")
  .addHelpText("after", COMPLETION_HELP)
  .action((shell: Shell) => void process.stdout.write(COMPLETION_SCRIPTS[shell]));

program
  .command("ui")
  .addOption(
    new Option("--port <number>", "Local port to listen on, or 0 for any free port")
      .default(WEB_UI_PORT)
      .argParser((text) => parseIntegerInRange(text, 0, 65_535)),
  )
  .description("Serve the status page on a local port. The page must be enabled in the controller")
  .action(async ({ port }: { readonly port: number }) => serveUi(await openSession(), port, printLine));

async function openSession(): Promise<Session> {
  return connect(program.opts(), { canPrompt: true });
}

/**
 * Lets the process end by itself, because process.exit() can deadlock with V8's background compiler. The timer forces
 * an exit only if a hanging request keeps the process alive.
 */
function exitSoon(): void {
  setTimeout(() => process.exit(), 500).unref();
}

async function run(): Promise<void> {
  const words = wordsToComplete(process.argv);
  if (words === undefined) {
    await program.parseAsync(process.argv.map(normaliseFlag));
    return;
  }
  console.log((await listCompletions(parseCursorContext(program, words))).join("\n"));
  exitSoon();
}

// Exit quietly when the reader closes the pipe, as `| head` does.
process.stdout.on("error", () => process.exit());
run().catch((thrown: unknown) => {
  const error = styleText("red", "error", { stream: process.stderr });
  console.error(`${error}: ${escapeControlCharacters(formatError(BerthError.from(thrown)))}`);
  process.exitCode = EXIT_FAILED;
  exitSoon();
});
