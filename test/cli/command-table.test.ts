/** A command line loads only its own command, and cannot tell the difference. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadCommands, programWith } from "../../src/cli/command-table.js";
import { buildProgram } from "../../src/cli/program.js";
import { terminal } from "../../src/text/terminal.js";
import { run } from "./command.js";

const cli = terminal();
const whole = buildProgram(cli);

test("each command is loaded alone under its name, with the same options", async () => {
  for (const verb of whole.commands) {
    const { commands } = programWith(await loadCommands(verb.name()), cli);
    assert.deepEqual(
      commands.map((one) => one.helpInformation()),
      [verb.helpInformation()],
    );
  }
});

test("any other first word gets all commands", async () => {
  for (const word of [undefined, "help", "--help", "stauts", "constructor"])
    assert.equal((await loadCommands(word)).length, whole.commands.length, word);
});

test("the help fits one screen, however it is asked for", async () => {
  for (const words of [["--help"], ["-h"], ["help"], []]) {
    const { stdout, stderr, exit } = await run(words);
    assert.equal(exit, words.length === 0 ? 2 : 0);
    assert.match(stdout + stderr, /^(.{0,80}\n){1,23}$/);
    assert.match(stdout + stderr, / init .* status .*--help --all/s);
  }
});

test("the commands that it leaves out are in the whole help, and are suggested after a typo", async () => {
  for (const line of ["--help --all", "--all -h", "help --all"]) {
    const { stdout } = await run(line.split(" "));
    for (const verb of whole.commands) assert.ok(stdout.includes(`\n  ${verb.name()} `), verb.name());
  }
  assert.match((await run(["bakcup"])).stderr, /Did you mean backup/);
  assert.match((await run(["help", "backup"])).stdout, /^Usage: pointsman backup/);
});

test("completion offers what may follow, and nothing where only the user knows", async () => {
  const offered = async (line: string): Promise<string> => {
    const { stdout } = await run(["completion", "bash", "--line", `pointsman ${line}`]);
    return stdout
      .replace(/(?<=.):.*/g, "")
      .trim()
      .replaceAll("\n", " ");
  };
  assert.equal(await offered(""), [...whole.commands.map((verb) => verb.name()), "help"].join(" "));
  for (const [line, expected] of [
    ["help sw", "switchover"],
    ["members --j", "--json"],
    ["tls replace-ca --dir x ", "trust issue finish"],
    ["config diff 3 ", ":file"],
    ["config apply 'my ", ":file"],
    ["config apply my\\ ", ":file"],
    ["config apply file ", ""],
    ["switchover shop --to ", ""],
    ["nonsense ", ""],
  ] as const)
    assert.equal(await offered(line), expected, line);
});
