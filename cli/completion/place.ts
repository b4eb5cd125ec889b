/**
 * What may stand at the end of a command line. All of it comes from the commands as they are declared: the name of a value in the help, as in
 * `--to <node>`, says what it is, so a new command is completed without a line here.
 */
import type { Command, Option } from "commander";

export interface Choice {
  readonly text: string;
  readonly description: string;
}

export interface CursorContext {
  /** What the program itself knows. */
  readonly choices: readonly Choice[];
  /** What the help calls a value that stands here, such as "node"; "" for none. */
  readonly placeholder: string;
  /** What is there of the word, less the flag before a `=`. */
  readonly prefix: string;
  /** The flags before it, by the name of their property; "" for one without a value. */
  readonly flags: Readonly<Record<string, string>>;
}

/** What has been read of the line. */
interface ParsedLine {
  readonly command: Command;
  readonly operandCount: number;
  readonly flags: Readonly<Record<string, string>>;
  /** Its value is the next word. */
  readonly pendingOption?: Option;
}

/** What a shell asks to complete, by `__complete` or by the name under which kubectl calls the program for it; undefined for a person's command. */
export function wordsToComplete([, path = "", ...words]: readonly string[]): readonly string[] | undefined {
  if (path.endsWith("kubectl_complete-berth")) return words;
  return words[0] === "__complete" ? words.slice(1) : undefined;
}

/** @param words what follows the name of the program; the last one is to be completed */
export function parseCursorContext(program: Command, words: readonly string[]): CursorContext {
  const line = words.slice(0, -1).reduce<ParsedLine>(parseWord, { command: program, operandCount: 0, flags: {} });
  const { command, flags, pendingOption } = line;
  const word = words.at(-1) ?? "";
  const base = { choices: [], placeholder: "", prefix: word, flags };
  if (pendingOption !== undefined) return { ...base, ...completeOptionValue(pendingOption) };
  const [flag = "", ...value] = word.split("=");
  if (!word.startsWith("-")) return { ...base, ...completeOperand(line) };
  if (value.length === 0)
    return { ...base, choices: listOptions(command).flatMap((candidate) => optionChoice(candidate, flags)) };
  const option = findOption(command, flag);
  return { ...base, prefix: value.join("="), ...(option === undefined ? {} : completeOptionValue(option)) };
}

function parseWord(line: ParsedLine, word: string): ParsedLine {
  const { command, operandCount, flags, pendingOption } = line;
  if (pendingOption !== undefined)
    return { command, operandCount, flags: { ...flags, [pendingOption.attributeName()]: word } };
  if (!word.startsWith("-") || word === "-") {
    const next = operandCount === 0 ? command.commands.find((subcommand) => subcommand.name() === word) : undefined;
    return next === undefined ? { ...line, operandCount: operandCount + 1 } : { ...line, command: next };
  }
  const [flag = "", ...value] = word.split("=");
  const option = findOption(command, flag);
  if (option === undefined) return line;
  if (option.required && value.length === 0) return { ...line, pendingOption: option };
  return { ...line, flags: { ...flags, [option.attributeName()]: value.join("=") } };
}

/** A command, an argument, or the flag that is still missing. */
function completeOperand({ command, operandCount, flags }: ParsedLine): Pick<CursorContext, "choices" | "placeholder"> {
  const commands = command.createHelp().visibleCommands(command);
  if (commands.length > 0) {
    const choices = commands.map((subcommand) => ({ text: subcommand.name(), description: subcommand.description() }));
    return { choices: operandCount === 0 ? choices : [], placeholder: "" };
  }
  const last = command.registeredArguments.at(-1);
  const argument = command.registeredArguments[operandCount] ?? (last?.variadic ? last : undefined);
  if (argument !== undefined) return { choices: toChoices(argument.argChoices), placeholder: argument.name() };
  const missing = command.options.filter((option) => option.mandatory);
  return { choices: missing.flatMap((option) => optionChoice(option, flags)), placeholder: "" };
}

function completeOptionValue({ argChoices, flags }: Option): Pick<CursorContext, "choices" | "placeholder"> {
  return { choices: toChoices(argChoices), placeholder: /<(.*)>/.exec(flags)?.[1] ?? "" };
}

function toChoices(texts: readonly string[] = []): readonly Choice[] {
  return texts.map((text) => ({ text, description: "" }));
}

/** Nothing where the line has it already. */
function optionChoice(option: Option, flags: ParsedLine["flags"]): readonly Choice[] {
  if (Object.hasOwn(flags, option.attributeName())) return [];
  return [{ text: option.long ?? option.short ?? "", description: option.description }];
}

function findOption(command: Command, flag: string): Option | undefined {
  return listOptions(command).find(({ long, short }) => long === flag || short === flag);
}

/** Those of the command and of the program. */
function listOptions(command: Command): readonly Option[] {
  const help = command.createHelp();
  return [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
}
