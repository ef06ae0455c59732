/** All readers of outside input, by the kind of sender. */
import type { Reader } from "./reader.js";
import type { Subject } from "./trial.js";

/** Modules with readers, each a process's own. */
const MODULES = [
  // The slowest first, so that it does not run alone at the end.
  new URL("./documents.js", import.meta.url),
  new URL("./dns.js", import.meta.url),
  new URL("./peers.js", import.meta.url),
  new URL("./admin.js", import.meta.url),
  new URL("./tls.js", import.meta.url),
  new URL("./join.js", import.meta.url),
  new URL("./storage.js", import.meta.url),
  new URL("./services.js", import.meta.url),
  new URL("./products.js", import.meta.url),
  new URL("./host.js", import.meta.url),
];

/** Every reader with its module. */
export async function allReaders(): Promise<readonly Subject[]> {
  const subjects = await Promise.all(
    MODULES.map(async ({ href: module }) => {
      const { readers } = (await import(module)) as { readonly readers: readonly Reader[] };
      return readers.map((reader) => ({ module, reader }));
    }),
  );
  return subjects.flat();
}
