/** `kubectl berth`: looks at Berth in a cluster, and says why. */
import { styleText } from "node:util";
import { Argument, Command, Option } from "commander";
import { dump } from "js-yaml";
import { statusOf } from "../controller/view/status.ts";
import { PAGE_PORT } from "../controller/view/view.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { wholeNumber } from "../lib/runtime/flags.ts";
import { version } from "../lib/runtime/version.ts";
import { placeOf, wordsToComplete } from "./completion/place.ts";
import { HOW_TO_LOAD, SCRIPTS, type Shell } from "./completion/scripts.ts";
import { examine, unreachedWayOut } from "./doctor/checks.ts";
import { explainAddress } from "./explain/address.ts";
import { explainService } from "./explain/service.ts";
import { importFrom, type Product } from "./import/import.ts";
import { problemText } from "./output/problem.ts";
import { chainText, findingsText, type Paint, statusText } from "./output/render.ts";
import { plain } from "./output/text.ts";
import { drainNode, moveAddresses, pin, renumber, undrainNode } from "./shell/changes.ts";
import { readCluster } from "./shell/cluster.ts";
import { answer } from "./shell/complete.ts";
import { watchMoves } from "./shell/moves.ts";
import { PRODUCTS, readFiles, readProduct } from "./shell/other-products.ts";
import { tryAddresses } from "./shell/reach.ts";
import { type Connection, connect, find, type Session } from "./shell/session.ts";
import { readSurroundings } from "./shell/surroundings.ts";
import { showPage } from "./shell/ui.ts";
import { examineWorkloads } from "./shell/workloads.ts";

/** The command could not do what it was asked. */
const FAILED = 1;
/** It was not understood. */
const MISUSED = 2;
/** `doctor` has found something. */
const UNWELL = 3;

interface Output {
  readonly output?: "json" | "yaml" | "wide";
}

const program = new Command("kubectl-berth")
  .description("Looks at Berth in a cluster: who has which address, who answers for it, and why not.")
  .version(version, "--version", "print the version")
  .option("--kubeconfig <file>", "the kubeconfig to use; else KUBECONFIG, ~/.kube/config, or the pod's account")
  .option("--context <context>", "the context of the kubeconfig to use")
  .option("-n, --namespace <namespace>", "where the Service is; else the context's namespace")
  .addHelpText(
    "after",
    `\nExit codes: 0 done, ${FAILED} failed (the message says why), ${MISUSED} not understood, ${UNWELL} doctor has found a fault.`,
  )
  .configureHelp({ showGlobalOptions: true })
  .hook("preAction", (_, command) => {
    if (![...command.args, ...Object.values(command.opts())].includes("")) return;
    command.error("error: one of the words is empty: is a variable of your shell not set?");
  })
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : MISUSED));

program
  .command("status")
  .description("what is wrong, the pools, the addresses and who answers, the nodes")
  .addOption(new Option("-o, --output <form>", "the form of the answer").choices(["json", "yaml", "wide"]))
  .action(async ({ output }: Output) => {
    const { api } = session();
    const status = statusOf(await readCluster(api));
    print(output, status, () => statusText(status, output === "wide", paint));
  });

program
  .command("explain")
  .argument("<svc/NAME or address>", "what to explain")
  .description("the way of a connection, link by link, and what to do where it is broken")
  .addOption(new Option("-o, --output <form>", "the form of the answer").choices(["json", "yaml"]))
  .action(async (text: string, { output }: Output) => {
    const { snapshot, subject } = await find(session(), text);
    const chain = "ip" in subject ? explainAddress(snapshot, subject.ip) : explainService(snapshot, subject.service);
    print(output, chain, () => chainText(chain, paint));
  });

program
  .command("doctor")
  .description("what stands in Berth's way in this cluster, also before it is installed")
  .addOption(new Option("-o, --output <form>", "the form of the answer").choices(["json", "yaml"]))
  .action(async ({ output }: Output) => {
    const { api } = session();
    const [cluster, around, workloads] = await Promise.all([
      readCluster(api, true),
      readSurroundings(api),
      examineWorkloads(api),
    ]);
    const findings = [
      ...examine(cluster, around),
      ...workloads,
      ...(await tryAddresses(cluster.services, unreachedWayOut(around))),
    ];
    print(output, findings, () => findingsText(findings, paint));
    if (findings.some((one) => !one.isGood)) process.exitCode = UNWELL;
  });

