/**
 * The copy of the compiled code that contains a mutant, with what hunts it. Around it the project
 * looks as it always does, so that tests find their files.
 */
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { type Edit, edited } from "./mutant.js";

const DIST = fileURLToPath(new URL("../../", import.meta.url));
const ROOT = join(DIST, "..");
const PARTS = ["src", "sim", "test"];

/** Makes a copy with `edits` made to it; returns where it is, and what removes it. */
export function copyWith(edits: readonly Edit[]): { readonly path: string; remove(): void } {
  const root = temporaryDirectory("mutant");
  for (const name of readdirSync(ROOT)) if (name !== "dist") symlinkSync(join(ROOT, name), join(root, name));
  const path = join(root, "dist");
  const isCode = (file: string): boolean => !/\.(map|d\.ts)$/.test(file);
  for (const part of PARTS) cpSync(join(DIST, part), join(path, part), { recursive: true, filter: isCode });
  for (const file of new Set(edits.map((edit) => edit.file))) {
    const at = join(path, file);
    writeFileSync(at, edited(file, readFileSync(at, "utf8"), edits));
  }
  return { path, remove: () => removeDirectory(root) };
}
