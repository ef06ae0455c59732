/**
 * Finds out whether a file would undo changes that were made after it was copied.
 *
 * A file's age is not known, so the stored texts decide. The file has seen the version that its `version` names, as
 * `config show` prints it, and every version that was applied from it. It undoes a later version if it gives a setting
 * the value that this version replaced. The texts that commands write name their own version (edit.ts), so they are
 * never taken for the operator's file.
 */

import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import { readDocument } from "../../config/document.js";
import { isAskedBy } from "../../core/model/asked-by.js";
import { isObject } from "../../core/model/log/shape.js";
import type { ConfigReport } from "../../protocol/admin/wire-config.js";
import { type Paint, printable } from "../../text/terminal.js";
import { renderVersion } from "../render/config-change.js";

type Version = ConfigReport["versions"][number];

interface Written {
  /** Its `version`, or 0. */
  readonly number: number;
  /** The other values as JSON, by path. */
  readonly settings: ReadonlyMap<string, string>;
}

interface Undone {
  /** Oldest first. */
  readonly versions: readonly Version[];
  /** False: the file is older than the versions that are kept. */
  readonly isComplete: boolean;
}

export interface Proposed {
  /** Its name, for messages. */
  readonly file: string;
  readonly document: string;
  readonly by: string;
}

/** The warning, or null if the file undoes nothing. Never fails because of the cluster. */
export async function outdatedWarning(
  client: Pick<AdminClient, "getConfig">,
  proposed: Proposed,
  paint: Paint,
): Promise<string | null> {
  const file = proposed.file === "-" ? "the input" : printable(proposed.file);
  const warning = paint.yellow("warning:");
  try {
    const { versions, isComplete } = await undoneBy(client, proposed);
    const remedy = "Unless you mean that, start again from the output of `pointsman config show`.";
    if (versions.length > 0)
      return [
        `${warning} ${file} is older than the version in force, and would undo changes made in:`,
        ...versions.map((one) => renderVersion(one, paint).replace(/^/gm, "  ")),
        ...(isComplete ? [] : ["  and perhaps in earlier versions, which are no longer kept"]),
        remedy,
      ].join("\n");
    return isComplete
      ? null
      : `${warning} ${file} names a version that is no longer kept, so it may undo changes made since. ${remedy}`;
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return `${warning} cannot tell whether ${file} would undo recent changes: ${printable(error.message)}`;
  }
}

async function undoneBy(client: Pick<AdminClient, "getConfig">, { document, by }: Proposed): Promise<Undone> {
  const report = await client.getConfig();
  const file = writtenIn(document);
  // A number that was raised once may come from a fresh copy. A higher one says nothing.
  const seen = file.number <= report.version + 1 ? file.number : 0;
  const versions: Version[] = [];
  if (seen >= report.version) return { versions, isComplete: true };
  const kept = report.versions.filter(({ hasDocument }) => hasDocument).reverse();
  const stored = async ({ version }: Version): Promise<Written> =>
    writtenIn((await client.getConfig({ version, withDocument: true })).document ?? "");
  let after: Written | undefined;
  let differing: readonly string[] | undefined;
  for (const [at, version] of kept.entries()) {
    if (version.version <= seen) break;
    after ??= await stored(version);
    differing ??= pathsThatDiffer(after, file);
    const isSameFile = after.number !== version.version && [0, 1].includes(file.number - after.number);
    if (differing.length === 0 || (isSameFile && isAskedBy(version.by, by))) break;
    const previous = kept[at + 1];
    if (previous === undefined) return { versions, isComplete: isSameFile || seen === 0 };
    const before = await stored(previous);
    const remaining: readonly string[] = pathsThatDiffer(before, file, differing);
    if (remaining.length < differing.length) versions.unshift(version);
    // Two people's copies of one version look like one shared file, until one undoes the other's change.
    else if (isSameFile) break;
    [after, differing] = [before, remaining];
  }
  return { versions, isComplete: true };
}

function pathsThatDiffer(
  one: Written,
  other: Written,
  among: Iterable<string> = new Set([...one.settings.keys(), ...other.settings.keys()]),
): string[] {
  // `mode: observe` does not undo `enable` (config/inherit.ts).
  const isKept = (path: string): boolean =>
    path.endsWith("/mode") && other.settings.get(path) === '"observe"';
  return [...among].filter((path) => one.settings.get(path) !== other.settings.get(path) && !isKept(path));
}

function writtenIn(text: string): Written {
  const read = readDocument(text, "");
  const { version, ...rest } = "value" in read && isObject(read.value) ? read.value : { version: 0 };
  const settings = new Map<string, string>();
  const add = (path: string, value: unknown): void => {
    if (isObject(value)) for (const [key, inner] of Object.entries(value)) add(`${path}/${key}`, inner);
    else settings.set(path, JSON.stringify(value));
  };
  add("", rest);
  return { number: typeof version === "number" ? version : 0, settings };
}
