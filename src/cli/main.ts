#!/usr/bin/env node
import { terminal } from "../text/terminal.js";
/** The `pointsman` program: runs its command line (command-line.ts) on the real terminal, then ends the process. */
import { run } from "./command-line.js";

/** So long the process may take to end by itself. Unit: ms. */
const END_PATIENCE_MS = 250;

// Set to nothing is not set.
if (process.env["POINTSMAN_ADDRESS"] === "") delete process.env["POINTSMAN_ADDRESS"];
process.exitCode = await run(terminal(), process.argv.slice(2));
// Whatever was left open must not keep the prompt. What is printed is waited for.
setInterval(() => {
  if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
}, END_PATIENCE_MS).unref();
