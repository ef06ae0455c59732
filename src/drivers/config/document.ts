/**
 * YAML text as a plain value, with the way back from a path to line and column.
 *
 * YAML 1.2 core schema, one document, keys are text and unique, no custom tags, no merge keys; anchors and
 * aliases work (and an alias bomb does not). Reading never throws: whatever the text holds ends in a value or
 * in findings with places.
 */
import {
  type Alias,
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  type Pair,
  Parser,
  visit,
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { lookup } from "../../core/model/group.js";
import { ALIASES_MAX, DOCUMENT_BYTES_MAX, NESTING_MAX } from "../limits/files.js";
import {
  type ConfigProblem,
  type Finding,
  formatPath,
  nearest,
  type Path,
  type ProblemCode,
  TOO_LONG_REMEDY,
} from "./problem.js";

/** A document that was read. */
export interface ConfigDocument {
  /** Plain mappings, lists and scalars. */
  readonly value: unknown;
  /** Adds file, line and column to a finding: those of the nearest part of its path that stands in the text. */
  locate(finding: Finding): ConfigProblem;
  /** The line of a path, or of its nearest ancestor; 1-based. */
  lineOf(path: Path): number;
}

/** Reads the text, or says what is wrong with it as YAML. Never throws. */
export function readDocument(
  text: string,
  file: string,
): ConfigDocument | { readonly problems: ConfigProblem[] } {
  const bytes = Buffer.byteLength(text);
  if (bytes > DOCUMENT_BYTES_MAX) {
    const message = `is ${bytes} bytes long, more than ${DOCUMENT_BYTES_MAX} (1 MiB)`;
    return { problems: [problemAt(file, 0, 0, "syntax", message, TOO_LONG_REMEDY)] };
  }
  const lines = new LineCounter();
  let document: Document.Parsed;
  let value: unknown;
  const targets = new Map<Alias, Node>();
  try {
    // The library looks for a key that stands twice by comparing each with each; `repeatedKeys` does not.
    const tokens = readTokens(text, lines);
    if (tokens === null) {
      const message = `is nested too deeply, more than ${NESTING_MAX} levels`;
      return { problems: [problemAt(file, 1, 1, "syntax", message, "Is this the right file?")] };
    }
    const composer = new Composer({ prettyErrors: false, uniqueKeys: false });
    const documents = withoutTraces(() => [...composer.compose(tokens, true, text.length)]);
    // One is always there, even for an empty text.
    document = documents[0] as Document.Parsed;
    const others = documents.slice(1, 2).map(({ range: [from, to] }): Fault => {
      return { code: "MULTIPLE_DOCS", message: "", pos: [from, to] };
    });
    const errors = [...document.errors, ...others, ...document.warnings, ...repeatedKeys(document)];
    const problems =
      errors.length > 0
        ? errors.map((error) => syntaxProblem(error, lines, file, text))
        : refusedParts(document, lines, file, targets);
    if (problems.length > 0) return { problems };
    value = document.toJS({ maxAliasCount: 100 });
  } catch (error) {
    // A stack overflow on absurd nesting, or an alias that multiplies itself.
    const message =
      error instanceof RangeError ? "is nested too deeply" : "expands its aliases too often or in a circle";
    return { problems: [problemAt(file, 1, 1, "syntax", message, "Write the values out.")] };
  }
  const pairs: PairsOf = new Map();
  const at = (path: Path): { line: number; col: number } => {
    const offset = offsetOf(document.contents, path, targets, pairs);
    return offset === null ? { line: 1, col: 1 } : lines.linePos(offset);
  };
  return {
    value,
    locate(finding) {
      const { line, col } = at(finding.path);
      const { code, message, remedy, value: shown } = finding;
      const path = formatPath(asWritten(value, finding.path));
      return { code, file, line, column: col, path, message, remedy, value: shown };
    },
    lineOf: (path) => at(path).line,
  };
}

/** The entries of the mappings that were looked into, by key: a document may have thousands of findings. */
type PairsOf = Map<YAMLMap, ReadonlyMap<string | null, Pair>>;

/**
 * Where a path stands: at the key for a mapping's entry, at the item in a list. Parts that the text does not hold
 * (a missing key, the item of a list written as a single value) end the walk.
 */
function offsetOf(
  contents: unknown,
  path: Path,
  targets: ReadonlyMap<Alias, Node>,
  pairs: PairsOf,
): number | null {
  let node = contents;
  let offset = startOf(node);
  for (const part of path) {
    if (isAlias(node)) node = targets.get(node);
    if (isMap(node)) {
      const known = pairs.get(node) ?? new Map(node.items.map((item) => [keyText(item.key), item]));
      pairs.set(node, known);
      const pair = known.get(String(part));
      if (pair === undefined) break;
      offset = startOf(pair.key) ?? offset;
      node = pair.value;
    } else if (isSeq(node)) {
      const item: unknown = node.items[Number(part)];
      if (item === undefined) break;
      offset = startOf(item) ?? offset;
      node = item;
    } else {
      break;
    }
  }
  return offset;
}

/** The path without positions in lists that the text does not hold: a list of one may be written as its one value. */
function asWritten(root: unknown, path: Path): Path {
  let value = root;
  return path.filter((part) => {
    const single = typeof part === "number" && value !== undefined && !Array.isArray(value);
    if (!single) value = partOf(value, part);
    return !single;
  });
}

/** What a mapping or a list has there itself: a key may be called `constructor`. */
export function partOf(value: unknown, part: string | number): unknown {
  if (typeof value !== "object" || value === null) return undefined;
  return lookup(value as Readonly<Record<string, unknown>>, String(part));
}

function startOf(node: unknown): number | null {
  return (node as Node | null | undefined)?.range?.[0] ?? null;
}

function keyText(key: unknown): string | null {
  return isScalar(key) ? String(key.value) : null;
}

/**
 * What the text is made of; null when lists and mappings lie in each other too deeply for the library's next steps,
 * which call themselves for each level: where the stack ends, Node may end the whole process and not throw.
 */
function readTokens(text: string, lines: LineCounter): CST.Token[] | null {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  const tokens: CST.Token[] = [];
  for (const lexeme of new Lexer().lex(text)) {
    tokens.push(...parser.next(lexeme));
    // The document itself and a value at the end stand there, too.
    if (parser.stack.length > NESTING_MAX + 2) return null;
  }
  return [...tokens, ...parser.end()];
}

/** The library makes an exception of each error, and nobody reads where: noting that takes most of the time. */
function withoutTraces<T>(work: () => T): T {
  const usual = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  try {
    return work();
  } finally {
    Error.stackTraceLimit = usual;
  }
}

/** What `syntaxProblem` needs to know of an error. */
type Fault = Pick<YAMLError, "code" | "message" | "pos">;

/** Keys that stand in their mapping already. */
function repeatedKeys(document: Document.Parsed): Fault[] {
  const faults: Fault[] = [];
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<unknown>();
      for (const { key } of items) {
        const value = isScalar(key) ? key.value : key;
        const at = startOf(key) ?? 0;
        if (seen.has(value)) faults.push({ code: "DUPLICATE_KEY", message: "", pos: [at, at] });
        seen.add(value);
      }
    },
  });
  return faults;
}

