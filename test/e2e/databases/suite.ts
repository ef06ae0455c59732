/**
 * Makes a test of each case of a server; choose among them with `--case`. After each case, no acknowledged row may be
 * missing unless a failover's report accounts for it, two databases have never acknowledged at once, and all are equal.
 */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { after, test } from "node:test";
import { skipWithout } from "../../support/programs.js";
import { PLAYS_ALL, TEST_SEED } from "../../support/rotation.js";
import { exitSoon, Stage } from "../harness/data/stage.js";
import { skipTickets } from "../harness/tickets/scene.js";
import { repertoireOf, roundsOf, SERVERS } from "./servers.js";

/** A case that takes longer hangs, and must leave the others their time. */
const CASE_MS_MAX = (PLAYS_ALL ? 15 : 8) * 60_000;
/** The size for `scale/large`, unless tests run at full size. */
const MEGABYTES = 256;

/** `url`: that of the calling file, which is named after its server. */
export function testCasesOf(url: string): void {
  const file = basename(url, ".slow.js");
  const server = SERVERS.find(({ name }) => name === file) ?? assert.fail(`servers.ts lacks ${file}`);
  const { kind, version } = server;
  const bin = kind.versions[version] ?? assert.fail(`${kind.name} has no version ${version}`);
  const skip = skipTickets() || skipWithout(`${bin}/${server.program}`);
  if (!PLAYS_ALL) process.env["POINTSMAN_E2E_MEGABYTES"] ??= `${MEGABYTES}`;

  const stage = new Stage(kind, bin);
  after(() => stage.clear().finally(exitSoon));
  for (const one of [...repertoireOf(server), ...roundsOf(server, TEST_SEED)])
    test(one.name, { skip, timeout: CASE_MS_MAX }, async (t) => {
      t.diagnostic(JSON.stringify(await stage.play(one)));
    });
}
