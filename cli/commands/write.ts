/** Declares the commands that change the cluster. */
import { type Command, Option } from "commander";
import type { OpenSession } from "../connect/session.ts";
import { printLine } from "../output/terminal.ts";
import { drainNode, moveAddresses, pinAddresses, renumberPool, undrainNode } from "../write/commands.ts";
import { rebalance } from "../write/rebalance.ts";
import { DRY_RUN_MODES, type WriteSession } from "../write/speaker-requests.ts";
import { addSubjectArguments, subjectTextOf } from "./subject-arguments.ts";

type WriteOptions = Pick<WriteSession, "dryRun">;

export function addWriteCommands(program: Command, openSession: OpenSession): void {
  const open = async ({ dryRun }: WriteOptions): Promise<WriteSession> => ({ ...(await openSession()), dryRun });

  const move: Command = addSubjectArguments(addWriteCommand(program, "move"), "move")
    .requiredOption("--to <node>", "Node that should announce the address")
    .description(
      "Move a layer 2 address to another node without losing new connections. It stays there until that node fails",
    )
    .action(async () => {
      const subjectText = subjectTextOf(move);
      const options = move.opts<WriteOptions & { readonly to: string }>();
      await moveAddresses(await open(options), subjectText, options.to, printLine);
    });

  addWriteCommand(program, "drain")
    .argument("<node>")
    .description(
      "Move all addresses and BGP routes off a node. The node is a last resort until you undrain it, even after a reboot",
    )
    .action(async (node: string, options: WriteOptions) => drainNode(await open(options), node, printLine));

  addWriteCommand(program, "undrain")
    .argument("<node>")
    .description("Allow a drained node to announce addresses again")
    .action(async (node: string, options: WriteOptions) => undrainNode(await open(options), node, printLine));

  addWriteCommand(program, "rebalance")
    .description(
      "Spread the layer 2 addresses evenly over their eligible nodes, for example after nodes were drained in turn",
    )
    .action(async (options: WriteOptions) => rebalance(await open(options), printLine));

  addWriteCommand(program, "pin")
    .option("-A, --all-namespaces", "Pin Services in all namespaces")
    .description("Annotate each Service so that it requests its current addresses from now on")
    .action(async (options: WriteOptions & { readonly allNamespaces?: boolean }) =>
      pinAddresses(await open(options), options.allNamespaces ?? false, printLine),
    );

  addWriteCommand(program, "renumber")
    .argument("<pool>")
    .description("Assign new addresses to Services whose address is no longer in the pool")
    .action(async (pool: string, options: WriteOptions) => renumberPool(await open(options), pool, printLine));
}

/** Adds a command that has kubectl's --dry-run flag. */
function addWriteCommand(program: Command, name: string): Command {
  const description =
    "Print what would change, and change nothing. --dry-run alone means client. With server, the API server also checks permissions and admission";
  const command = program
    .command(name)
    .addOption(new Option("--dry-run [=mode]", description).choices(DRY_RUN_MODES).default("none"));
  // Commander would take the word after a bare --dry-run as its value. kubectl takes a value only after "=".
  const parseOptions = command.parseOptions.bind(command);
  command.parseOptions = (words) =>
    parseOptions(words.map((word) => (word === "--dry-run" ? "--dry-run=client" : word)));
  return command;
}
