/**
 * YAML text as a plain value, with the way back from a path to line and column.
 *
 * YAML 1.2 core schema, one document, keys are text and unique, no custom tags, no merge keys; anchors and
 * aliases work (and an alias bomb does not). Reading never throws: whatever the text holds ends in a value or
 * in findings with places.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Alias,
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isNode,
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
import { ALIASES_MAX, CONFIG_BYTES_MAX, EXPANDED_LENGTH_MAX, NESTING_MAX } from "../io/limits/files.js";
import { withoutSecrets } from "../io/secrets/detect.js";
import { characterName, plainText } from "../schema/plain-text.js";
import {
  type ConfigProblem,
  type Finding,
  formatPath,
  type Path,
  type ProblemCode,
  TOO_LONG_REMEDY,
  TYPOGRAPHIC_QUOTES,
  UNFILLED_TEMPLATE,
} from "../schema/problem.js";
import { blameTemplate, isInTemplate } from "../schema/template.js";
import { writtenPlace } from "../schema/written-path.js";
import {
  copyingFault,
  HTML_ENTITIES,
  lostLayout,
  type SyntaxFault,
  syntaxFault,
  UNQUOTED_WILDCARD,
} from "./syntax-error.js";

/** A document that was read. */
export interface ConfigDocument {
  /** Plain mappings, lists and scalars. */
  readonly value: unknown;
  /** Text that parses but is probably a mistake. A check rejects it, startup warns about it. */
  readonly warnings: readonly Finding[];
  /** Adds file, line and column to a finding: those of the nearest part of its path that appears in the text. */
  locate(finding: Finding): ConfigProblem;
  /** The line of a path, or of its nearest ancestor; 1-based. `offset`: that of a finding which has no path. */
  lineOf(path: Path, offset?: number): number;
}

type Reading = ConfigDocument | { readonly problems: ConfigProblem[] };

/**
 * Reads the text, or says what is wrong with it as YAML. Never throws.
 *
 * No-break spaces outside quotes are read as spaces (plain-text.ts). Earlier releases kept them, and a file that they
 * accepted must not change its meaning. For such kinds of file, `meaningOf` gives what a start makes of a value, or
 * null if it rejects it. Where the two readings differ, the earlier one is used, and listed in `warnings`.
 */
export function readDocument(
  written: string,
  file: string,
  meaningOf?: (value: unknown) => unknown,
): Reading {
  const bytes = Buffer.byteLength(written);
  if (bytes > CONFIG_BYTES_MAX) {
    const message = `is ${bytes} bytes long, more than ${CONFIG_BYTES_MAX} (1 MiB)`;
    return { problems: [problemAt(file, 0, 0, "syntax", message, TOO_LONG_REMEDY)] };
  }
  const text = written.replace(/^\ufeff/, "");
  const plain = plainText(text);
  const document = readYaml(plain, file);
  if (plain === text || meaningOf === undefined) return document;
  const literal = readYaml(text, file);
  if ("problems" in literal) return document;
  const former = meaningOf(literal.value);
  if (former === null || ("value" in document && isDeepStrictEqual(former, meaningOf(document.value))))
    return document;
  let offset = 0;
  while (text[offset] === plain[offset]) offset++;
  const message = `there is ${characterName(text.charAt(offset))} here, and one of them became part of a value`;
  const remedy =
    "Type plain spaces instead, and delete invisible characters. If one is meant, put its value in quotes.";
  return { ...literal, warnings: [...literal.warnings, suspicionAt(offset, message, remedy)] };
}

function suspicionAt(offset: number, message: string, remedy: string): Finding {
  return { code: "syntax", path: [], offset, message, remedy, value: null, wasAccepted: true };
}

