/** `config apply` and `config diff` warn of a file that would undo later changes, and of no other. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import colors from "picocolors";
import { editedConfig } from "../../src/cli/config/edit.js";
import { outdatedWarning } from "../../src/cli/config/outdated.js";
import { AdminClient } from "../../src/client/admin-client.js";
import type { ConfigReport } from "../../src/protocol/admin/wire-config.js";
import { until } from "../support/until.js";
import { run } from "./command.js";
import { document, startWitness } from "./run-fixture.js";

/** The author, the text's `version`, and its settings. */
type Stored = readonly [string, number, object];

/** The warning for ann's file, where the cluster keeps these versions, from number `first` on. */
function warningFor(
  number: number,
  settings: object,
  kept: readonly Stored[],
  first = 1,
): Promise<string | null> {
  const textOf = (version: number, rest: object): string => JSON.stringify({ version, ...rest });
  const getConfig = async (query?: { readonly version?: number | null }): Promise<ConfigReport> => {
    const asked = kept[(query?.version ?? -1) - first];
    return {
      witness: "w-a",
      version: first + kept.length - 1,
      source: "cluster",
      versions: kept.map(([by], at) => ({
        version: first + at,
        by,
        wallMs: 0,
        reason: "",
        summary: [],
        hasDocument: true,
      })),
      witnesses: [],
      outdated: [],
      document: asked === undefined ? null : textOf(asked[1], asked[2]),
      settings: null,
    };
  };
  const proposed = { file: "next.yaml", document: textOf(number, settings), by: "ann" };
  return outdatedWarning({ getConfig }, proposed, colors.createColors(false));
}

const FIRST: Stored = ["ann", 1, { a: 1 }];

const CASES: readonly (readonly [string, number, object, readonly Stored[], string])[] = [
  ["a copy from before the same person's command", 1, { a: 2 }, [["ann", 2, { a: 1, b: 1 }]], "2"],
  ["a copy of the version that a colleague copied too", 1, { a: 2 }, [["bob", 1, { a: 1, b: 1 }]], "2"],
  [
    "a setting that was changed twice since",
    1,
    { a: 1 },
    [
      ["bob", 1, { a: 2 }],
      ["bob", 2, { a: 3 }],
    ],
    "2",
  ],
  [
    "a file that has only the later of two changes",
    1,
    { a: 1, c: 1 },
    [
      ["ann", 2, { a: 1, b: 1 }],
      ["ann", 3, { a: 1, b: 1, c: 1 }],
    ],
    "2",
  ],
  ["a file whose number runs ahead", 40, { a: 2 }, [["ann", 2, { a: 1, b: 1 }]], "2"],
  ["a fresh copy that takes a change back", 2, { a: 1 }, [["bob", 1, { a: 1, b: 1 }]], ""],
  ["an old file into which the change was merged", 1, { a: 2, b: 1 }, [["bob", 2, { a: 1, b: 1 }]], ""],
  [
    "an old file after a change that was taken back",
    1,
    { a: 2 },
    [
      ["bob", 2, { a: 1, b: 1 }],
      ["bob", 3, { a: 1 }],
    ],
    "",
  ],
  ["the same file, which takes its own change back", 1, { a: 1 }, [["ann", 1, { a: 2 }]], ""],
  ["the same with a certificate", 1, { a: 1 }, [["admin/ann", 1, { a: 2 }]], ""],
  ["the same with a raised number", 41, { a: 1 }, [["local at w-a (says: ann)", 40, { a: 2 }]], ""],
  [
    "a team's file that has the last change",
    1,
    { a: 1, b: 1 },
    [
      ["bob", 1, { a: 2 }],
      ["bob", 1, { a: 2, b: 1 }],
    ],
    "",
  ],
];

for (const [what, number, settings, later, undone] of CASES)
  test(`${undone === "" ? "no warning" : "a warning"}: ${what}`, async () => {
    const warning = await warningFor(number, settings, [FIRST, ...later]);
    assert.equal(
      warning && [...warning.matchAll(/^ {2}version (\d+)/gm)].map(([, one]) => one).join(),
      undone || null,
    );
  });

test("a file that is older than every kept version is not taken for a current one", async () => {
  assert.match((await warningFor(3, { a: 1 }, [["bob", 29, { a: 2 }]], 30)) ?? "", /no longer kept/);
});

test("a copy from before a command's change is warned of, and applied all the same", async () => {
  const { file, data } = await document("outdated");
  startWitness(file, data);
  const address = join(data, "admin.sock");
  const client = new AdminClient({ address, timeoutMs: 60_000 });
  const ask = async (...words: string[]): Promise<string> => {
    const { exit, stdout, stderr } = await run(["config", ...words, "-a", address, "--timeout", "1m"]);
    assert.equal(exit, 0, stdout + stderr);
    return stderr;
  };
  await until("it stores its configuration", async () => (await client.getConfig()).source === "cluster");
  const [next, text] = [`${file}.next`, await readFile(file, "utf8")];
  const apply = async (timeout: string, ...words: string[]): Promise<string> => {
    await writeFile(next, text.replace("timeout: 10s", `timeout: ${timeout}`));
    return ask("apply", next, "--by", "ann", "--despite-trial", ...words);
  };
  for (const timeout of ["11s", "10s"]) assert.equal(await apply(timeout, "--yes"), "");
  const edited = await editedConfig(client, (yaml) => yaml.setIn(["groups", "shop", "stability"], "7s"));
  await client.applyConfig({ ...edited, by: "ann", reason: "calmer" });

  const warning =
    /is older than the version in force.*\n {2}version 4, [\d :-]+ UTC, by .*ann.*: calmer\n.*stability/;
  assert.match(await apply("12s", "--dry-run", "--json"), warning);
  assert.match(await ask("diff", next), warning);
  assert.equal(await apply("12s", "--dry-run", "--if-version", "4"), "");
  assert.equal(await ask("rollback", "1", "--dry-run", "--despite-trial"), "");
  assert.match(await apply("12s", "--yes"), warning);
  assert.equal(await apply("13s", "--yes"), "");
});
