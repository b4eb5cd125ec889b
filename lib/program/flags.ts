/**
 * The flags shared by the controller and the speaker, each also available as an environment variable, and parsers for
 * flag values.
 */
import { type Command, InvalidArgumentError, Option } from "commander";
import { DEFAULT_LEASE_SECONDS, MAX_LEASE_SECONDS } from "../model/lease-seconds.ts";
import { LOG_LEVELS, type LogLevel } from "../runtime/log.ts";
import { STARTUP_SOCKET_VARIABLE } from "./startup-socket.ts";
import { version } from "./version.ts";

export interface CommonFlags {
  readonly namespace: string;
  readonly podName: string;
  readonly podUid: string;
  readonly kubeconfig: string | undefined;
  readonly logLevel: LogLevel;
  readonly leaseSeconds: number;
  readonly healthHost: string;
  readonly healthPort: number;
  /** The name of the abstract Unix socket on which the program answers its pod's startup probe; "" for none. */
  readonly startupSocket: string;
}

/**
 * Adds the common flags. `podUidHelp` is help text that says what the program uses the pod's UID for, and `healthPort`
 * is the default for --health-port.
 */
export function addCommonFlags(
  command: Command,
  program: { readonly podUidHelp: string; readonly healthPort: number },
): Command {
  return command
    .version(version, "--version", "Print the version and exit")
    .addOption(
      new Option(
        "--namespace <name>",
        "Namespace that Berth runs in and keeps its Leases in (downward API: metadata.namespace)",
      )
        .env("POD_NAMESPACE")
        .default("berth-system")
        .argParser(parseNonEmpty),
    )
    .addOption(
      new Option("--pod-name <name>", "Name of this pod, used in events (downward API: metadata.name)")
        .env("POD_NAME")
        .default(""),
    )
    .addOption(
      new Option("--pod-uid <uid>", `UID of this pod, ${program.podUidHelp} (downward API: metadata.uid)`)
        .env("POD_UID")
        .default(""),
    )
    .addOption(
      new Option("--kubeconfig <file>", "Path to a kubeconfig file. If unset, the pod's service account is used").env(
        "BERTH_KUBECONFIG",
      ),
    )
    .addOption(
      new Option("--log-level <level>", "Minimum severity to log")
        .env("BERTH_LOG_LEVEL")
        .choices([...LOG_LEVELS])
        .default("info"),
    )
    .addOption(
      new Option(
        "--health-host <address>",
        "Address to serve /healthz, /readyz and /metrics on. If empty, all addresses",
      )
        .env("BERTH_HEALTH_HOST")
        .default(""),
    )
    .addOption(
      new Option("--health-port <port>", "Port to serve /healthz, /readyz and /metrics on")
        .env("BERTH_HEALTH_PORT")
        .default(program.healthPort)
        .argParser((text) => parseIntegerInRange(text, 1, 65_535)),
    )
    .addOption(
      new Option(
        "--startup-socket <name>",
        "Name of the startup probe's socket, unique to the pod (downward API: metadata.uid). If empty, the program starts without first checking its permissions and the CRDs",
      )
        .env(STARTUP_SOCKET_VARIABLE)
        .default(""),
    )
    .addOption(leaseSecondsOption())
    .allowExcessArguments(false);
}

function leaseSecondsOption(): Option {
  return new Option(
    "--lease-seconds <seconds>",
    `Duration of the speakers' Leases, from ${DEFAULT_LEASE_SECONDS} to ${MAX_LEASE_SECONDS}. The leader's Lease scales with it. A higher value writes less to the cluster's datastore, but some failures take longer to detect. Set the same value on the controller and the speaker`,
  )
    .env("BERTH_LEASE_SECONDS")
    .default(DEFAULT_LEASE_SECONDS)
    .argParser((text) => parseIntegerInRange(text, DEFAULT_LEASE_SECONDS, MAX_LEASE_SECONDS));
}

export function parseNonEmpty(text: string): string {
  if (text.trim() === "") throw new InvalidArgumentError("It must not be empty.");
  return text;
}

export function parseBoolean(text: string): boolean {
  if (text !== "true" && text !== "false") throw new InvalidArgumentError("It must be true or false.");
  return text === "true";
}

/** Accepts at most five digits. */
export function parseIntegerInRange(text: string, min: number, max: number): number {
  const number = Number(text);
  if (!/^\d{1,5}$/.test(text) || number < min || number > max) {
    throw new InvalidArgumentError(`It must be a whole number from ${min} to ${max}.`);
  }
  return number;
}