/**
 * Parts of YAML that would surprise: keys that are no text, merge keys, a key that poisons prototypes. Puts what each
 * alias means into `targets`.
 */
function refusedParts(
  document: Document.Parsed,
  lines: LineCounter,
  file: string,
  targets: Map<Alias, Node>,
): ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const refuse = (node: unknown, message: string, remedy: string): void => {
    const { line, col } = lines.linePos(startOf(node) ?? 0);
    problems.push(problemAt(file, line, col, "syntax", message, remedy));
  };
  // An anchor stands before its aliases, so one walk knows them all.
  const anchors = new Map<string, Node>();
  visit(document, {
    Value(_, node) {
      if (node.anchor !== undefined) anchors.set(node.anchor, node);
    },
    Alias(_, alias) {
      const [, message = "", remedy = ""] = SYNTAX.BAD_ALIAS ?? [];
      const target = anchors.get(alias.source);
      if (target === undefined) refuse(alias, message, remedy);
      else targets.set(alias, target);
      if (targets.size === ALIASES_MAX + 1)
        refuse(alias, `uses aliases too often, more than ${ALIASES_MAX} times`, "Write the values out.");
    },
    Pair(_, pair) {
      const key = pair.key;
      if (!isScalar(key) || typeof key.value !== "string") {
        refuse(
          key ?? pair.value,
          "a key is not text",
          "Write keys as plain words; quote a key that is a number.",
        );
      } else if (key.value === "<<") {
        refuse(
          key,
          "merge keys (<<) are not accepted",
          "Write the keys out, or use `probes:` for shared defaults.",
        );
      } else if (key.value === "__proto__") {
        refuse(key, "this key is not accepted", "Choose another name.");
      }
    },
  });
  return problems;
}

