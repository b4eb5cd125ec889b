/** The entry point of `kubectl berth`, the kubectl plugin for inspecting and operating Berth. */
import { styleText } from "node:util";
import { Argument, Command, Option } from "commander";
import { dump } from "js-yaml";
import { buildStatus } from "../controller/view/status.ts";
import { WEB_UI_PORT } from "../controller/view/view.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { parseIntegerInRange } from "../lib/runtime/flags.ts";
import { version } from "../lib/runtime/version.ts";
import { parseCursorContext, wordsToComplete } from "./completion/cursor-context.ts";
import { COMPLETION_HELP, COMPLETION_SCRIPTS, type Shell } from "./completion/scripts.ts";
import { runChecks, unreachableRemedy } from "./doctor/checks.ts";
import { explainAddress } from "./explain/address.ts";
import { explainService } from "./explain/service.ts";
import { importFrom, type Product } from "./import/import.ts";
import { readCluster } from "./io/cluster.ts";
import { listCompletions } from "./io/complete.ts";
import { readClusterEnvironment } from "./io/environment.ts";
import { PRODUCTS, readFiles, readProductConfig } from "./io/import-sources.ts";
import { checkReachability } from "./io/reachability.ts";
import { type ConnectionOptions, connect, resolveSubject, type Session } from "./io/session.ts";
import { serveUi } from "./io/ui.ts";
import { watchMoves } from "./io/watch.ts";
import { checkBerthRollouts } from "./io/workloads.ts";
import { drainNode, moveAddresses, pinAddresses, renumberPool, undrainNode } from "./io/write-commands.ts";
import { formatError } from "./output/errors.ts";
import { type Colourise, renderExplanation, renderFindings, renderStatus } from "./output/render.ts";
import { escapeControlCharacters } from "./output/text.ts";

const EXIT_FAILED = 1;
/** The command line was invalid. */
const EXIT_USAGE = 2;
const EXIT_DOCTOR_FOUND_PROBLEMS = 3;

interface OutputOptions {
  readonly output?: "json" | "yaml" | "wide";
}

const program = new Command("kubectl-berth")
  .description(
    "Inspect and manage Berth: see which Service has each address and which node announces it, and diagnose problems.",
  )
  .version(version, "--version", "Print the version")
  .option(
    "--kubeconfig <file>",
    "Path to the kubeconfig file (default: KUBECONFIG, ~/.kube/config, or the pod's service account)",
  )
  .option("--context <context>", "Name of the kubeconfig context to use")
  .option("-n, --namespace <namespace>", "Namespace of the Service (default: the context's namespace)")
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

program
  .command("status")
  .description("Show problems, pools, addresses and the nodes that announce them")
  .addOption(new Option("-o, --output <format>", "Output format").choices(["json", "yaml", "wide"]))
  .action(async ({ output }: OutputOptions) => {
    const { api } = openSession();
    const status = buildStatus(await readCluster(api));
    printResult(output, status, () => renderStatus(status, output === "wide", colourise));
  });

program
  .command("explain")
  .argument("<svc/NAME or address>", "Service or IP address to diagnose")
  .description("Diagnose why a Service or address is unreachable, and suggest a fix")
  .addOption(new Option("-o, --output <format>", "Output format").choices(["json", "yaml"]))
  .action(async (subjectText: string, { output }: OutputOptions) => {
    const { snapshot, subject } = await resolveSubject(openSession(), subjectText);
    const explanation =
      "ip" in subject ? explainAddress(snapshot, subject.ip) : explainService(snapshot, subject.service);
    printResult(output, explanation, () => renderExplanation(explanation, colourise));
  });

program
  .command("doctor")
  .description("Check the cluster for problems, before or after installing Berth")
  .addOption(new Option("-o, --output <format>", "Output format").choices(["json", "yaml"]))
  .action(async ({ output }: OutputOptions) => {
    const { api } = openSession();
    const [cluster, environment, workloads] = await Promise.all([
      // `true` allows a cluster in which Berth is not installed yet.
      readCluster(api, true),
      readClusterEnvironment(api),
      checkBerthRollouts(api),
    ]);
    const findings = [
      ...runChecks(cluster, environment),
      ...workloads,
      /**
       * Tries a TCP connection to a few Services from this machine. Failures get advice that suits the cluster's CNI.
       */
      ...(await checkReachability(cluster.services, unreachableRemedy(environment))),
    ];
    printResult(output, findings, () => renderFindings(findings, colourise));
    if (findings.some((finding) => !finding.isGood)) process.exitCode = EXIT_DOCTOR_FOUND_PROBLEMS;
  });

