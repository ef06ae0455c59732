/**
 * Reads pg_hba.conf and pg_ident.conf. The server's own views of them would not do: they need a running server, and
 * lose the quotes that tell a name from a keyword.
 */
import { dirname, join, resolve } from "node:path";
import { exists } from "../../../io/files.js";
import { DATABASE_REPLY_BYTES_MAX, POSTGRESQL_QUERY_MS_MAX } from "../../../io/limits/databases.js";
import { list } from "../directory.js";
import { DatabaseError } from "../error.js";
import { run } from "../programs.js";
import { type Fields, fieldsOf, parseRule, unquoted } from "./hba-rule.js";
import type { Installation } from "./installation.js";

/** PostgreSQL's own limit on nested files. */
const DEPTH_MAX = 10;

/** The lines of both files, without secrets. Included files and `@` lists are written out. */
export interface AccessLines {
  readonly rules: readonly string[];
  readonly maps: readonly string[];
}

export interface AccessFiles {
  readonly hba: string;
  readonly ident: string;
}

export async function readAccessLines(
  files: Installation,
  { hba, ident }: AccessFiles,
): Promise<AccessLines> {
  // A server starts without pg_ident.conf.
  const maps = (await exists(ident)) ? await readLines(files, ident, 0) : [];
  return {
    rules: await readRules(files, hba),
    maps: maps.filter((fields) => fields.length === 3).map((fields) => fields.join(" ")),
  };
}

export async function readRules(files: Installation, hba: string): Promise<string[]> {
  return (await readLines(files, hba, 0)).flatMap((fields) => parseRule(fields)?.text ?? []);
}

async function readLines(files: Installation, file: string, depth: number): Promise<Fields[]> {
  if (depth > DEPTH_MAX) throw new DatabaseError(`${file} is nested too deeply`);
  // The owner can name any file in these, so root must not be the one who reads it.
  const text = await run(`reading ${file}`, [...(await files.owner()).prefix, "cat", "--", file], {
    timeoutMs: POSTGRESQL_QUERY_MS_MAX,
    outputLimit: DATABASE_REPLY_BYTES_MAX,
  });
  const near = (token: string): string => resolve(dirname(file), unquoted(token));
  const lines: Fields[] = [];
  for (const line of text.replace(/\\\r?\n/g, "").split("\n")) {
    const fields: string[][] = [];
    for (const tokens of fieldsOf(line)) {
      const field: (readonly string[])[] = [];
      for (const token of tokens)
        field.push(
          /^@./.test(token) ? (await readLines(files, near(token.slice(1)), depth + 1)).flat(2) : [token],
        );
      fields.push(field.flat());
    }
    const [directive = "", path = ""] = fields.map(String);
    if (fields.length !== 2 || !/^include(_if_exists|_dir)?$/.test(directive)) lines.push(fields);
    else
      for (const one of await included(directive, near(path)))
        lines.push(...(await readLines(files, one, depth + 1)));
  }
  return lines;
}

async function included(directive: string, path: string): Promise<string[]> {
  if (directive === "include_dir")
    return (await list(path)).filter((name) => /^[^.].*\.conf$/.test(name)).map((name) => join(path, name));
  return directive === "include" || (await exists(path)) ? [path] : [];
}
