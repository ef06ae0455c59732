/** Reads the output of `nginx -T`. nginx has accepted the text, so nothing is validated here. */
import { dirname, resolve } from "node:path";
import { setImmediate as yieldTurn } from "node:timers/promises";

export interface Directive {
  readonly name: string;
  readonly args: readonly string[];
  readonly file: string;
  /** What its block holds. For `include`: what the included files hold. */
  readonly children: Directive[];
}

export interface Dump {
  /** The text of each file, by path; the main file comes first. */
  readonly files: ReadonlyMap<string, string>;
  /** The directives of the main file. */
  readonly main: readonly Directive[];
}

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`;
const TOKEN = String.raw`#[^\n]*|[;{}]|${QUOTED}|(?:\$\{|\\.|[^\s;{])+`;
const LUA_TOKEN = String.raw`(?:--)?\[(=*)\[.*?\]\1\]|--[^\n]*|${QUOTED}|[{}]`;
/** A large configuration must not delay the renewal of leases. */
const TOKENS_PER_TURN = 10_000;

export async function parseDump(output: string): Promise<Dump> {
  // Warnings come through another pipe, so they may land anywhere.
  const [, ...parts] = output
    .replaceAll(/(?:nginx:|\d{4}\/\d\d\/\d\d [\d:]{8}) \[(?:warn|alert|notice)\] .*\n/g, "")
    .split(/^# configuration file (\/.*):\n/m);
  const files = new Map<string, string>();
  for (let at = 0; at < parts.length; at += 2) files.set(resolve(parts[at] ?? ""), parts[at + 1] ?? "");
  const parsed = new Map<string, Directive[]>();
  for (const [file, text] of files) parsed.set(file, await parseFile(file, text));
  const [mainFile = "/"] = files.keys();
  const includes = flatten([...parsed.values()].flat()).filter(({ name }) => name === "include");
  for (const { args, children } of includes)
    for (const file of matching(resolve(dirname(mainFile), args[0] ?? ""), files))
      for (const directive of parsed.get(file) ?? []) children.push(directive);
  return { files, main: parsed.get(mainFile) ?? [] };
}

/** The directives and everything inside them, each once, in the order in which nginx reads them. */
export function flatten(directives: readonly Directive[]): Directive[] {
  const seen = new Set<Directive>();
  const visit = (directive: Directive): void => {
    if (seen.has(directive)) return;
    seen.add(directive);
    directive.children.forEach(visit);
  };
  directives.forEach(visit);
  return [...seen];
}

async function parseFile(file: string, text: string): Promise<Directive[]> {
  const top: Directive[] = [];
  const blocks: Directive[][] = [];
  const tokens = new RegExp(TOKEN, "gs");
  let words: string[] = [];
  for (let count = 0; ; count++) {
    if (count % TOKENS_PER_TURN === 0) await yieldTurn();
    const token = tokens.exec(text)?.[0];
    if (token === undefined) return top;
    if (token === "}") blocks.pop();
    else if (token === ";" || token === "{") {
      const [name = "", ...args] = words;
      const children: Directive[] = [];
      (blocks.at(-1) ?? top).push({ name, args, file, children });
      words = [];
      if (token === ";") continue;
      if (name.endsWith("_by_lua_block")) tokens.lastIndex = endOfLua(text, tokens.lastIndex);
      else blocks.push(children);
    } else if (!token.startsWith("#")) words.push(/^["']/.test(token) ? token.slice(1, -1) : token);
  }
}

/** Lua has its own comments and strings, in which braces do not count. */
function endOfLua(text: string, start: number): number {
  const tokens = new RegExp(LUA_TOKEN, "gs");
  tokens.lastIndex = start;
  for (let depth = 1; depth > 0;) {
    const token = tokens.exec(text)?.[0];
    if (token === undefined) return text.length;
    depth += Number(token === "{") - Number(token === "}");
  }
  return tokens.lastIndex;
}

function matching(glob: string, files: Dump["files"]): string[] {
  if (!/[*?[]/.test(glob)) return [glob];
  const source = glob.replaceAll(/\[!?[\w.-]+\]|\W/g, (part) => {
    if (part.length > 1) return part.replace("!", "^");
    return part === "*" ? "[^/]*" : part === "?" ? "[^/]" : `\\${part}`;
  });
  const pattern = new RegExp(`^${source}$`);
  return [...files.keys()].filter((file) => pattern.test(file));
}