program
  .command("move")
  .argument("<svc/NAME or address>", "Service or IP address to move")
  .requiredOption("--to <node>", "Node that should announce the address")
  .description("Move an address to another node without losing new connections. It stays there until that node fails")
  .action((subjectText: string, { to }: { readonly to: string }) =>
    moveAddresses(openSession(), subjectText, to, printLine),
  );

/** A drained node is a "last resort": it announces an address only if no other node can. */
program
  .command("drain")
  .argument("<node>")
  .description("Move all addresses off a node. The node is a last resort until you undrain it, even after a reboot")
  .action((node: string) => drainNode(openSession(), node, printLine));

program
  .command("undrain")
  .argument("<node>")
  .description("Allow a drained node to announce addresses again")
  .action((node: string) => undrainNode(openSession(), node, printLine));

program
  .command("pin")
  .option("-A, --all-namespaces", "Pin Services in all namespaces")
  .description("Annotate each Service so that it requests its current addresses from now on")
  .action(({ allNamespaces = false }: { readonly allNamespaces?: boolean }) =>
    pinAddresses(openSession(), allNamespaces, printLine),
  );

program
  .command("renumber")
  .argument("<pool>")
  .description("Assign new addresses to Services whose address is no longer in the pool")
  .action((pool: string) => renumberPool(openSession(), pool, printLine));

program
  .command("import")
  .addArgument(new Argument("<product>", "Load balancer to migrate from").choices(PRODUCTS))
  .argument("[files...]", "YAML or JSON files to read, or - for standard input (default: read from the cluster)")
  .description(
    "Convert another load balancer's configuration to IPPools and print them for kubectl apply. Makes no changes",
  )
  .action(async (product: Product, files: readonly string[]) => {
    const sources = files.length > 0 ? readFiles(files) : await readProductConfig(openSession().api, product);
    const { yaml, problems } = importFrom(product, sources);
    process.stdout.write(yaml);
    if (problems.length > 0) process.exitCode = EXIT_FAILED;
  });

program
  .command("watch")
  .description("Watch addresses move between nodes")
  .action(async () => {
    const { api } = openSession();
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
  .action(({ port }: { readonly port: number }) => serveUi(openSession(), port, printLine));

function openSession(): Session {
  return connect(program.opts<ConnectionOptions>());
}

function printLine(line: string): void {
  console.log(escapeControlCharacters(line));
}

function printResult(format: OutputOptions["output"], result: object, renderText: () => string): void {
  if (format === "json") console.log(JSON.stringify(result, null, 2));
  else if (format === "yaml") console.log(dump(result, { lineWidth: -1 }).trimEnd());
  else console.log(renderText());
}

/** Adds no colour if the output is not a terminal or NO_COLOR is set. */
function colourise(...[colour, text]: Parameters<Colourise>): string {
  return styleText(colour, text, { stream: process.stdout });
}

// Exit quietly when the reader closes the pipe, as `| head` does.
process.stdout.on("error", () => process.exit());
const words = wordsToComplete(process.argv);
const done =
  words === undefined
    ? // kubectl accepts `-n=shop` as well as `-n shop`.
      program.parseAsync(process.argv.map((word) => word.replace(/^(-[a-z])=/, "$1")))
    : listCompletions(parseCursorContext(program, words)).then((lines) => console.log(lines.join("\n")));
done.catch((thrown: unknown) => {
  const error = styleText("red", "error", { stream: process.stderr });
  console.error(`${error}: ${escapeControlCharacters(formatError(BerthError.from(thrown)))}`);
  // Set the exit code and let the process end by itself, because process.exit() can deadlock with V8's background
  // compiler. The timer forces an exit only if a hanging request keeps the process alive.
  process.exitCode = EXIT_FAILED;
  setTimeout(() => process.exit(), 500).unref();
});
