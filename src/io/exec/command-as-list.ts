/**
 * A command whose arguments stand in one word with the program, as people type it: no program has that name.
 */
import { isSecretName } from "../secrets/detect.js";

/** An argument: an option, a path or a URL behind a blank; or a blank in the file's own name. */
const ARGUMENT = /\s(?:[-/]|\w+:\/\/|[^/]*$)/;
/** Words that YAML takes for text as they are. */
const PLAIN = /^(?:--?|\/)?[A-Za-z][\w./=@%+-]*$/;
const NOT_TEXT = /^(?:true|false|null)$/i;

/** A longer command is not written out in a message. Unit: characters. */
const SHOWN_MAX = 400;

/**
 * How the command is to be written in the configuration: `[/usr/local/bin/hook, --now]`. Null: the name may well be
 * that of a program, also where one of its directories has a blank in its name.
 */
export function commandAsList(program: string): string | null {
  if (!ARGUMENT.test(program)) return null;
  const words = program.match(/"[^"]*"|'[^']*'|\S+/g) ?? [];
  const [first = "", ...rest] = words.map((word) => word.replace(/^(["'])(.*)\1$/s, "$2"));
  // What is wrong is told in logs and answers.
  const shown = rest.some(isSecretName) ? ["ARGUMENT", "..."] : rest.map(quoted);
  const list = `[${[quoted(first), ...shown].join(", ")}]`;
  return list.length > SHOWN_MAX ? "[PROGRAM, ARGUMENT, ...]" : list;
}

function quoted(word: string): string {
  return PLAIN.test(word) && !NOT_TEXT.test(word) ? word : JSON.stringify(word);
}
