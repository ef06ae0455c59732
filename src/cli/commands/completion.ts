/**
 * `pointsman completion SHELL`: tab completion. The script only passes the typed line back to this command, which looks
 * it up in the command tree, so an installed script is never out of date. No witness is asked.
 */
import { Argument, type Command, Option } from "commander";
import type { Cli } from "../../text/terminal.js";

/** Each reads `:file`, `:folder`, or lines of the form `word:description`. */
const SCRIPTS = {
  bash: `_pointsman() {
  local found
  found=$(pointsman completion bash --line "\${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
  COMPREPLY=()
  case $found in
    :file) compopt -o default ;;
    :folder) compopt -o dirnames ;;
    ?*) mapfile -t COMPREPLY <<< "$found"; COMPREPLY=("\${COMPREPLY[@]%%:*}") ;;
  esac
}
complete -F _pointsman pointsman`,
  zsh: `#compdef pointsman
_pointsman() {
  local -a found=(\${(f)"$(pointsman completion zsh --line "\${words[1,CURRENT-1]} $PREFIX" 2>/dev/null)"})
  compset -P 1 '--*='
  case $found in
    :file) _files ;;
    :folder) _files -/ ;;
    *) _describe pointsman found ;;
  esac
}
if [[ $zsh_eval_context[-1] == loadautofunc ]]; then _pointsman; else compdef _pointsman pointsman; fi`,
  fish: `function __pointsman
  set -l word (commandline -ct)
  set -l line (commandline -opc | string escape) "$word"
  set -l found (pointsman completion fish --line "$line" 2>/dev/null)
  set -l flag (string match -r -- '^--[^=]+=' "$word")
  set word (string replace -r -- '^--[^=]+=' '' "$word")
  switch "$found"
    case :file; __fish_complete_path "$word"
    case :folder; __fish_complete_directories "$word"
    case '?*'; string replace -- : \\t $found
  end | string replace -r -- ^ "$flag"
end
complete -c pointsman -f -a '(__pointsman)'`,
} as const;

/** A shell word, which may end inside quotes. */
const WORD = /(?:\\.?|"[^"]*"?|'[^']*'?|[^\s\\"'])+/g;

/** `programFor` returns the program as it is loaded for a given first word. */
export function registerCompletion(
  program: Command,
  cli: Cli,
  programFor: (verb?: string) => Promise<Command>,
): void {
  program
    .command("completion")
    .description("print the script for tab completion; try: source <(pointsman completion bash)")
    .addArgument(new Argument("<shell>", "your shell").choices(Object.keys(SCRIPTS)))
    .addOption(new Option("--line <text>", "complete the last word of this line").hideHelp())
    .action(async (shell: keyof typeof SCRIPTS, { line }: { readonly line?: string }) => {
      if (line === undefined) return cli.out(SCRIPTS[shell]);
      // The dot stands for the cursor, so that an empty last word counts too.
      const [, ...typed] = `${line}.`.replaceAll("\\\n", "").match(WORD) ?? [];
      const words = typed.flatMap((word) => /^(--[\w-]+)=(.*)/.exec(word)?.slice(1) ?? word);
      const last = words.pop()?.slice(0, -1) ?? "";
      for (const one of candidates(await programFor(words[0]), words, last))
        if (one.startsWith(":") || one.startsWith(last)) cli.out(one.replace(/\n.*/s, ""));
    });
}

/** The commands whose arguments are files, although their names do not say so. */
const TAKE_FILES = ["diff", "sim"];

/** What may follow `words`. `position`: the number of the command's arguments before them. */
function candidates(command: Command, words: readonly string[], last: string, position = 0): string[] {
  const help = command.createHelp();
  const subcommand = (name: string): Command | undefined =>
    command.commands.find((one) => one.name() === name);
  // `members` is short for `members list`.
  const options = help.visibleOptions(subcommand("list") ?? command);
  const [word, ...rest] = words;
  if (word !== undefined) {
    const option = options.find(({ long, short }) => word === long || word === short);
    if (option?.required === true)
      return rest.length === 0
        ? valuesOf(option, option.flags.replace(/.*<|>/g, ""))
        : candidates(command, rest.slice(1), last, position);
    const next = word.startsWith("-") || word === "help" ? command : subcommand(word);
    return candidates(next ?? command, rest, last, next === undefined ? position + 1 : position);
  }
  if (last.startsWith("-")) return options.map(({ long, description }) => `${long}:${description}`);
  const argument = command.registeredArguments.find(({ variadic }, at) => variadic || at === position);
  if (argument !== undefined)
    return valuesOf(argument, TAKE_FILES.includes(command.name()) ? "file" : argument.name());
  return position > 0 ? [] : help.visibleCommands(command).map((one) => `${one.name()}:${one.description()}`);
}

function valuesOf({ argChoices }: Argument | Option, valueName: string): string[] {
  if (argChoices !== undefined) return argChoices;
  if (/folder|directory/.test(valueName)) return [":folder"];
  return /file/.test(valueName) ? [":file"] : [];
}
