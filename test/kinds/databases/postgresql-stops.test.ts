/** Which line of PostgreSQL's log says why it is not running. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lastError } from "../../../src/kinds/databases/postgresql/stops.js";

const RUNNING = [
  "LOG:  starting PostgreSQL 15.8",
  "LOG:  database system is ready to accept connections",
  'FATAL:  password authentication failed for user "app"',
];
const SHUTDOWN = [
  "LOG:  received fast shutdown request",
  "FATAL:  terminating connection due to administrator command",
  "FATAL:  the database system is shutting down",
  "LOG:  database system is shut down",
];

function errorAfter(...lines: string[]): string | null {
  return lastError([...RUNNING, ...lines].map((line) => `2026-03-01 12:00:00 UTC [7] ${line}`).join("\n"));
}

test("a clean shutdown of PostgreSQL is not blamed on what a client was told", () => {
  assert.equal(errorAfter(...SHUTDOWN), null);
});

test("a failed start of PostgreSQL has its FATAL line, with the line that names the cause", () => {
  const [fatal, detail] = ["FATAL: recovery aborted", "DETAIL: max_connections = 100 is a lower setting"];
  const end = ["HINT: You can restart", "LOG: database system is shut down"];
  assert.equal(errorAfter(...SHUTDOWN, fatal, detail, ...end), `${fatal} ${detail}`);
  const typo = ['LOG: unrecognized configuration parameter "x"', 'FATAL: file "a.conf" contains errors'];
  assert.equal(errorAfter(...SHUTDOWN, ...typo), typo.join(" "));
});

test("a crash of PostgreSQL has its PANIC or its signal, but never the query", () => {
  const panic = "PANIC: could not write to file: No space left on device";
  const query = "DETAIL: Failed process was running: SELECT 'private'";
  const ended = (signal: string): string => `LOG: server process (PID 8) was terminated by signal ${signal}`;
  assert.equal(errorAfter(panic, ended("6: Aborted"), query), panic);
  assert.equal(errorAfter(ended("9: Killed"), query), ended("9: Killed"));
});
