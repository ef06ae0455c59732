/**
 * `launch.js SCRIPT [NAME] [ARGUMENT...]`: starts one of the programs in scripts.ts, or lists them.
 *
 * The program runs in this process, so it gets the signals and sets the exit code. It sees the same `process.argv` as
 * when it is started directly.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { SCRIPTS } from "./scripts.js";

const [script = "", name] = process.argv.slice(2);
const programs = SCRIPTS[script];
assert.ok(programs !== undefined, `scripts.ts has no script "${script}"`);
const program = programs.find((one) => (name === undefined ? one.isDefault : one.name === name));

if (program === undefined) {
  const wantsHelp = name === "--help";
  const print = wantsHelp ? console.log : console.error;
  const width = Math.max(...programs.map((one) => one.name.length));
  if (name !== undefined && !wantsHelp) print(`unknown name "${name}"\n`);
  print(`npm run ${script} -- NAME [ARGUMENT...]\n`);
  for (const one of programs)
    print(`  ${one.name.padEnd(width)}  ${one.summary}${one.isDefault ? " (default)" : ""}`);
  process.exitCode = wantsHelp ? 0 : 2;
} else {
  process.argv.splice(1, 3, fileURLToPath(program.file));
  await import(program.file.href);
}
