/** The child process of load-in-child.ts: checks the text on its standard input and writes the result. */
import { text } from "node:stream/consumers";
import { serialize } from "node:v8";
import { loadBundled } from "../io/bundled.js";
import { ignoreStraySignals } from "../io/signals.js";
import type { ConfigFiles } from "./load-in-child.js";

await ignoreStraySignals();
const { parseInProcess } = loadBundled<typeof import("./load-in-child.js")>("config");
// The YAML library reads a debugging variable for every token, which is slow in the real environment.
process.env = { ...process.env };
const [, , kind, path, version] = process.argv as [string, string, keyof ConfigFiles, string, string];
// A value that is refused may be no JSON (`.nan`).
process.stdout.write(serialize(await parseInProcess(kind, await text(process.stdin), path, Number(version))));