/** No-break spaces stay as they are. */
function readYaml(text: string, file: string): Reading {
  const lines = new LineCounter();
  let document: Document.Parsed;
  let value: unknown;
  const targets = new Map<Alias, Node>();
  const warnings: Finding[] = [];
  const refusal = ({ offset, message, remedy }: SyntaxFault, code: ProblemCode = "syntax"): ConfigProblem => {
    const { line, col } = lines.linePos(offset);
    return problemAt(file, line, col, code, message, remedy);
  };
  try {
    // The library finds duplicate keys by comparing every pair; `repeatedKeys` does not.
    const tokens = withoutDebugging(() => readTokens(text, lines));
    if (tokens === null) {
      const message = `is nested too deeply, more than ${NESTING_MAX} levels`;
      return { problems: [problemAt(file, 1, 1, "syntax", message, "Is this the right file?")] };
    }
    const composer = new Composer({ prettyErrors: false, uniqueKeys: false });
    const documents = withoutDebugging(() => [...composer.compose(tokens, true, text.length)]);
    // One is always there, even for an empty text.
    document = documents[0] as Document.Parsed;
    const others = documents
      .slice(1, 2)
      .map(({ range: [from, to] }): Pick<YAMLError, "code" | "message" | "pos"> => {
        return { code: "MULTIPLE_DOCS", message: "", pos: [from, to] };
      });
    const lost = lostLayout(text);
    if (lost !== null) return { problems: [refusal(lost)] };
    const errors = [...document.errors, ...others, ...document.warnings].filter(
      (error) => !isUnindentedComment(text, error),
    );
    const [first] = errors.sort((a, b) => a.pos[0] - b.pos[0]);
    if (first !== undefined) {
      const next = errors.find(({ pos }) => pos[0] > first.pos[0]) ?? first;
      return { problems: [refusal(syntaxFault(text, first, next.pos[0]))] };
    }
    const copied = isMap(document.contents) ? null : copyingFault(text);
    if (copied !== null) return { problems: [refusal(copied)] };
    const { repeated, faults } = refusedParts(document, text, targets, warnings);
    const problems = [
      ...repeated.map((fault) => refusal(fault, "duplicate_key")),
      ...faults.map((fault) => refusal(fault)),
    ];
    if (problems.length > 0) return { problems };
    if (expandedLength(document.contents, targets, new Map()) > EXPANDED_LENGTH_MAX) {
      const message = "expands its aliases too often or in a cycle";
      return { problems: [problemAt(file, 1, 1, "syntax", message, "Write the values out.")] };
    }
    value = document.toJS({ maxAliasCount: -1 });
  } catch {
    // A stack overflow on absurd nesting.
    return { problems: [problemAt(file, 1, 1, "syntax", "is nested too deeply", "Write the values out.")] };
  }
  if (document.directives.yaml.version === "1.1") {
    const message = "asks for YAML 1.1, in which `no` is false and 010 is 8";
    warnings.push(
      suspicionAt(Math.max(0, text.search(/^%YAML/m)), message, "Delete the line: the file is YAML 1.2."),
    );
  }
  const pairs: PairsOf = new Map();
  return documentOf(file, text, value, warnings, lines, (steps) =>
    offsetOf(document.contents, steps, targets, pairs),
  );
}

/** After a quoted value between brackets, the library wrongly demands a space before a comment that begins a line. */
function isUnindentedComment(text: string, { code, pos: [at] }: Pick<YAMLError, "code" | "pos">): boolean {
  return code === "MISSING_CHAR" && text.startsWith("\n#", at - 1);
}

function documentOf(
  file: string,
  text: string,
  value: unknown,
  warnings: readonly Finding[],
  lines: LineCounter,
  findOffset: (steps: Path) => number | null,
): ConfigDocument {
  const at = (steps: Path, known?: number): { line: number; col: number } => {
    const offset = known ?? findOffset(steps);
    return offset === null ? { line: 1, col: 1 } : lines.linePos(offset);
  };
  return {
    value,
    warnings,
    locate(finding) {
      const { steps, shown, value: written } = writtenPlace(value, finding.path);
      const { line, col } = at(steps, finding.offset);
      const isInside = steps.length > 0 && isInTemplate(text, findOffset(steps) ?? 0);
      const { code, message, remedy } = blameTemplate(finding, written, isInside);
      // A key that was pasted into the wrong place may appear as a key of a mapping, too.
      const path = formatPath(shown.map((part) => (typeof part === "string" ? withoutSecrets(part) : part)));
      const found = finding.value === null ? null : withoutSecrets(finding.value);
      return { code, file, line, column: col, path, message, remedy, value: found };
    },
    lineOf: (path, offset) => at(writtenPlace(value, path).steps, offset).line,
  };
}

/** The rough length of a node with its aliases written out; Infinity for a cycle. Unit: characters. */
function expandedLength(
  node: unknown,
  targets: ReadonlyMap<Alias, Node>,
  anchored: Map<unknown, number>,
): number {
  // An anchor precedes its aliases: one that is not measured yet is still being measured.
  if (isAlias(node)) return anchored.get(targets.get(node)) ?? Number.POSITIVE_INFINITY;
  let length = 3;
  if (isScalar(node)) length += node.source?.length ?? 0;
  if (isSeq(node)) for (const item of node.items) length += expandedLength(item, targets, anchored);
  if (isMap(node))
    for (const { key, value } of node.items)
      length += expandedLength(key, targets, anchored) + expandedLength(value, targets, anchored);
  if (isNode(node) && node.anchor !== undefined) anchored.set(node, length);
  return length;
}

/** The entries of the mappings that were searched, by key: a document may have thousands of findings. */
type PairsOf = Map<YAMLMap, ReadonlyMap<string | null, Pair>>;

