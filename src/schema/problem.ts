/**
 * What is wrong with a configuration, as data: a finding knows the path, a problem knows the line too.
 *
 * A finding is made where a value is validated; document.ts then adds file, line and column. Each names the
 * value and the remedy. The value is shown as it was written, cut short, and never where the path suggests a secret:
 * an operator who pastes a key in the wrong place must not find it again in a log or a ticket.
 */

import { shortened } from "../core/base/shortened.js";
import { NAMES_SHOWN_MAX, PROBLEMS_MAX, SIMILAR_PROBLEMS_MAX } from "../io/limits/files.js";
import { isSecretName, withoutSecrets } from "../io/secrets/detect.js";
import { alike } from "./merge-warnings.js";

/** Where in the configuration: mapping keys and list positions from the root. */
export type Path = readonly (string | number)[];

/** The stable codes of what makes a configuration unusable; `docs/reference/errors.md` lists them. */
export type ProblemCode =
  /** The file cannot be read. */
  | "unreadable"
  /** The text is not YAML, or uses a part of YAML that is not accepted here. */
  | "syntax"
  | "duplicate_key"
  | "unknown_key"
  /** A required key is absent. */
  | "missing"
  /** The key is present but has no value. */
  | "empty"
  /** The value has the wrong form. */
  | "invalid"
  /** The form is right and the number out of bounds. */
  | "out_of_range"
  /** A secret is written in the configuration. */
  | "literal_secret"
  /** Two things have one name or one address. */
  | "duplicate"
  /** A name refers to nothing. */
  | "unknown_reference"
  /** Two values contradict each other. */
  | "contradiction"
  /** Not a problem itself: there are more problems than are listed. */
  | "more_problems";

/** One thing that is wrong, at a path. */
export interface Finding {
  readonly code: ProblemCode;
  readonly path: Path;
  /** What is wrong, without the path: "is not a duration". */
  readonly message: string;
  /** What to do. */
  readonly remedy: string;
  /** The value in a form that is safe to show, or null. */
  readonly value: string | null;
  /** What was expected at the path, where that matters for finding a cause. */
  readonly about?: "key" | "collection" | "command" | "variable" | undefined;
  /** An unknown key that resembles no known one, and so may belong at another level. */
  readonly mayBeMisplaced?: true;
  /** Such files used to be accepted, so only a check rejects it. */
  readonly wasAccepted?: true;
  /** In the text, in characters from its start, for what has no path. */
  readonly offset?: number;
}

/** A finding at `path`. `value` is what was found there, if it should be shown. */
export function findingAt(
  code: ProblemCode,
  path: Path,
  message: string,
  remedy: string,
  value: string | null = null,
): Finding {
  return { code, path, message, remedy, value };
}

/**
 * Why a text is read: to validate it; to start a process, which tolerates what used to be accepted; or as a command's
 * edit of the stored text, which may only go on lacking a key.
 */
export type ConfigUse = "check" | "start" | "edit";

/** False: it is a warning. */
export function isError({ code, wasAccepted }: Finding, use: ConfigUse): boolean {
  return wasAccepted !== true || use === "check" || (use === "edit" && code !== "missing");
}

/** One thing that is wrong, at a place in a file. `line` and `column` are 1-based; 0: the file as a whole. */
export interface ConfigProblem {
  readonly code: ProblemCode;
  readonly file: string;
  readonly line: number;
  readonly column: number;
  /** `groups.shop.sites.a.targets.web.interval`; empty: the file as a whole. */
  readonly path: string;
  readonly message: string;
  readonly remedy: string;
  readonly value: string | null;
  /** Number of other groups with the same problem, which are not listed. Absent: none. */
  readonly moreGroups?: number;
}

/** The remedy for a file that exceeds the configuration size limit. */
export const TOO_LONG_REMEDY =
  "If this is the right file, make it shorter (write short mappings on one line as { key: value }, and what all targets share in `probes`), or split the groups between clusters.";

/** Message and remedy for `{{ host }}`, `{% if %}`, `$HOST` or `$(hostname)` in a file. */
export const UNFILLED_TEMPLATE = [
  "has a template variable that was not filled in",
  "Pointsman does not expand variables or other placeholders: write the value, or render the file with helm template, Ansible, envsubst or a shell first.",
] as const;

/** Message and remedy for typographic quotes, which YAML treats as part of the value. */
export const TYPOGRAPHIC_QUOTES = [
  "has typographic quotes",
  `Type straight quotes (" or '). If these belong to the value, put straight ones around it.`,
] as const;

/** `pointsman.yaml:12:9: groups.shop.holdDown: is not a duration (found 60). Write a number with a unit: ...` */
export function formatProblem(problem: Omit<ConfigProblem, "code">): string {
  const place = problem.line === 0 ? problem.file : `${problem.file}:${problem.line}:${problem.column}`;
  const { moreGroups = 0 } = problem;
  const more = moreGroups === 0 ? "" : ` (and ${moreGroups} more ${moreGroups === 1 ? "group" : "groups"})`;
  const path = problem.path === "" ? "" : `${problem.path}${more}: `;
  const value = problem.value === null ? "" : ` (found ${problem.value})`;
  return `${place}: ${path}${problem.message}${value}. ${problem.remedy}`;
}

