#!/usr/bin/env node
/** The `pointsman` program: runs its command line (command-line.ts) on the real terminal, then ends the process. */

import { loadBundled } from "../io/bundled.js";
import { ignoreStraySignals } from "../io/signals.js";
import { COMMAND_BUNDLES } from "./bundles.js";

// Before the rest of the program loads, which takes a while.
await ignoreStraySignals();
const [bundle] = Object.entries(COMMAND_BUNDLES).find(([, all]) => all.includes(process.argv[2] ?? "")) ?? [];
const { runOnTerminal } =
  bundle === undefined
    ? await import("./command-line.js")
    : loadBundled<typeof import("./command-line.js")>(bundle);

/** Maximum wait for the process to exit on its own. Unit: ms. */
const EXIT_WAIT_MS = 250;

// Treat an empty value as unset.
if (process.env["POINTSMAN_ADDRESS"] === "") delete process.env["POINTSMAN_ADDRESS"];
process.exitCode = await runOnTerminal(process.argv.slice(2));
// Open handles must not keep the process alive, but pending output is flushed first.
setInterval(() => {
  if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
}, EXIT_WAIT_MS).unref();
