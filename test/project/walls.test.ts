/**
 * The walls between the folders (import-rules.ts), and around the pure core (biome.json and the compiler). Each kind of
 * violation is also planted, because otherwise nobody would notice a rule that no longer matches.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { forbiddenImports } from "./import-rules.js";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const copy = mkdtempSync(join(tmpdir(), "pointsman-import-rules-"));
for (const file of [
  "biome.json",
  "tsconfig.base.json",
  "src/core/tsconfig.json",
  "src/core/base/ids.ts",
  "src/core/base/assert.ts",
]) {
  mkdirSync(dirname(join(copy, file)), { recursive: true });
  cpSync(join(ROOT, file), join(copy, file));
}
symlinkSync(join(ROOT, "node_modules"), join(copy, "node_modules"));
after(() => rmSync(copy, { recursive: true, force: true }));

function run(
  tool: string,
  args: readonly string[],
): { readonly status: number | null; readonly output: string } {
  const result = spawnSync(join(ROOT, "node_modules/.bin", tool), args, {
    cwd: copy,
    encoding: "utf8",
    env: { ...process.env, NO_COLOR: "1" },
  });
  return { status: result.status, output: result.stdout + result.stderr };
}

test("every source file imports only what import-rules.ts allows its folder", () => {
  const files = ["src", "sim"]
    .flatMap((top) =>
      readdirSync(join(ROOT, top), { recursive: true, encoding: "utf8" }).map((file) => `${top}/${file}`),
    )
    .filter((file) => /\.tsx?$/.test(file));
  assert.ok(files.length > 500, "the sources were found");
  const forbidden = files.flatMap((file) =>
    forbiddenImports(file, readFileSync(join(ROOT, file), "utf8")).map((name) => `${file} imports ${name}`),
  );
  assert.deepEqual(forbidden, []);
});

test("an import is noticed in each of its forms", () => {
  for (const text of [
    'import pino from "pino";',
    'import * as pino from "pino";',
    'import type { Logger } from "pino";',
    'import {\n  // "One"; or two.\n  type Logger,\n} from "pino";',
    'import "pino";',
    'export { pino } from "pino";',
    'export * from "pino";',
    'type Log = import("pino").Logger;',
    'const { pino } = await import(\n  "pino"\n);',
    'const pino = require("pino");',
  ])
    assert.deepEqual(forbiddenImports("src/core/plan/x.ts", text), ["npm:pino"], text);
});

const PLANTED_IMPORTS = [
  ["src/core/plan/x.ts", "node:fs"],
  ["src/core/base/x.ts", "../model/state.js"],
  ["src/core/raft/x.ts", "../model/state.js"],
  ["src/core/model/agents/x.ts", "../../agent/agent.js"],
  ["src/core/model/x.ts", "../../kinds/checks/tcp/driver.js"],
  ["src/core/policy/x.ts", "../plan/plan.js"],
  ["src/core/health/x.ts", "../raft/raft.js"],
  ["src/core/agent/database/x.ts", "../../health/database/fitness.js"],
  ["src/core/witness/x.ts", "../plan/steps.js"],
  ["src/core/witness/replica/x.ts", "../members/membership.js"],
  ["src/core/witness/members/x.ts", "../requests/pending-requests.js"],
  ["src/core/witness/views/x.ts", "../witness.js"],
  ["src/core/witness/views/x.ts", "../../health/verdict.js"],
  ["src/core/witness/leases/x.ts", "../switching/reconciler.js"],
  ["src/core/witness/switching/x.ts", "../leader.js"],
  ["src/core/witness/status/x.ts", "../alerts/notifier.js"],
  ["src/core/witness/status/x.ts", "../takeover/takeover.js"],
  ["src/core/witness/alerts/x.ts", "../requests/request-handler.js"],
  ["src/core/witness/requests/x.ts", "../witness.js"],
  ["src/format/x.ts", "node:fs"],
  ["src/io/net/x.ts", "../../kinds/checks/tcp/driver.js"],
  ["src/kinds/checks/tcp/spec.ts", "./driver.js"],
  ["src/kinds/checks/specs.ts", "zod"],
  ["src/dashboard/server/x.ts", "../../cli/exit-codes.js"],
  ["src/dashboard/page/x.tsx", "../server/files.js"],
  ["src/agent/x.ts", "../witness/main.js"],
  ["src/agent/host/bgp/x.ts", "../../../protocol/transport/transport.js"],
  ["src/witness/steps/x.ts", "../../../sim/world.js"],
  ["src/cli/x.ts", "../../test/support/until.js"],
  ["sim/x.ts", "../src/witness/storage/storage.js"],
  ["src/without-a-row/x.ts", "../core/base/ids.js"],
] as const;

for (const [file, from] of PLANTED_IMPORTS)
  test(`${file} may not import ${from}`, () =>
    assert.equal(forbiddenImports(file, `import type { X } from "${from}";`).length, 1));

test("the linter refuses the clock, promises and dice in the core and in specs, and cycles anywhere", () => {
  const planted = [
    ["src/core/model/clock.ts", "export const x = Date.now();", "noRestrictedGlobals"],
    ["src/core/witness/promise.ts", "export const x = Promise.resolve(1);", "noRestrictedGlobals"],
    ["src/core/raft/dice.ts", "export const x = Math.random();", "noJsRestrictedProperties"],
    ["src/kinds/checks/tcp/spec.ts", "export const x = Date.now();", "noRestrictedGlobals"],
    ["src/io/a.ts", 'import { b } from "./b.js";\nexport const a = (): unknown => b;', "noImportCycles"],
    ["src/io/b.ts", 'import { a } from "./a.js";\nexport const b = (): unknown => a;', "noImportCycles"],
    ["src/io/allowed.ts", "export const x = Promise.resolve(Date.now() + Math.random());", undefined],
  ] as const;
  for (const [file, text] of planted) {
    mkdirSync(dirname(join(copy, file)), { recursive: true });
    writeFileSync(join(copy, file), text);
  }
  const { output } = run("biome", ["lint", "--reporter=github", ...planted.map(([file]) => file)]);
  for (const [file] of planted) rmSync(join(copy, file));
  for (const [file, , rule] of planted)
    assert.equal(
      new RegExp(`^::error title=lint/\\w+/(\\w+),file=.*${file},`, "m").exec(output)?.[1],
      rule,
      output,
    );
});

test("timers, processes and consoles do not exist for the compiler in the core", () => {
  const path = join(copy, "src/core/base/x.ts");
  writeFileSync(
    path,
    "setTimeout(() => undefined, 1);\nconsole.log(process.pid, performance.now(), Buffer);\n",
  );
  const { status, output } = run("tsc", ["-p", "src/core", "--noEmit"]);
  rmSync(path);
  assert.notEqual(status, 0);
  for (const name of ["setTimeout", "console", "process", "performance", "Buffer"])
    assert.match(output, new RegExp(`'${name}'`));
});

test("no function of the core is asynchronous, named or not", () => {
  const core = join(ROOT, "src/core");
  const files = readdirSync(core, { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".ts"),
  );
  assert.ok(files.length > 30, "the core was found");
  for (const file of files) {
    const code = readFileSync(join(core, file), "utf8")
      .replace(/\/\*[\s\S]*?\*\//g, "")
      .replace(/\/\/.*$/gm, "")
      .replace(/"(?:[^"\\\n]|\\.)*"|`[^`]*`/g, '""');
    assert.doesNotMatch(code, /\b(?:async|await)\b/, file);
  }
});

for (const [part, most] of [
  ["core/witness", 20],
  ["core/model", 25],
] as const)
  test(`no folder of ${part} has more than ${most} files of its own`, () => {
    const entries = readdirSync(join(ROOT, "src", part), { recursive: true, withFileTypes: true });
    const parents = entries.filter((entry) => entry.isFile()).map((file) => file.parentPath);
    for (const folder of new Set(parents)) {
      const count = parents.filter((parent) => parent === folder).length;
      assert.ok(count <= most, `${folder} has ${count} files: merge some, or divide the folder`);
    }
  });
