/** Parses keepalived.conf into a tree of statements. It knows the syntax of keepalived.conf(5), but no keywords. */

export interface Statement {
  /** The keyword and its arguments, without quotes. */
  readonly words: readonly string[];
  readonly line: number;
  /** The statements between its braces. */
  readonly block: Statement[];
}

/** Deeper than any valid Keepalived configuration. */
const NESTING_MAX = 16;
const TOKEN = /"[^"]*"|[{}]|[#!].*|[^\s{}"]+|"/g;

/** The statements, or an error with its line. `$NAME=value` definitions are expanded. */
export function readKeepalivedConf(
  text: string,
): Statement[] | { readonly line: number; readonly problem: string } {
  const root: Statement = { words: [], line: 0, block: [] };
  const open = [root];
  const variables = new Map<string, string>();
  for (const [at, written] of text
    .replace(/^\ufeff/, "")
    .split(/\r\n|\r|\n/)
    .entries()) {
    const line = at + 1;
    const [, name, value = ""] = /^\s*\$(\w+)=(.*)$/.exec(written) ?? [];
    const fill = (part: string): string =>
      part.replaceAll(/\$\{(\w+)\}|\$(\w+)/g, (all, braced, bare) => variables.get(braced ?? bare) ?? all);
    if (name !== undefined) {
      // The value itself is not expanded: definitions that double each other would grow without bound.
      variables.set(name, value.slice(0, 200));
      continue;
    }
    let words: string[] | null = null;
    for (const [token] of fill(written).matchAll(TOKEN)) {
      const { block } = open.at(-1) ?? root;
      if (token === '"') return { line, problem: "a quote is not closed" };
      if (/^[#!]/.test(token)) break;
      if (token === "{") {
        const head = block.at(-1);
        if (head === undefined) return { line, problem: "a { has no keyword before it" };
        if (open.push(head) > NESTING_MAX) return { line, problem: "blocks are nested too deeply" };
      } else if (token === "}") {
        if (open.pop() === root) return { line, problem: "a } has no matching {" };
      } else {
        if (words === null) {
          words = [];
          block.push({ words, line, block: [] });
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

/** The statements of a block that begin with one of the keywords. */
export function statementsOf(block: readonly Statement[], ...keywords: readonly string[]): Statement[] {
  return block.filter(({ words }) => keywords.includes(words[0] ?? ""));
}

/** The first argument of the first such statement. */
export function argumentOf(block: readonly Statement[], keyword: string): string | undefined {
  return statementsOf(block, keyword)[0]?.words[1];
}

/** The statements inside the blocks of that keyword. */
export function itemsOf(block: readonly Statement[], ...keywords: readonly string[]): Statement[] {
  return statementsOf(block, ...keywords).flatMap((statement) => statement.block);
}
