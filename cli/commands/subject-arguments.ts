/** The arguments of the commands that take one Service or address. */
import type { Command } from "commander";
import { joinSubjectArguments } from "../cluster/subject.ts";

/** @param verb What the command does with its subject, for the help text. */
export function addSubjectArguments(command: Command, verb: string): Command {
  return command
    .argument("<svc/NAME or address>", `Service or IP address to ${verb}`)
    .argument("[NAME]", 'Name of the Service, in the form "svc NAME"');
}

/** Returns the subject as one text, or exits with a usage error. */
export function subjectTextOf(command: Command): string {
  const text = joinSubjectArguments(command.args);
  return text.ok ? text.value : command.error(`error: ${text.reason}`);
}