/** The beginning of a path that names a group, in both forms of `formatPath`. */
const GROUP_PATH = /^groups(\.[\w-]+|\["[^"]*"\])/;

/** Of a problem that many groups have at one key, the first. Values, and remedies that quote them, may differ. */
export function mergeProblems<P extends Omit<ConfigProblem, "code">>(problems: readonly P[]): P[] {
  const keyOf = (problem: P): string =>
    GROUP_PATH.test(problem.path)
      ? `${problem.path.replace(GROUP_PATH, "")} ${problem.message}`
      : formatProblem(problem);
  return alike(problems, keyOf).flatMap((set) => {
    const [first] = set;
    // A group may have several at one path, each about another value.
    const moreGroups = new Set(set.map(({ path }) => path)).size - 1;
    return moreGroups === 0 ? set : [{ ...first, moreGroups }];
  });
}

/** Each problem once, in the order of the file; if there are many, the first ones and a count of the rest. */
export function inOrder(problems: readonly ConfigProblem[]): ConfigProblem[] {
  // Other problems on a line with suspicious text are usually caused by that text.
  const syntaxLines = new Set(problems.flatMap(({ code, line }) => (code === "syntax" ? [line] : [])));
  const causes = problems.filter(
    ({ code, line }) => (code !== "invalid" && code !== "empty") || !syntaxLines.has(line),
  );
  const once = new Map(causes.map((problem) => [formatProblem(problem), problem]));
  const sorted = [...once.values()].sort((a, b) => a.line - b.line || a.column - b.column);
  // One mistake that was copied into every group must not push the others out.
  const all = sorted.length > PROBLEMS_MAX ? mergeProblems(sorted) : sorted;
  if (all.length <= PROBLEMS_MAX) return all;
  const shown: ConfigProblem[] = [];
  const omitted: ConfigProblem[] = [];
  const counts = new Map<string, number>();
  for (const problem of all) {
    const count = (counts.get(problem.message) ?? 0) + 1;
    counts.set(problem.message, count);
    (count <= SIMILAR_PROBLEMS_MAX && shown.length < PROBLEMS_MAX ? shown : omitted).push(problem);
  }
  const [next] = omitted;
  if (next === undefined) return shown;
  const { moreGroups, ...place } = next;
  return [...shown, { ...place, ...moreProblems(omitted.length), path: "" }];
}

/** The summary of the problems that are not listed. */
export function moreProblems(count: number): Omit<Finding, "path"> {
  const message = `${count} more ${count === 1 ? "problem follows" : "problems follow"} from here on`;
  return { code: "more_problems", message, remedy: "Fix those above first.", value: null };
}

/** Mapping keys joined by dots, list positions in brackets, keys that contain more than a word in quotes. */
export function formatPath(path: Path): string {
  let text = "";
  for (const part of path) {
    if (typeof part === "number") text += `[${part}]`;
    else if (!/^[\w-]+$/.test(part)) text += `[${JSON.stringify(cut(part, 80))}]`;
    else text += `${text === "" ? "" : "."}${cut(part, 80)}`;
  }
  return text;
}

/**
 * The value as it may be shown at that path: JSON, cut to 60 characters, passwords in URLs and keys blanked; null: not
 * at all.
 */
export function showValue(path: Path, value: unknown): string | null {
  if (value === undefined || value === null) return null;
  if (path.some((part) => typeof part === "string" && isSecretName(part))) return null;
  if (typeof value === "object") return Array.isArray(value) ? "a list" : "a mapping";
  const text = typeof value === "string" ? JSON.stringify(value) : String(value);
  return cut(withoutSecrets(text.replace(/\/\/[^@/\s]*@/g, "//…@")), 60);
}

function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** The duplicates in the list, with their positions. */
export function repeated<T>(list: readonly T[]): (readonly [at: number, one: T])[] {
  const seen = new Set<T>();
  const found: [number, T][] = [];
  list.forEach((one, at) => {
    if (seen.has(one)) found.push([at, one]);
    seen.add(one);
  });
  return found;
}

/**
 * The known name that is nearest to a mistyped one, or null when none is near (Damerau-Levenshtein, at most a
 * third). One that has no letter in common with it is not near.
 */
export function nearest(name: string, known: readonly string[]): string | null {
  let best: string | null = null;
  let bestDistance = Math.max(1, Math.floor(name.length / 3)) + 1;
  for (const candidate of known.slice(0, NAMES_SHOWN_MAX)) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase(), bestDistance);
    if (distance < bestDistance && distance < Math.max(name.length, candidate.length)) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** The names for a remedy: `a, b, c`, and how many more when there are many. */
export function listNames(names: readonly string[]): string {
  return shortened(names, NAMES_SHOWN_MAX);
}

/** "Did you mean `x`?" when a known key is near, else the list of known keys. */
export function keyRemedy(key: string, known: readonly string[]): Pick<Finding, "remedy" | "mayBeMisplaced"> {
  const near = sameKey(key, known) ?? nearest(key, known);
  if (near !== null) return { remedy: `Did you mean \`${near}\`?` };
  return { remedy: `Known here: ${known.join(", ")}.`, mayBeMisplaced: true };
}

/** The known key of which `key` is another spelling: `secret_file` of `secretFile`. */
function sameKey(key: string, known: readonly string[]): string | undefined {
  const plain = key.toLowerCase().replace(/[-_ ]/g, "");
  return known.find((one) => one.toLowerCase() === plain);
}

function editDistance(a: string, b: string, limit: number): number {
  if (Math.abs(a.length - b.length) >= limit) return limit;
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const substitution = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      let cost = Math.min((last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1, substitution);
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        cost = Math.min(cost, (beforeLast[j - 2] ?? 0) + 1);
      }
      row.push(cost);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? limit;
}
