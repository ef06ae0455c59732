/** The batches of database cases leave no case and no driver unplayed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testFiles } from "../../support/test-files.js";
import { casesOf } from "../harness/data/cases.js";
import { batchesOf, DRIVER_CASES } from "./batches.js";
import { repertoireOf, roundsOf, SERVERS, type TestedServer } from "./servers.js";

const FULL_SERVERS = SERVERS.filter(({ only }) => only === undefined);

const namesOf = (cases: readonly { name: string }[]): string[] => cases.map(({ name }) => name);

const distinctOf = (server: TestedServer): string[] =>
  batchesOf(server, 1).flatMap(({ cases, isRepeat, isRandom }) => (isRepeat || isRandom ? [] : cases));

test("each case and round of a server is in one batch, under a name of its own", () => {
  for (const server of SERVERS) {
    const all = new Set(namesOf([...repertoireOf(server), ...roundsOf(server, 1)]));
    const batched = batchesOf(server, 1).flatMap(({ cases }) => cases);
    assert.deepEqual(batched.sort(), [...all].sort(), server.name);
  }
});

test("the distinct batches leave out no case, and no topic of a server's driver", () => {
  const all = new Set(SERVERS.flatMap(({ kind }) => namesOf(casesOf(kind))));
  assert.deepEqual(new Set(SERVERS.flatMap(distinctOf)), all);
  for (const server of FULL_SERVERS) {
    const distinct = distinctOf(server);
    for (const [topic, cases] of Object.entries(DRIVER_CASES))
      assert.ok(
        distinct.some((one) => cases.includes(one)),
        `${server.name} plays no ${topic}`,
      );
  }
});

test("a renamed case does not drop out of the lists that name it", () => {
  const all = SERVERS.flatMap((server) => namesOf(repertoireOf(server)));
  for (const name of Object.values(DRIVER_CASES).flat()) assert.ok(all.includes(name), name);
  for (const server of SERVERS)
    for (const start of server.own ?? [])
      assert.ok(
        repertoireOf(server).some(({ name }) => name.startsWith(start)),
        `${server.name}: ${start}`,
      );
});

test("a seed repeats its rounds, and each server and seed has other ones", () => {
  const rounds = (seed: number): string[] =>
    FULL_SERVERS.map((server) => namesOf(roundsOf(server, seed)).join());
  assert.deepEqual(rounds(1), rounds(1));
  assert.equal(new Set([...rounds(1), ...rounds(2)]).size, 2 * FULL_SERVERS.length);
});

test("each server has its test file, and each test file its server", () => {
  assert.deepEqual(
    testFiles(["slow"]).filter((file) => file.startsWith("e2e/databases/")),
    SERVERS.map(({ name }) => `e2e/databases/${name}.slow.ts`).sort(),
  );
});
