/**
 * Parses keepalived.conf into a tree of statements. It knows the syntax of keepalived.conf(5), but no keywords.
 *
 * The importer marks each word that it carries over with `take`; keepalived-notes.ts reports all others.
 */
import { CONFIG_BYTES_MAX } from "../../io/limits/files.js";
import { UNFILLED_TEMPLATE } from "../../schema/problem.js";

export interface Statement {
  /** The keyword and its arguments, without quotes. */
  readonly words: readonly string[];
  readonly line: number;
  lastLine: number;
  /** The statements between its braces. */
  readonly block: Statement[];
  /** The positions of the words that were imported. */
  readonly taken: Set<number>;
  /** How its meaning changed; or, if nothing is taken, why not and what to do instead. */
  note?: string;
}

interface Fault {
  readonly line: number;
  readonly problem: string;
}

/** Deeper than any valid Keepalived configuration. */
const NESTING_MAX = 16;
const TOKEN = /"[^"]*"|\{[{%]|[{}]|(?:\$\{\w+\}|[^\s{}"])+|"/g;

/** The statements, or an error with its line. */
export function readKeepalivedConf(text: string): Statement[] | Fault {
  const lines = expandedLines(text);
  if (!Array.isArray(lines)) return lines;
  const root: Statement = { words: [], line: 0, lastLine: 0, block: [], taken: new Set() };
  const open = [root];
  for (const [line, content] of lines) {
    let words: string[] | null = null;
    for (const [token] of content.matchAll(TOKEN)) {
      const parent = open.at(-1) ?? root;
      parent.lastLine = line;
      if (token === '"') return { line, problem: "a quote is not closed" };
      if (token === "{{" || token === "{%")
        return { line, problem: `${UNFILLED_TEMPLATE[0]}: import the rendered file` };
      if (token === "{") {
        const head = parent.block.at(-1);
        if (head === undefined) return { line, problem: "a { has no keyword before it" };
        if (open.push(head) > NESTING_MAX) return { line, problem: "blocks are nested too deeply" };
      } else if (token === "}") {
        if (open.pop() === root) return { line, problem: "a } has no matching {" };
      } else {
        if (words === null) {
          words = [];
          parent.block.push({ words, line, lastLine: line, block: [], taken: new Set() });
        }
        words.push(token.replace(/^"|"$/g, ""));
        continue;
      }
      words = null;
    }
  }
  const unclosed = open[1];
  return unclosed === undefined ? root.block : { line: unclosed.line, problem: "a { is not closed" };
}

/** The numbered lines without comments. As in Keepalived, `$NAME=value` is expanded where it is used, recursively. */
function expandedLines(text: string): [number, string][] | Fault {
  const variables = new Map<string, string>();
  const lines: [number, string][] = [];
  let budget = CONFIG_BYTES_MAX;
  const expand = (line: number, content: string, depth: number): boolean => {
    const [, name, definition = ""] = /^\s*\$(\w+)=(.*)$/s.exec(content) ?? [];
    if (name !== undefined) {
      variables.set(name, definition.trim());
      return true;
    }
    const filled = content.replaceAll(/\$\{(\w+)\}|\$(\w+)(?!\S)/g, (all, braced, bare) => {
      const value = variables.get(braced ?? bare);
      budget -= value?.length ?? 0;
      return budget < 0 ? "" : (value ?? all);
    });
    if (budget < 0 || depth > NESTING_MAX) return false;
    if (filled !== content) return filled.split("\n").every((part) => expand(line, part, depth + 1));
    lines.push([line, content]);
    return true;
  };
  let continued = "";
  for (const [at, written] of text.split(/\r\n|\r|\n/).entries()) {
    const content = written.replaceAll(/("[^"]*")|[#!].*/gs, "$1").trim();
    if (content.endsWith("\\") && (continued !== "" || /^\$\w+=/.test(content)))
      continued += `${content.slice(0, -1)}\n`;
    else if (expand(at + 1, continued + content, 0)) continued = "";
    else return { line: at + 1, problem: "its variables refer to themselves, or expand to more than 1 MiB" };
  }
  return lines;
}

/** The statements of a block that begin with one of the keywords. */
export function statementsOf(block: readonly Statement[], ...keywords: readonly string[]): Statement[] {
  return block.filter(({ words }) => keywords.includes(words[0] ?? ""));
}

/** The setting that applies: the last one in the innermost scope. `scopes` begins with the outermost. */
export function settingOf(
  scopes: readonly Statement[],
  ...keywords: readonly string[]
): Statement | undefined {
  return scopes.flatMap(({ block }) => statementsOf(block, ...keywords)).at(-1);
}

/** Marks the first `count` words as imported, but not the block. Returns the first argument. */
export function take(statement: Statement | undefined, count = 2): string | undefined {
  for (let at = 0; at < count; at++) statement?.taken.add(at);
  return statement?.words[1];
}

/** The statements inside the blocks of those keywords. Takes only the keywords. */
export function takeItems(block: readonly Statement[], ...keywords: readonly string[]): Statement[] {
  return statementsOf(block, ...keywords).flatMap((list) => {
    take(list, 1);
    return list.block;
  });
}

/** Has the statement reported with its whole block, whatever was taken from it. */
export function leaveOut(statement: Statement, advice: string): [] {
  statement.taken.clear();
  statement.note = advice;
  return [];
}
