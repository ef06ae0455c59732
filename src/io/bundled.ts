/** Loads the single files that src/bundle.ts builds. Programs load this file first, so it imports nothing of ours. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

export function bundlePath(name: string): string {
  return fileURLToPath(new URL(`../../bundle/${name}.cjs`, import.meta.url));
}

/** The exports of that bundle, or of `modules` if it was not built. */
export async function loadBundled<T>(name: string | undefined, modules: () => Promise<T>): Promise<T> {
  if (name === undefined || !existsSync(bundlePath(name))) return modules();
  // `import` would first scan the whole file for its exports.
  return createRequire(import.meta.url)(bundlePath(name)) as T;
}
