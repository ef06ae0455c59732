/** Detects a command typed as one string with its arguments, which would be taken for the name of a program. */
import { isSecretName } from "../secrets/detect.js";

/** An argument: an option, a path or a URL after a space; or a space in the file name itself. */
const ARGUMENT = /\s(?:[-/]|\w+:\/\/|[^/]*$)/;
/** Words that YAML reads as strings without quotes. */
const PLAIN = /^(?:--?|\/)?[A-Za-z][\w./=@%+-]*$/;
const NOT_TEXT = /^(?:true|false|null)$/i;

/** A longer command is not written out in a message. Unit: characters. */
const SHOWN_MAX = 400;

/**
 * How the command is to be written in the configuration: `[/usr/local/bin/hook, --now]`. Null: the name may well be
 * that of a program, even if one of its directories has a space in its name.
 */
export function commandAsList(program: string): string | null {
  if (!ARGUMENT.test(program)) return null;
  const words = program.match(/"[^"]*"|'[^']*'|\S+/g) ?? [];
  const [first = "", ...rest] = words.map((word) => word.replace(/^(["'])(.*)\1$/s, "$2"));
  // The message appears in logs and responses, so secrets are left out.
  const shown = rest.some(isSecretName) ? ["ARGUMENT", "..."] : rest.map(quoted);
  const list = `[${[quoted(first), ...shown].join(", ")}]`;
  return list.length > SHOWN_MAX ? "[PROGRAM, ARGUMENT, ...]" : list;
}

function quoted(word: string): string {
  return PLAIN.test(word) && !NOT_TEXT.test(word) ? word : JSON.stringify(word);
}
