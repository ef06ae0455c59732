/**
 * `npm run bench -- data KIND`: how long faults keep a database from taking writes. It plays the cases of the tests in
 * test/e2e/databases: real witnesses, agents and servers in network namespaces, 10 ms apart, with profile `wan` and a
 * tcp check with `confirm: 300ms`. Numbered rows are written through the virtual address, and inside each site past the
 * gate. Needs root, and what .ci/long installs.
 *
 *   --cases WORDS   with commas: the cases whose names start with one, such as sync/; a wrong word lists them
 *   --version NAME  debian (default), newest, or the directory with the server's programs
 *   --rounds N      instead of the cases: so many random faults on one deployment, with `loss: none` or else 1MB
 *   --seed N        chooses those faults (default 1)
 *   --root DIR      deploy another built checkout, or a release such as 0.5.0
 *   --bail          stop at the first case that fails
 *
 * A case that loses a row without account, or lets two databases acknowledge at once, fails and gives no figures.
 * Outages are printed and not checked. scale/large needs 10 GB of disk in TMPDIR; POINTSMAN_E2E_MEGABYTES resizes it.
 * The last line is one JSON object. Exit code 1: a case failed. POINTSMAN_E2E_KEEP names a folder for the logs.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { readOptions } from "../../sim/command-line.js";
import { randomState } from "../../src/core/base/random.js";
import { type Case, casesOf, inapplicableTo, randomCases } from "../e2e/harness/data/cases.js";
import { MARIADB, MYSQL } from "../e2e/harness/data/mysql.js";
import { PATRONI } from "../e2e/harness/data/patroni.js";
import type { Played } from "../e2e/harness/data/play.js";
import { POSTGRESQL } from "../e2e/harness/data/postgresql.js";
import { REDIS, VALKEY } from "../e2e/harness/data/redis.js";
import { exitSoon, Stage } from "../e2e/harness/data/stage.js";
import { netnsAvailable } from "../support/netns.js";
import { THIS } from "../upgrade/packages.js";
import { checkout, count, refuse, say } from "./options.js";

const KINDS = [POSTGRESQL, PATRONI, MYSQL, MARIADB, REDIS, VALKEY];

const [kindName] = process.argv[2]?.startsWith("-") ? [] : process.argv.splice(2, 1);
const values = readOptions(import.meta.url, {
  cases: { type: "string", default: "" },
  version: { type: "string" },
  rounds: { type: "string" },
  root: { type: "string", default: THIS },
  bail: { type: "boolean" },
  seed: { type: "string", default: "1" },
});

function chosenCases(): Case[] {
  if (values.rounds !== undefined) {
    if (values.cases !== "") refuse("give --cases or --rounds, not both");
    return randomCases(
      kind,
      randomState(count("seed", values.seed), "faults"),
      count("rounds", values.rounds),
    );
  }
  const all = casesOf(kind);
  const [words, names] = [values.cases.split(","), all.map(({ name }) => name)];
  for (const word of words)
    if (!names.some((name) => name.startsWith(word)))
      refuse(`no case starts with "${word}"; choose from:\n  ${names.join("\n  ")}`);
  return all.filter(({ name }) => words.some((word) => name.startsWith(word)));
}

const kind =
  KINDS.find(({ name }) => name === kindName) ??
  refuse(`name the kind first: ${KINDS.map(({ name }) => name).join(", ")}`);
const versions = Object.keys(kind.versions);
const { version = versions[0] ?? "" } = values;
const bin = kind.versions[version] ?? resolve(version);
if (!existsSync(bin))
  refuse(`${bin} does not exist: --version takes ${versions.join(", ")} (see .ci/long) or a directory`);
const chosen = chosenCases();
const obstacle = netnsAvailable();
if (obstacle !== null) refuse(`cannot measure here: ${obstacle}`);
const root = checkout(values.root);

const inapplicable = inapplicableTo(kind);
for (const [name, why] of Object.entries(inapplicable)) say(`${name} does not apply: ${why}`);
const cases: Record<string, Played> = {};
const broken: string[] = [];
const stage = new Stage(kind, bin, root);
for (const one of chosen) {
  try {
    cases[one.name] = await stage.play(one);
    say(`${one.name}: ${JSON.stringify(cases[one.name])}`);
  } catch (error) {
    console.error(error);
    broken.push(`${one.name}: ${(error as Error).message}`);
    say(`BROKEN: ${broken.at(-1)}`);
    if (values.bail) break;
  }
}
await stage.clear();
console.log(JSON.stringify({ kind: kind.name, bin, root, cases, inapplicable, broken }));
process.exitCode = broken.length > 0 ? 1 : 0;
exitSoon();
