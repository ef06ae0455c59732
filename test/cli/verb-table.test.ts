/** A command line loads only its own verb, and cannot tell the difference. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildProgram } from "../../src/cli/program.js";
import { loadVerbs, programWith } from "../../src/cli/verb-table.js";
import { terminal } from "../../src/text/terminal.js";

const cli = terminal();
const whole = buildProgram(cli);

test("each verb is loaded alone under its name, with the same options", async () => {
  for (const verb of whole.commands) {
    const { commands } = programWith(await loadVerbs(verb.name()), cli);
    assert.deepEqual(
      commands.map((one) => one.helpInformation()),
      [verb.helpInformation()],
    );
  }
});

test("any other first word gets all verbs", async () => {
  for (const word of [undefined, "help", "--help", "stauts", "constructor"])
    assert.equal((await loadVerbs(word)).length, whole.commands.length, word);
});
