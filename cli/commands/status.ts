/** Declares `kubectl berth status`. */
import { type Command, Option } from "commander";
import { buildStatus } from "../../controller/view/status.ts";
import { observeCluster, withEndpointsOnDeadNodes } from "../cluster/dead-nodes.ts";
import type { OpenSession } from "../connect/session.ts";
import { renderStatus } from "../output/status.ts";
import { colourise, type OutputOptions, printResult } from "../output/terminal.ts";

interface StatusOptions extends OutputOptions {
  readonly namespace?: string;
  readonly allNamespaces?: boolean;
}

export function addStatusCommand(program: Command, openSession: OpenSession): void {
  program
    .command("status")
    .description("Show problems, pools, addresses, the nodes that announce them, and BGP sessions")
    .option("-A, --all-namespaces", "Show all namespaces. This is the default unless -n is given")
    .addOption(new Option("-o, --output <format>", "Output format").choices(["json", "yaml", "wide"]))
    .action(async (_: unknown, command: Command) => {
      const { output, namespace, allNamespaces } = command.optsWithGlobals<StatusOptions>();
      // Unlike kubectl, ignore the context's namespace: an overview must not hide problems unless asked to.
      const scope = allNamespaces || !namespace ? undefined : namespace;
      const session = await openSession();
      const snapshot = await withEndpointsOnDeadNodes(session.api, await observeCluster(session));
      const status = buildStatus(snapshot, scope);
      printResult(output, status, () => renderStatus(status, output === "wide", snapshot.wallMs, colourise));
      if (scope !== undefined && output !== "json" && output !== "yaml" && status.addresses.length === 0)
        console.error(`No addresses found in namespace ${JSON.stringify(scope)}`);
    });
}
