/** Generates the command reference from the commander program, independently of terminal and environment. */
import type { Argument, Command, Option } from "commander";
import { buildProgram } from "../../src/cli/program.js";
import { terminal } from "../../src/text/terminal.js";
import { code, page, prose, table } from "./markdown.js";

/** An option that at least this many commands define identically is described only once. */
const SHARED_MIN = 4;
/** Replaces `$USER`, from which some defaults are derived. */
const USER = "current-user";

export function commandsPage(): string {
  const program = buildProgram({ ...terminal(), env: { USER } });
  const commands = descendantsOf(program);
  const shared = sharedOptions(commands.flatMap(({ options }) => options));
  return page("Commands", "the command definitions in src/cli", [
    [
      "`pointsman COMMAND --help` prints the same information, and `pointsman --version` prints the release.",
      "See also [the exit codes](errors.md#exit-codes-of-pointsman) and [scripting](scripting.md).",
    ].join("\n"),
    ...[...new Set(program.commands.map((command) => command.helpGroup()))].map((group) => {
      const links = program.commands
        .filter((command) => command.helpGroup() === group)
        .map((command) => `[${code(command.name())}](#${command.name()})`);
      return `**${group}** ${links.join(", ")}`;
    }),
    "## Shared options",
    "Each command's section lists the shared options that it accepts.",
    table(["option", "description"], [...shared.values()].map(optionRow)),
    ...commands.flatMap((command) => section(command, shared)),
  ]);
}

function descendantsOf({ commands }: Command): Command[] {
  return commands.flatMap((command) => [command, ...descendantsOf(command)]);
}

/** By flag. If a flag has several definitions, only the most common one is shared. */
function sharedOptions(options: readonly Option[]): Map<string, Option> {
  const rows = options.map((option) => optionRow(option).join());
  const uses = (index: number): number => rows.filter((row) => row === rows[index]).length;
  const common = options
    .map((option, index) => ({ option, count: uses(index) }))
    .filter(({ option, count }) => count >= SHARED_MIN && !option.hidden)
    .sort((a, b) => b.count - a.count);
  const shared = new Map<string, Option>();
  for (const { option } of common) if (!shared.has(flagOf(option))) shared.set(flagOf(option), option);
  return shared;
}

function section(command: Command, shared: ReadonlyMap<string, Option>): string[] {
  const isTopLevel = command.parent?.parent === null;
  const name = pathOf(command).slice(1).join(" ");
  const options = command.options.filter(({ hidden }) => !hidden);
  const isShared = (option: Option): boolean => {
    const common = shared.get(flagOf(option));
    return common !== undefined && optionRow(common).join() === optionRow(option).join();
  };
  const sharedFlags = options.filter(isShared).map((option) => code(flagOf(option)));
  return [
    `${isTopLevel ? "##" : "###"} ${name}`,
    code(`pointsman ${name} ${command.usage()}`),
    prose(command.description()),
    table(
      ["argument or option", "description"],
      [
        ...command.registeredArguments.map((argument) => [code(argument.name()), describe(argument)]),
        ...options.filter((option) => !isShared(option)).map(optionRow),
      ],
    ),
    sharedFlags.length === 0 ? "" : `[Shared options](#shared-options): ${sharedFlags.join(", ")}.`,
  ];
}

function pathOf(command: Command | null): string[] {
  return command === null ? [] : [...pathOf(command.parent), command.name()];
}

function flagOf({ long, flags }: Option): string {
  return long ?? flags;
}

function optionRow(option: Option): string[] {
  const { flags, mandatory, envVar } = option;
  const notes = [...(mandatory ? ["required"] : []), ...(envVar ? [`environment: ${code(envVar)}`] : [])];
  return [code(flags), describe(option, notes)];
}

function describe(input: Argument | Option, notes: readonly string[] = []): string {
  const choices = input.argChoices === undefined ? [] : [`one of ${input.argChoices.map(code).join(", ")}`];
  const value = defaultOf(input);
  const all = [...choices, ...(value === "" ? [] : [`default: ${value}`]), ...notes];
  return prose(all.length === 0 ? input.description : `${input.description} (${all.join("; ")})`);
}

/** Empty if there is no default worth mentioning. */
function defaultOf({ defaultValue, defaultValueDescription }: Argument | Option): string {
  if (defaultValueDescription !== undefined) return defaultValueDescription;
  if (defaultValue === USER) return "your user name";
  const text = defaultValue === false ? "" : String(defaultValue ?? "");
  return text === "" ? "" : code(text);
}
