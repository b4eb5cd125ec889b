/** The controller's command-line flags. Each can also be set by an environment variable. */
import { Command, Option } from "commander";
import { addCommonFlags, type CommonFlags, parseBoolean, parseIntegerInRange } from "../lib/program/flags.ts";

export interface ControllerFlags extends CommonFlags {
  readonly nodeName: string;
  /** Whether to manage Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  readonly probeFreeAddresses: boolean;
  readonly concurrency: number;
  readonly ui: boolean;
}

/** The program's command line. Commander reads `process.env` itself. */
export function controllerCommand(): Command {
  const command = new Command("berth-controller")
    .description(
      "The Berth controller assigns addresses from IPPools to Services of type LoadBalancer. One replica is active at a time.",
    )
    .addOption(
      new Option(
        "--node-name <name>",
        "Name of the Node this pod runs on, used to read its berth.dev/log-level annotation (downward API: spec.nodeName)",
      )
        .env("NODE_NAME")
        .default(""),
    )
    .addOption(
      new Option(
        "--class-less <true|false>",
        "If true, also assign addresses to Services without a loadBalancerClass. If false, only to Services of class berth.dev/l2",
      )
        .env("BERTH_CLASS_LESS")
        .default(true)
        .argParser(parseBoolean),
    )
    .addOption(
      new Option(
        "--probe-free-addresses <true|false>",
        "If true, speakers send ARP or NDP requests for free pool addresses to detect other hosts using them. Disable it if your network treats this as a scan",
      )
        .env("BERTH_PROBE_FREE_ADDRESSES")
        .default(true)
        .argParser(parseBoolean),
    )
    .addOption(
      new Option("--concurrency <count>", "Number of Services, VirtualIPs and IPPools to reconcile concurrently")
        .env("BERTH_CONCURRENCY")
        .default(32)
        .argParser((text) => parseIntegerInRange(text, 1, 256)),
    )
    .addOption(
      new Option("--ui <true|false>", "If true, serve the status page for `kubectl berth ui`")
        .env("BERTH_UI")
        .default(false)
        .argParser(parseBoolean),
    );
  return addCommonFlags(command, { podUidHelp: "used in its leader election identity", healthPort: 7472 });
}

/** Parses the flags and the environment. For help and errors, Commander prints the text and exits the process. */
export function readControllerFlags(argv: readonly string[], command: Command = controllerCommand()): ControllerFlags {
  return command.parse([...argv]).opts<ControllerFlags>();
}