const BRACKETS = 'Quote a value that begins with a bracket, as in "[2001:db8::5]:7400".';
const SYNTAX: Partial<Record<YAMLError["code"], readonly [ProblemCode, string, string]>> = {
  DUPLICATE_KEY: ["duplicate_key", "the key appears twice in one mapping", "Keep one of them."],
  BAD_ALIAS: [
    "syntax",
    "an alias (*name) has no anchor (&name) before it",
    "Quote the value if it is plain text.",
  ],
  TAG_RESOLVE_FAILED: ["syntax", "tags (!name) are not accepted", "Quote the value if it is plain text."],
  MULTIPLE_DOCS: ["syntax", "the file holds more than one document (---)", "Keep one."],
  TAB_AS_INDENT: ["syntax", "a tab is used for indentation", "Indent with spaces."],
  BAD_INDENT: ["syntax", "the indentation does not fit the lines around it", "Align keys of one mapping."],
  MISSING_CHAR: [
    "syntax",
    "a character is missing",
    `Close quotes and brackets, put a space after a colon. ${BRACKETS}`,
  ],
  UNEXPECTED_TOKEN: ["syntax", "there is text where none is expected", BRACKETS],
  BLOCK_AS_IMPLICIT_KEY: [
    "syntax",
    "there is a second colon in the line",
    "Put a value that has a colon in quotes, or begin a new line.",
  ],
  MULTILINE_IMPLICIT_KEY: ["syntax", "a line has no colon", "Write `key: value`."],
  BAD_SCALAR_START: ["syntax", "a value cannot begin with this character", "Put the value in quotes."],
};

/** What is missing, where the library's sentence tells it. */
const MISSING: readonly (readonly [RegExp, string, string])[] = [
  [/^Missing closing/, "a quote above is not closed", "Close it."],
  [
    /without - indicator/,
    "the line is indented between an item of the list and its keys",
    "Align it with the first key after the dash.",
  ],
];

function syntaxProblem(error: Fault, lines: LineCounter, file: string, text: string): ConfigProblem {
  const { line, col } = lines.linePos(error.pos[0]);
  const known = SYNTAX[error.code];
  if (known !== undefined) {
    const key =
      error.code === "DUPLICATE_KEY" ? /^[\w.-]{1,63}/.exec(text.slice(error.pos[0]))?.[0] : undefined;
    const [, message, remedy] =
      (error.code === "MISSING_CHAR" ? MISSING.find(([sentence]) => sentence.test(error.message)) : null) ??
      known;
    const words = key === undefined ? message : message.replace("the key", `the key ${key}`);
    return problemAt(file, line, col, known[0], words, remedy);
  }
  // The library's own sentence may quote the text, and the text may be a secret: only its code is shown.
  const code = error.code.toLowerCase().replaceAll("_", " ");
  return problemAt(
    file,
    line,
    col,
    "syntax",
    `the text is not YAML (${code})`,
    "Check quotes, colons and indentation.",
  );
}

function problemAt(
  file: string,
  line: number,
  column: number,
  code: ProblemCode,
  message: string,
  remedy: string,
): ConfigProblem {
  return { code, file, line, column, path: "", message, remedy, value: null };
}

/** "Did you mean `x`?" when a known key is near, else the list of known keys. */
export function keyRemedy(key: string, known: readonly string[]): string {
  const near = nearest(key, known);
  return near === null ? `Known here: ${known.join(", ")}.` : `Did you mean \`${near}\`?`;
}
