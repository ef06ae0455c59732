/** Loads the single files that src/bundle.ts builds. Programs load this file first, so it imports nothing of ours. */
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

export function bundlePath(name: string): string {
  return fileURLToPath(new URL(`../../bundle/${name}.cjs`, import.meta.url));
}

/** The exports of that bundle. */
export function loadBundled<T>(name: string): T {
  // `import` would first scan the whole file for its exports.
  return createRequire(import.meta.url)(bundlePath(name)) as T;
}
