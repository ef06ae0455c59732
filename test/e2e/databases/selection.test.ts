/** Whatever the seed, the selection of database cases leaves no case and no driver unplayed. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { scaled } from "../../support/scale.js";
import { casesOf } from "../harness/data/cases.js";
import { DRIVER_CASES, select } from "./selection.js";
import { repertoireOf, SERVERS } from "./servers.js";

const SOURCES = new URL("../../../../test/", import.meta.url);
const SEEDS = Array.from({ length: scaled(200) }, (_, at) => at * 4_999_999);
/** The other one only adds a version to Patroni's cases with TLS. */
const FULL_SERVERS = SERVERS.filter(({ name }) => name !== "patroni-newest");

const namesOf = (cases: readonly { name: string }[]): string[] => cases.map(({ name }) => name);

/** Gives the names of what a server plays. */
function run(seed: number, playsAll = false): (server: string, what?: "cases" | "rounds") => string[] {
  const files = [...select({ seed, playsAll })];
  return (name, what = "cases") =>
    files
      .filter(
        ([file, { server }]) => server.name === name && file.endsWith("-rounds") === (what === "rounds"),
      )
      .flatMap(([, { cases }]) => namesOf(cases));
}

test("no seed leaves out a case", () => {
  const all = new Set(SERVERS.flatMap(({ kind }) => namesOf(casesOf(kind))));
  for (const seed of SEEDS) {
    const played = run(seed);
    assert.deepEqual(new Set(SERVERS.flatMap(({ name }) => played(name))), all, `seed ${seed}`);
  }
});

test("no seed leaves out a topic of a server's driver", () => {
  for (const seed of SEEDS) {
    const played = run(seed);
    for (const { name } of FULL_SERVERS)
      for (const [topic, cases] of Object.entries(DRIVER_CASES))
        assert.ok(
          played(name).some((one) => cases.includes(one)),
          `${name} plays no ${topic} with seed ${seed}`,
        );
  }
});

test("a renamed case does not drop out of the lists that name it", () => {
  const all = SERVERS.flatMap((server) => namesOf(repertoireOf(server)));
  for (const name of Object.values(DRIVER_CASES).flat()) assert.ok(all.includes(name), name);
  for (const server of SERVERS)
    for (const start of server.always ?? [])
      assert.ok(
        repertoireOf(server).some(({ name }) => name.startsWith(start)),
        `${server.name}: ${start}`,
      );
});

test("the rotation reaches every case of every server", () => {
  const waiting = new Map(SERVERS.map((server) => [server.name, new Set(namesOf(repertoireOf(server)))]));
  for (let seed = 0; [...waiting.values()].some(({ size }) => size > 0); seed++) {
    assert.ok(seed < 1000, `never played: ${[...waiting.values()].flatMap((names) => [...names])}`);
    const played = run(seed);
    for (const [server, names] of waiting) for (const name of played(server)) names.delete(name);
  }
});

test("playing all leaves out no case of any server, and no round", () => {
  const played = run(1, true);
  for (const { name, kind, rounds } of FULL_SERVERS) {
    assert.deepEqual(played(name).sort(), namesOf(casesOf(kind)).sort());
    assert.equal(played(name, "rounds").length, rounds);
  }
});

test("a seed repeats its rounds, and each server and seed has other ones", () => {
  const rounds = (seed: number): string[] => {
    const played = run(seed);
    return FULL_SERVERS.map(({ name }) => played(name, "rounds").join());
  };
  assert.deepEqual(rounds(1), rounds(1));
  assert.equal(new Set([...rounds(1), ...rounds(2)]).size, 2 * FULL_SERVERS.length);
});

test("no part lacks its file, and no file is empty or has two tests of one name", () => {
  const found = readdirSync(new URL("e2e/databases/", SOURCES)).filter((name) => name.endsWith(".slow.ts"));
  for (const seed of SEEDS) {
    const files = select({ seed, playsAll: false });
    assert.deepEqual([...files.keys()].map((file) => `${file}.slow.ts`).sort(), found.sort());
    for (const [file, { cases }] of files) {
      assert.ok(cases.length > 0, `${file} is empty with seed ${seed}`);
      assert.equal(new Set(namesOf(cases)).size, cases.length, file);
    }
  }
});

test("no seed leaves out a full disk under the newest PostgreSQL, a rejoin after a purge, or a restored primary", () => {
  for (const seed of SEEDS) {
    const played = run(seed);
    assert.ok(played("postgresql-newest").includes("writes/disk-full"));
    assert.ok(played("mysql").includes("async/rejoin-primarys-log-missing"));
    for (const { name } of FULL_SERVERS)
      for (const extent of ["directory", "host"])
        assert.ok(played(name).includes(`restore/${extent}-standby-well`), name);
  }
  // Those cases meet the last two faults only by chance. These tests force them, and never take turns.
  for (const [file, name] of [
    ["kinds/databases/mysql-rebuild.slow.ts", "does not pass for joined before the source has answered"],
    ["sim/data-restores.system.ts", "that is slow to answer still gives way"],
  ] as const)
    assert.ok(readFileSync(new URL(file, SOURCES), "utf8").includes(name), `${file} lacks "${name}"`);
});
