/** The speaker's command-line flags. Each can also be set through an environment variable. */
import { Command, InvalidArgumentError, Option } from "commander";
import {
  addCommonFlags,
  type CommonFlags,
  parseBoolean,
  parseIntegerInRange,
  parseNonEmpty,
} from "../lib/program/flags.ts";

/**
 * The default port for the kubelet's liveness and readiness probes. The speaker uses the host network, so the port must
 * be free on the node. No other common cluster component is known to use this one, and it is below the ephemeral range.
 */
const PROBE_PORT = 17_473;

export interface SpeakerFlags extends CommonFlags {
  readonly nodeName: string;
  readonly probePort: number;
  readonly uplinkCheck: boolean;
  /** In seconds; 0 turns the repetition off. */
  readonly announceEvery: number;
  readonly strictExcludeLabel: boolean;
  readonly keepConnections: boolean;
  readonly connectionDrainSeconds: number;
  readonly answerPing: boolean;
  readonly avoidDeadNodes: boolean | "all";
}

/** Defines the command line. Commander reads `process.env` itself. */
export function speakerCommand(): Command {
  const command = new Command("berth-speaker")
    .description(
      "The Berth speaker runs on every node. It takes part in the election for each address and announces the addresses it wins by ARP and NDP.",
    )
    .addOption(
      new Option("--node-name <name>", "Name of the Node this pod runs on (downward API: spec.nodeName)")
        .env("NODE_NAME")
        .makeOptionMandatory()
        .argParser(parseNonEmpty),
    )
    .addOption(
      new Option("--probe-port <port>", "Port on 127.0.0.1 for the kubelet's probes (/healthz and /readyz)")
        .env("BERTH_PROBE_PORT")
        .default(PROBE_PORT)
        .argParser((text) => parseIntegerInRange(text, 1, 65_535)),
    )
    .addOption(
      new Option(
        "--uplink-check <true|false>",
        "If true, ping each interface's default gateway every second. A node whose gateway stops replying hands its Service addresses to a node whose gateway replies",
      )
        .env("BERTH_UPLINK_CHECK")
        .default(false)
        .argParser(parseBoolean),
    )
    .addOption(
      new Option(
        "--announce-every <seconds>",
        "Interval for repeating the gratuitous ARP or unsolicited NA of each announced address, for switches and routers whose entries expire. If 0, send only when the address moves",
      )
        .env("BERTH_ANNOUNCE_EVERY")
        .default(0)
        .argParser((text) => parseIntegerInRange(text, 0, 86_400)),
    )
    .addOption(
      new Option(
        "--strict-exclude-label <true|false>",
        "If true, never announce from a node labelled node.kubernetes.io/exclude-from-external-load-balancers. If false, such a node announces only if no other node can",
      )
        .env("BERTH_STRICT_EXCLUDE_LABEL")
        .default(false)
        .argParser(parseBoolean),
    );
  addNftablesFlags(command);
  const podUid = "used by a restarted container to recognise its previous instance";
  // `healthPort` is the default for --health-port, which serves /metrics as well as the health endpoints.
  return addCommonFlags(command, { podUidHelp: podUid, healthPort: 7473 });
}

function parseAvoidDeadNodes(text: string): boolean | "all" {
  if (!["true", "false", "all"].includes(text)) throw new InvalidArgumentError("It must be true, false or all.");
  return text === "all" ? text : text === "true";
}

function addNftablesFlags(command: Command): void {
  command
    .addOption(
      new Option(
        "--avoid-dead-nodes <true|false|all>",
        "If true, the holder of a layer 2 address sends no new connections to the pods of a dead node. With all, every node also does that for ClusterIPs and for annotated ingress controllers. Needs the NET_ADMIN capability, and permission to list and watch Services",
      )
        .env("BERTH_AVOID_DEAD_NODES")
        .default(false)
        .argParser(parseAvoidDeadNodes),
    )
    .addOption(
      new Option(
        "--keep-connections <true|false>",
        "If true, open TCP connections survive a planned move of a layer 2 address. Needs the NET_ADMIN capability",
      )
        .env("BERTH_KEEP_CONNECTIONS")
        .default(false)
        .argParser(parseBoolean),
    )
    .addOption(
      new Option("--connection-drain-seconds <seconds>", "How long after a move --keep-connections keeps a connection")
        .env("BERTH_CONNECTION_DRAIN_SECONDS")
        .default(3_600)
        .argParser((text) => parseIntegerInRange(text, 1, 604_800)),
    )
    .addOption(
      new Option(
        "--answer-ping <true|false>",
        "If true, Service addresses reply to ping. Needs the NET_ADMIN capability",
      )
        .env("BERTH_ANSWER_PING")
        .default(false)
        .argParser(parseBoolean),
    );
}

/** Parses the flags and environment. For help or on an error, Commander prints the message and exits the process. */
export function readSpeakerFlags(argv: readonly string[], command: Command = speakerCommand()): SpeakerFlags {
  return command.parse([...argv]).opts<SpeakerFlags>();
}
