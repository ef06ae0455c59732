/**
 * Who may import whom: each forbidden import or global, planted in a copy of the project's rules, fails the check that
 * `npm run check` makes. Otherwise nobody would notice a rule that no longer matches.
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

/** Lints all files in one run; gives the errors and warnings of each. */
function lint(planted: readonly (readonly [file: string, text: string])[]): string[] {
  const files = planted.map(([name, text], at) => {
    const file = name.replace(/\.ts$/, `${at}.ts`);
    mkdirSync(dirname(join(copy, file)), { recursive: true });
    writeFileSync(join(copy, file), text);
    return file;
  });
  const { output } = run("biome", ["lint", "--reporter=github", "--max-diagnostics=none", ...files]);
  for (const file of files) rmSync(join(copy, file));
  const findings = output.split("\n").filter((line) => /^::(error|warning) /.test(line));
  assert.notDeepEqual(findings, [], output);
  return files.map((file) => findings.filter((line) => line.includes(`${file},`)).join("\n"));
}

/** Imports that a folder of core/witness may not make, even for a type. */
const FORBIDDEN_IN_WITNESS = [
  ["replica", "../members/membership.js"],
  ["members", "../requests/pending-requests.js"],
  ["leases", "../switching/reconciler.js"],
  ["status", "../alerts/notifier.js"],
  ["status", "../takeover/takeover.js"],
  ["alerts", "../requests/request-handler.js"],
  ["views", "../witness.js"],
  ["switching", "../leader.js"],
  ["requests", "../witness.js"],
  ["views", "../../health/verdict.js"],
  ["switching", "../../plan/steps.js"],
];

const FORBIDDEN: readonly (readonly [string, string, string, RegExp])[] = [
  [
    "a node: module in the core",
    "src/core/plan/x.ts",
    'import { readFileSync } from "node:fs";\nexport const x = readFileSync;\n',
    /noRestrictedImports|noNodejsModules/,
  ],
  [
    "an npm package in the core",
    "src/core/health/x.ts",
    'import pino from "pino";\nexport const x = pino;\n',
    /noRestrictedImports/,
  ],
  [
    "a file that is read where bytes are judged",
    "src/format/x.ts",
    'import { readFileSync } from "node:fs";\nexport const x = readFileSync;\n',
    /no files/,
  ],
  [
    "the clock in the core",
    "src/core/model/x.ts",
    "export const x = (): number => Date.now();\n",
    /noRestrictedGlobals.*Date/,
  ],
  [
    "a promise in the core",
    "src/core/witness/x.ts",
    "export const x = Promise.resolve(1);\n",
    /noRestrictedGlobals.*Promise/,
  ],
  [
    "dice in the core",
    "src/core/raft/x.ts",
    "export const x = (): number => Math.random();\n",
    /noJsRestrictedProperties.*Math\.random/,
  ],
  [
    "policy importing plan",
    "src/core/policy/x.ts",
    'import { nextAction } from "../plan/plan.js";\nexport const x = nextAction;\n',
    /never another part/,
  ],
  [
    "health importing raft",
    "src/core/health/x.ts",
    'import { RawNode } from "../raft/raft.js";\nexport const x = RawNode;\n',
    /never another part/,
  ],
  [
    "the agent's database importing health",
    "src/core/agent/database/x.ts",
    'import { fitnessOf } from "../../health/database/fitness.js";\nexport const x = fitnessOf;\n',
    /never another part/,
  ],
  [
    "a folder of the model importing the agent",
    "src/core/model/agents/x.ts",
    'import { Agent } from "../../agent/agent.js";\nexport const x = Agent;\n',
    /model sees base/,
  ],
  [
    "raft importing the model",
    "src/core/raft/x.ts",
    'import { apply } from "../state-machine/apply.js";\nexport const x = apply;\n',
    /raft sees base only/,
  ],
  [
    "base importing anything",
    "src/core/base/x.ts",
    'import { apply } from "../state-machine/apply.js";\nexport const x = apply;\n',
    /base imports nothing/,
  ],
  [
    "witness importing an inner file of another part",
    "src/core/witness/x.ts",
    'import { stepsOf } from "../plan/steps.js";\nexport const x = stepsOf;\n',
    /only through the file named after each/,
  ],
  ...FORBIDDEN_IN_WITNESS.map(
    ([folder, path]) =>
      [
        `core/witness/${folder} importing ${path}`,
        `src/core/witness/${folder}/x.ts`,
        `import type { X } from "${path}";\nexport type Y = X;\n`,
        /only its lower layer/,
      ] as const,
  ),
  [
    "a driver importing the simulator",
    "src/witness/steps/x.ts",
    'import { World } from "../../../sim/world.js";\nexport const x = World;\n',
    /witness imports only the folders listed before it/,
  ],
  [
    "the drivers of a host importing the wire",
    "src/agent/host/x.ts",
    'import { Transport } from "../../protocol/transport/transport.js";\nexport const x = Transport;\n',
    /nothing of witnesses/,
  ],
  [
    "the simulator importing a driver",
    "sim/x.ts",
    'import { openStorage } from "../src/witness/storage/storage.js";\nexport const x = openStorage;\n',
    /its own drivers/,
  ],
  [
    "io importing a kind's driver",
    "src/io/net/x.ts",
    'import { tcp } from "../../kinds/checks/tcp/driver.js";\nexport const x = tcp;\n',
    /io imports only the folders listed before it/,
  ],
  [
    "the agent importing the witness",
    "src/agent/x.ts",
    'import { run } from "../witness/main.js";\nexport const x = run;\n',
    /agent imports only the folders listed before it/,
  ],
  [
    "the dashboard importing the command",
    "src/dashboard/server/x.ts",
    'import { CliError } from "../../cli/exit-codes.js";\nexport const x = CliError;\n',
    /dashboard imports only the folders listed before it/,
  ],
];

const [allowed, ...forbidden] = lint([
  ["src/core/plan/x.ts", 'import { epoch } from "../base/ids.js";\nexport const x = epoch(1);\n'],
  ...FORBIDDEN.map(([, file, text]) => [file, text] as const),
]);

for (const [at, [what, , , reason]] of FORBIDDEN.entries())
  test(`${what} fails the check`, () => assert.match(forbidden[at] ?? "", reason));

test("what is allowed passes the same check", () => assert.equal(allowed, ""));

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