/**
 * Locates a path: at the key for a mapping's entry, at the item in a list. Parts that the text does not hold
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

function startOf(node: unknown): number | null {
  return (node as Node | null | undefined)?.range?.[0] ?? null;
}

function keyText(key: unknown): string | null {
  return isScalar(key) ? String(key.value) : null;
}

/**
 * The text's tokens; null when lists and mappings are nested too deeply for the library's next steps,
 * which recurse at each level: on stack overflow, Node may kill the whole process instead of throwing.
 */
function readTokens(text: string, lines: LineCounter): CST.Token[] | null {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  const tokens: CST.Token[] = [];
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) tokens.push(token);
    // The document itself and a value at the end also count.
    if (parser.stack.length > NESTING_MAX + 2) return null;
  }
  return [...tokens, ...parser.end()];
}

/**
 * The library creates an exception with a stack trace per error, and asks the environment at each token whether to
 * print it. With many errors or tokens, either takes most of the time.
 */
function withoutDebugging<T>(work: () => T): T {
  const [{ stackTraceLimit }, { env }] = [Error, process];
  Error.stackTraceLimit = 0;
  process.env = {};
  try {
    return work();
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
    process.env = env;
  }
}

/** Keys already seen in the mapping. */
function repeatedKeys({ items }: YAMLMap): SyntaxFault[] {
  const faults: SyntaxFault[] = [];
  const seen = new Set<unknown>();
  for (const { key } of items) {
    const value = isScalar(key) ? key.value : key;
    if (seen.has(value)) {
      const name = /^[\w.-]{1,63}/.exec(withoutSecrets(keyText(key) ?? ""))?.[0];
      const message = `the key ${name === undefined ? "" : `${name} `}appears twice in one mapping`;
      faults.push({ offset: startOf(key) ?? 0, message, remedy: "Keep one of them." });
    }
    seen.add(value);
  }
  return faults;
}

/**
 * Repeated keys, and parts of YAML that would surprise: keys that are not strings, merge keys, a key that poisons
 * prototypes. Puts what each alias means into `targets`, and values in typographic quotes into `warnings`.
 */
function refusedParts(
  document: Document.Parsed,
  text: string,
  targets: Map<Alias, Node>,
  warnings: Finding[],
): { readonly repeated: SyntaxFault[]; readonly faults: SyntaxFault[] } {
  const repeated: SyntaxFault[] = [];
  const faults: SyntaxFault[] = [];
  const refuse = (node: unknown, message: string, remedy: string): void => {
    faults.push({ offset: startOf(node) ?? 0, message, remedy });
  };
  // An anchor precedes its aliases, so one walk knows them all.
  const anchors = new Map<string, Node>();
  visit(document, {
    Value(_, node) {
      if (isMap(node)) for (const fault of repeatedKeys(node)) repeated.push(fault);
      if (node.anchor !== undefined) anchors.set(node.anchor, node);
      // `&quot;text&quot;` is an anchor without a value.
      if (/^(quot|lt|nbsp|#\d+);/.test(node.anchor ?? ""))
        warnings.push(suspicionAt(startOf(node) ?? 0, ...HTML_ENTITIES));
      if (isScalar(node) && node.type === "PLAIN" && /^[“”„‘’«]/.test(node.source ?? ""))
        warnings.push(suspicionAt(startOf(node) ?? 0, ...TYPOGRAPHIC_QUOTES));
    },
    Alias(_, alias) {
      const target = anchors.get(alias.source);
      if (target !== undefined) targets.set(alias, target);
      else if (alias.source.startsWith(".")) refuse(alias, ...UNQUOTED_WILDCARD);
      else
        refuse(
          alias,
          "an alias (*name) has no anchor (&name) before it",
          "Quote the value if it is plain text.",
        );
      if (targets.size === ALIASES_MAX + 1)
        refuse(alias, `uses aliases too often, more than ${ALIASES_MAX} times`, "Write the values out.");
    },
    Pair(_, pair) {
      const { key } = pair;
      if (!isScalar(key) || typeof key.value !== "string") {
        refuse(key ?? pair.value, ...explainInvalidKey(pair, text));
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
  return { repeated, faults };
}

/** Message and remedy for a key that is not a string. */
function explainInvalidKey({ key, value }: Pair, text: string): readonly [string, string] {
  if (isAlias(key))
    return key.source.startsWith(".")
      ? UNQUOTED_WILDCARD
      : ["an alias (*name) cannot be a key", "Write the key out."];
  // `{{ name }}` is a mapping whose key is a mapping.
  if (isMap(key) && text[(startOf(key) ?? 0) - 1] === "{") return UNFILLED_TEMPLATE;
  if (!isScalar(key) || typeof key.value !== "number")
    return ["a key is not text", "Write keys as plain words."];
  if (value === null)
    return ["a number appears on its own between commas", "Write several values as a list: [80, 443]."];
  return ["a key is a number", "Names begin with a letter: write dc1 for 1."];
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
