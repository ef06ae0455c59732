/**
 * Explains why a text is not YAML, in terms of the author's mistake.
 *
 * After one mistake the parser stumbles over every word that follows, and often notices the mistake itself only lines
 * later. So one cause is reported for all errors: the text is searched for the usual ones, and only then is the first
 * error taken literally. No message repeats the text, which may be a secret.
 */
import { CST, Lexer, type YAMLError } from "yaml";
import { TYPOGRAPHIC_QUOTES, UNFILLED_TEMPLATE } from "../schema/problem.js";
import { isInTemplate } from "../schema/template.js";

/** What is wrong with a text, and where. */
export interface SyntaxFault {
  /** In characters from the start. */
  readonly offset: number;
  readonly message: string;
  readonly remedy: string;
}

type Explanation = readonly [message: string, remedy: string];

/** The one cause of a text's errors; `error` is the first of them, and `next` is where the second begins. */
export function syntaxFault(
  text: string,
  error: Pick<YAMLError, "code" | "message" | "pos">,
  next: number,
): SyntaxFault {
  const [at] = error.pos;
  const fault = (offset: number, [message, remedy]: Explanation): SyntaxFault => ({
    offset,
    message,
    remedy,
  });
  const copied = copyingFault(text);
  if (copied !== null) return copied;
  // Braces over several lines are reported as a whole, before the mistake between them.
  const unfilled = [
    at,
    ...(error.code === "MULTILINE_IMPLICIT_KEY" && /[[{]/.test(text.charAt(at)) ? [next] : []),
  ].find((one) => isInTemplate(text, one));
  if (unfilled !== undefined) return fault(unfilled, UNFILLED_TEMPLATE);
  const top = /^(?![ \t]*(?:#|\r?$)|---|%).+/m.exec(text);
  if (top !== null && top.index <= at) {
    const explanation = explainTopLine(top[0], error.code);
    if (explanation !== null) return fault(top.index, explanation);
  }
  const start = text.slice(0, at).lastIndexOf("\n") + 1;
  const [line = ""] = text.slice(start, start + LINE_MAX).split("\n", 1);
  for (const [pattern, explanation] of IN_LINE) {
    const column = line.search(pattern);
    if (column >= 0) return fault(start + column, explanation);
  }
  const explanation =
    (error.code === "MISSING_CHAR"
      ? MISSING.find(([sentence]) => sentence.test(error.message))?.[1]
      : null) ?? null;
  const open = explanation === null ? unclosedBracket(text) : null;
  if (open !== null && open <= at) {
    const [bracket, closing] = text[open] === "[" ? "[]" : "{}";
    const remedy = `Close it with ${closing}. If it is closed on a later line, indent the lines in between.`;
    return fault(open, [`the bracket ${bracket} is not closed`, remedy]);
  }
  const code = error.code.toLowerCase().replaceAll("_", " ");
  return fault(
    at,
    explanation ??
      BY_CODE[error.code] ?? [`the text is not YAML (${code})`, "Check quotes, colons and indentation."],
  );
}

/** Maximum length of a line to search for a cause. Unit: characters. */
const LINE_MAX = 1000;

/** Chats and mails drop line ends or indentation, and what is left may still be YAML. Null: there is no sign of it. */
export function lostLayout(text: string): SyntaxFault | null {
  const remedy = "Copy the file itself, not its text from a chat or an email.";
  if (/^#.{200}/.test(text) && !text.trimEnd().includes("\n"))
    return { offset: 0, message: "the line breaks were lost, so the whole file is one comment", remedy };
  if (/^groups:\r?\n[\w-]+:\r?\n\w/m.test(text) && !/^[ \t]/m.test(text))
    return { offset: 0, message: "the indentation was lost: no line begins with a space", remedy };
  return null;
}

/** What came with the text when it was copied or saved; null: nothing of the kind. */
export function copyingFault(text: string): SyntaxFault | null {
  for (const [pattern, message, remedy] of COPIED) {
    const offset = text.search(pattern);
    if (offset >= 0) return { offset, message, remedy };
  }
  return null;
}

/** Message and remedy for `&quot;`. */
export const HTML_ENTITIES: Explanation = [
  "the text contains HTML entities",
  "Copy it from the file, not from a page's source.",
];

const COPIED: readonly (readonly [RegExp, ...Explanation])[] = [
  [/\0/, "the file contains NUL bytes: it is UTF-16, or not text", "Save it as UTF-8."],
  [/^ *```/m, "``` belongs to a chat or a README", "Delete the lines with ```, here and at the end."],
  [
    /(?![\t\r\n])\p{Cc}\[[\d;]*m/u,
    "the text contains terminal colour codes",
    "Copy it from the file, or print it without colours.",
  ],
  [
    /^(<{7} |={7}\r?$|>{7} )/m,
    "a merge conflict is not resolved",
    "Keep one side, and delete the marker lines.",
  ],
  [/^> .*\r?\n>( |\r?\n)/m, "the lines begin with >, as in a quoted email", "Delete it from every line."],
  [/&(nbsp|quot|amp|lt|gt|#\d{2,4});/, ...HTML_ENTITIES],
  [
    /^"[^"\n]*: .*"[,;\t]*\r?$/m,
    "a whole line is in quotes, as a spreadsheet saves it",
    "Save the file with a text editor.",
  ],
  [
    /^(,{2,}|.*;;)\r?$/m,
    "the lines end in separators, as a spreadsheet saves them",
    "Save the file with a text editor.",
  ],
  [/^ *\d+[ \t].*\r?\n *\d+\s/m, "the lines begin with line numbers", "Copy the text without them."],
  [/^\+.*\r?\n\+/m, "the lines begin with +, as in a diff", "Delete it from every line."],
  [
    /^ *[•–—] /m,
    "a list has the bullets or dashes of a word processor",
    "Begin each item with a hyphen (-).",
  ],
  [/^ *[\w-]+：/m, "the colon is a full-width character", "Type a plain colon and a space."],
  [/^\{\\rtf/, "the file is rich text (RTF)", "Save it as plain text."],
  [/^ *\{%/m, ...UNFILLED_TEMPLATE],
];

/** Message and remedy for `*.example.com` without quotes. */
export const UNQUOTED_WILDCARD: Explanation = [
  "a wildcard is not in quotes",
  'Write "*.example.com": without quotes, * begins an alias.',
];

const NO_SPACE: Explanation = [
  "there is no space after the colon",
  "Put a space after the colon: `key: value`.",
];

/** What is wrong with the first line that is not a comment; null: it may begin a document. */
function explainTopLine(line: string, code: YAMLError["code"]): Explanation | null {
  if (/^\s*[\w-]+:[^\s/\\~]/.test(line)) return NO_SPACE;
  if (!/^\[\d+:\d/.test(line) && /^\s*([-{[&!?]|\S+ ?:(\s|$)|\{\{)/.test(line)) return null;
  // `cluster acme`
  if (/^[a-z]+ \S+\s*$/.test(line) && code === "MULTILINE_IMPLICIT_KEY") return null;
  const remedy = "Delete the line (a prompt, a title), or make it a comment with #.";
  return ["there is text before the document", remedy];
}

const IN_LINE: readonly (readonly [RegExp, Explanation])[] = [
  [/(?<!["'][^"']*)(\{\{|\$\{)/, UNFILLED_TEMPLATE],
  [
    /(?<![\w"'])https?:\/\/\[/,
    ["a URL with brackets is not in quotes", 'Put the URL in quotes: "http://[2001:db8::5]/".'],
  ],
  [/(?<=^|[\s[{,])\*\.\w/, UNQUOTED_WILDCARD],
  [/(?<=[\s[{,])[“”„‘’«]/, TYPOGRAPHIC_QUOTES],
  [/(?<=^ *)[A-Za-z][\w-]*:[^\s/\d][^:]*$/, NO_SPACE],
];

/** Where a bracket opens that is never closed; null: all are. */
function unclosedBracket(text: string): number | null {
  const open: number[] = [];
  let at = 0;
  for (const lexeme of new Lexer().lex(text)) {
    if (lexeme === CST.FLOW_END) break;
    if (lexeme === "[" || lexeme === "{") open.push(at);
    if (lexeme === "]" || lexeme === "}") {
      const last = open.pop();
      if (last !== undefined && text[last] !== (lexeme === "]" ? "[" : "{")) return last;
    }
    if (text.startsWith(lexeme, at)) at += lexeme.length;
  }
  return open.at(-1) ?? null;
}

const BRACKETS = 'Quote a value that begins with a bracket, as in "[2001:db8::5]:7400".';
const BY_CODE: Partial<Record<YAMLError["code"], Explanation>> = {
  BAD_ALIAS: ["an alias (*name) has no anchor (&name) before it", "Quote the value if it is plain text."],
  BAD_DQ_ESCAPE: [
    "a backslash in double quotes begins an escape, and this one is unknown",
    "Use single quotes: in them a backslash is a backslash.",
  ],
  TAG_RESOLVE_FAILED: ["tags (!name) are not accepted", "Quote the value if it is plain text."],
  MULTIPLE_DOCS: ["the file holds more than one document (---)", "Keep one."],
  TAB_AS_INDENT: ["a tab is used for indentation", "Indent with spaces."],
  BAD_INDENT: ["the indentation does not match the surrounding lines", "Align the keys of each mapping."],
  MISSING_CHAR: [
    "a character is missing",
    `Close quotes and brackets, put a space after a colon. ${BRACKETS}`,
  ],
  UNEXPECTED_TOKEN: ["there is text where none is expected", BRACKETS],
  BLOCK_AS_IMPLICIT_KEY: [
    "there is a second colon in the line",
    "Put a value that has a colon in quotes, or begin a new line.",
  ],
  MULTILINE_IMPLICIT_KEY: ["a line has no colon", "Write `key: value`."],
  BAD_SCALAR_START: ["a value cannot begin with this character", "Put the value in quotes."],
};

/** What is missing, where the library's message says so. */
const MISSING: readonly (readonly [RegExp, Explanation])[] = [
  [/^Missing closing/, ["a quote above is not closed", "Close it."]],
  [
    /without - indicator/,
    [
      "the line is indented between an item of the list and its keys",
      "Align it with the first key after the dash.",
    ],
  ],
  [/^Implicit map keys need/, ["a line has no colon", "Write `key: value`, or delete the line."]],
];
