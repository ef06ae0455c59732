/** The log's sink on a real pipe, with a fake clock. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { constants, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LineSink } from "../../../src/io/log/sink.js";
import { scratchDirectory } from "../../support/directories.js";

test("lost lines are reported even if the last waiting line fills the pipe, and no more follow", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const directory = scratchDirectory(t, "sink");
  execFileSync("mkfifo", [join(directory, "pipe")]);
  const pipe = openSync(join(directory, "pipe"), constants.O_RDWR | constants.O_NONBLOCK);
  const buffer = Buffer.alloc(5 * 1024 * 1024);
  const read = () => buffer.toString("utf8", 0, readSync(pipe, buffer));
  const capacity = writeSync(pipe, buffer);

  const sink = new LineSink(pipe);
  sink.write("x".repeat(capacity));
  sink.write("y".repeat(buffer.length));
  read();
  t.mock.timers.tick(100);
  assert.equal(read(), "x".repeat(capacity));
  t.mock.timers.tick(100);
  assert.equal(JSON.parse(read()).lost, 1);
});