program
  .command("move")
  .argument("<svc/NAME or address>", "what to move")
  .requiredOption("--to <node>", "the node that is to answer")
  .description("hands an address over to another node, where it stays until that node fails; no new connection is lost")
  .action((text: string, { to }: { readonly to: string }) => moveAddresses(session(), text, to, tell));

program
  .command("drain")
  .argument("<node>")
  .description(
    "hands all addresses of a node over, and keeps it the last choice until undrain, through its restart too",
  )
  .action((node: string) => drainNode(session(), node, tell));

program
  .command("undrain")
  .argument("<node>")
  .description("ends a drain: the node may have addresses again")
  .action((node: string) => undrainNode(session(), node, tell));

program
  .command("pin")
  .option("-A, --all-namespaces", "not only those of the namespace")
  .description(
    "writes into each Service's annotations the addresses that it has, so that it asks for them from here on",
  )
  .action(({ allNamespaces = false }: { readonly allNamespaces?: boolean }) => pin(session(), allNamespaces, tell));

program
  .command("renumber")
  .argument("<pool>")
  .description("gives new addresses to Services whose address the pool does not have any more")
  .action((pool: string) => renumber(session(), pool, tell));

program
  .command("import")
  .addArgument(new Argument("<product>", "the load balancer that you come from").choices(PRODUCTS))
  .argument("[files...]", "its objects as YAML or JSON, - for standard input; without any the cluster is read")
  .description("writes IPPools out of another load balancer's configuration, for kubectl apply; changes nothing")
  .action(async (product: Product, files: readonly string[]) => {
    const sources = files.length > 0 ? readFiles(files) : await readProduct(session().api, product);
    const { yaml, problems } = importFrom(product, sources);
    process.stdout.write(yaml);
    if (problems.length > 0) process.exitCode = FAILED;
  });

program
  .command("watch")
  .description("the moves of addresses, as they happen")
  .action(async () => {
    const { api } = session();
    // What keeps it from watching is told at once.
    await readCluster(api);
    watchMoves(api, tell);
  });

program
  .command("completion")
  .addArgument(new Argument("<shell>", "the shell that loads it").choices(Object.keys(SCRIPTS)))
  .description("prints a script that completes commands, flags and what is in the cluster")
  .addHelpText("after", HOW_TO_LOAD)
  .action((shell: Shell) => void process.stdout.write(SCRIPTS[shell]));

program
  .command("ui")
  .addOption(
    new Option("--port <number>", "the port of this machine; 0 for any free one")
      .default(PAGE_PORT)
      .argParser((text) => wholeNumber(text, 0, 65_535)),
  )
  .description("the same to look at in a browser; the controller serves the page where that is switched on")
  .action(({ port }: { readonly port: number }) => showPage(session(), port, tell));

function session(): Session {
  return connect(program.opts<Connection>());
}

function tell(line: string): void {
  console.log(plain(line));
}

function print(form: Output["output"], answer: object, text: () => string): void {
  if (form === "json") console.log(JSON.stringify(answer, null, 2));
  else if (form === "yaml") console.log(dump(answer, { lineWidth: -1 }).trimEnd());
  else console.log(text());
}

/** Plain where the output is no terminal, or NO_COLOR is set. */
function paint(...[colour, text]: Parameters<Paint>): string {
  return styleText(colour, text, { stream: process.stdout });
}

// `| head` has read enough.
process.stdout.on("error", () => process.exit());
const words = wordsToComplete(process.argv);
const done =
  words === undefined
    ? // kubectl takes -n=shop for -n shop.
      program.parseAsync(process.argv.map((word) => word.replace(/^(-[a-z])=/, "$1")))
    : answer(placeOf(program, words)).then((lines) => console.log(lines.join("\n")));
done.catch((thrown: unknown) => {
  const error = styleText("red", "error", { stream: process.stderr });
  console.error(`${error}: ${plain(problemText(BerthError.from(thrown)))}`);
  // process.exit() can deadlock with V8's background compiler, so it is only the fallback for a request that hangs.
  process.exitCode = FAILED;
  setTimeout(() => process.exit(), 500).unref();
});
