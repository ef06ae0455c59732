/**
 * Generates the table of limits from the constants in src/io/limits.
 *
 * A file's header comment gives a section its title (first paragraph) and introduction. Each constant, or each member
 * of an object, needs a doc comment, which ends with "Unit: ms." or similar unless the value is a count.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { code, page, prose, ROOT, table } from "./markdown.js";

const FOLDER = "src/io/limits/";
/** A doc comment, followed by the name of an exported constant or of an object's member. */
const DOCUMENTED = /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n(?:export const (\w+)| +(\w+):)/g;
/** Larger units, largest first. A value is shown in the first one that divides it. */
const MULTIPLES: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  bytes: { GiB: 1024 ** 3, MiB: 1024 ** 2, KiB: 1024 },
  ms: { h: 3_600_000, min: 60_000, s: 1000 },
};

export async function limitsPage(): Promise<string> {
  const sections = await Promise.all(readdirSync(new URL(FOLDER, ROOT)).sort().map(section));
  return page("Limits", `the constants in ${FOLDER}`, [
    "A cluster can have 15 witnesses and 16,384 checks, and is [measured](performance.md#many-groups) with up to 1,000 groups.",
    "Every external input has a fixed limit, so that no outsider can keep a witness from voting, or an agent from renewing its lease. Input beyond it is refused at once, with a message that names the sender.",
    "Connections are reserved for witnesses, accepted agents and the machine itself. An IPv6 /64 counts as one address.",
    "Each value is a maximum unless its description says otherwise.",
    ...sections.flat(),
  ]);
}

async function section(file: string): Promise<string[]> {
  const source = readFileSync(new URL(`${FOLDER}${file}`, ROOT), "utf8");
  const compiled = new URL(`dist/${FOLDER}${file.replace(/ts$/, "js")}`, ROOT);
  const values = flatten((await import(compiled.href)) as object);
  let constant = "";
  const rows = [...source.matchAll(DOCUMENTED)].flatMap(([, comment = "", name, member]) => {
    constant = name ?? constant;
    const key = member === undefined ? constant : `${constant}.${member}`;
    const numbers = values.get(key);
    if (numbers === undefined) return [];
    values.delete(key);
    const [text = "", unit = ""] = paragraphsOf(comment)
      .join(" ")
      .split(/ Unit: (.+)\.$/);
    return [[text, numbers.map((value) => formatValue(value, unit)).join(", then "), code(key)]];
  });
  assert.deepEqual([...values.keys()], [], `every limit in ${FOLDER}${file} needs a doc comment`);
  const [title = "", ...introduction] = paragraphsOf(source.slice("/**".length, source.indexOf("*/")));
  return [`## ${title.replace(/\.$/, "")}`, ...introduction, table(["what", "limit", "constant"], rows)];
}

/** The numbers by name, or by `NAME.member` for an object. */
function flatten(values: object, prefix = ""): Map<string, readonly number[]> {
  return new Map(
    Object.entries(values).flatMap(([name, value]): [string, readonly number[]][] =>
      typeof value === "number" || Array.isArray(value)
        ? [[`${prefix}${name}`, [value].flat()]]
        : [...flatten(value, `${name}.`)],
    ),
  );
}

function paragraphsOf(comment: string): string[] {
  return comment
    .replace(/^ *\* ?/gm, "")
    .split("\n\n")
    .map(prose);
}

function formatValue(value: number, unit: string): string {
  const multiples = Object.entries(MULTIPLES[unit] ?? {});
  const [name, size] = multiples.find(([, one]) => value % one === 0) ?? [unit, 1];
  return `${(value / size).toLocaleString("en-US")} ${name}`.trimEnd();
}
