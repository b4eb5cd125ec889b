/** Declares `kubectl berth import`. */
import { Argument, type Command } from "commander";
import type { OpenSession } from "../connect/session.ts";
import { importFrom, type Product } from "../import/import.ts";
import { PRODUCTS, readFiles, readProductConfig } from "../import/read.ts";
import { formatImportSummary } from "../import/summary.ts";
import { EXIT_FAILED } from "../output/terminal.ts";

interface ImportOptions {
  readonly filename?: readonly string[];
  readonly recursive?: boolean;
}

const DETAILS = `
In a Kustomize directory, the import reads the local files, bases and components
that the Kustomization lists. It applies no patches and fetches nothing.

Errors and a summary go to standard error, as do warnings if the output is
redirected.

The input limits are 128 MiB in total, 5 million lines and commas per YAML file,
100 levels of nesting, 4 MiB of expanded YAML aliases, and YAML embedded in
strings 4 levels deep.`;

export function addImportCommand(program: Command, openSession: OpenSession): void {
  program
    .command("import")
    .addArgument(new Argument("<product>", "Load balancer to migrate from").choices(PRODUCTS))
    .argument("[files...]", "YAML or JSON files, directories, or - for standard input (default: read from the cluster)")
    .option(
      "-f, --filename <file>",
      "Same as a file argument. Can be repeated",
      (file, earlier: readonly string[] = []) => [...earlier, file],
    )
    .option("-R, --recursive", "Also read subdirectories")
    .description(
      "Convert another load balancer's configuration to IPPools and BGPPeers, and print them for kubectl apply. Makes no changes",
    )
    .addHelpText("after", DETAILS)
    .action(async (product: Product, files: readonly string[], { filename = [], recursive }: ImportOptions) => {
      const paths = [...filename, ...files];
      const sources =
        paths.length > 0
          ? await readFiles(paths, recursive)
          : await readProductConfig((await openSession()).api, product);
      const result = importFrom(product, sources);
      if (result.problems.length > 0) process.exitCode = EXIT_FAILED;
      process.stdout.write(result.yaml);
      console.error(formatImportSummary(result, process.stdout.isTTY));
    });
}
