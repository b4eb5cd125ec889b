/** What the controller is told at its start: flags, each also an environment variable. */
import { Command, Option } from "commander";
import { addCommonFlags, type CommonFlags, trueOrFalse, wholeNumber } from "../lib/runtime/flags.ts";

export interface ControllerFlags extends CommonFlags {
  readonly nodeName: string;
  readonly classLess: boolean;
  readonly probeFreeAddresses: boolean;
  readonly concurrency: number;
  readonly ui: boolean;
}

/** The program's command line. Commander reads `process.env` itself. */
export function controllerCommand(): Command {
  const command = new Command("berth-controller")
    .description(
      "Berth's controller: gives Services of type LoadBalancer their addresses from the IPPools. One of its replicas is active.",
    )
    .addOption(
      new Option(
        "--node-name <name>",
        "name of the Node that it runs on, for the annotation berth.dev/log-level (downward API: spec.nodeName)",
      )
        .env("NODE_NAME")
        .default(""),
    )
    .addOption(
      new Option(
        "--class-less <true|false>",
        "whether Services without loadBalancerClass get addresses; with false only those of the class berth.dev/l2 do",
      )
        .env("BERTH_CLASS_LESS")
        .default(true)
        .argParser(trueOrFalse),
    )
    .addOption(
      new Option(
        "--probe-free-addresses <true|false>",
        "whether speakers probe the pools' free addresses for other hosts; turn it off where that counts as a network scan",
      )
        .env("BERTH_PROBE_FREE_ADDRESSES")
        .default(true)
        .argParser(trueOrFalse),
    )
    .addOption(
      new Option("--concurrency <count>", "how many Services, VirtualIPs and pools are worked on at once")
        .env("BERTH_CONCURRENCY")
        .default(32)
        .argParser((text) => wholeNumber(text, 1, 256)),
    )
    .addOption(
      new Option("--ui <true|false>", "whether there is a page to look at, for `kubectl berth ui`")
        .env("BERTH_UI")
        .default(false)
        .argParser(trueOrFalse),
    );
  return addCommonFlags(command, { podUid: "part of its identity in the leader's Lease", healthPort: 7472 });
}

/** Reads flags and environment. Help and errors are written by commander, which then ends the process. */
export function readControllerFlags(argv: readonly string[], command: Command = controllerCommand()): ControllerFlags {
  return command.parse([...argv]).opts<ControllerFlags>();
}
