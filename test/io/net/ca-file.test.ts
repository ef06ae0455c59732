/** A `caFile` is read within bounds. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { rootCertificates } from "node:tls";
import { CA_FILE_BYTES_MAX } from "../../../src/io/limits/files.js";
import { trustOf } from "../../../src/io/net/trust.js";
import { scratchDirectory } from "../../support/directories.js";

test("a whole bundle is read; a FIFO and a huge file are refused", async (t) => {
  const directory = scratchDirectory(t, "ca");
  const [bundle, fifo, huge] = [join(directory, "bundle"), join(directory, "fifo"), join(directory, "huge")];
  writeFileSync(bundle, rootCertificates.join("\n"));
  await trustOf(bundle);
  execFileSync("mkfifo", [fifo]);
  await assert.rejects(trustOf(fifo), /is not a regular file/);
  writeFileSync(huge, "");
  truncateSync(huge, CA_FILE_BYTES_MAX + 1);
  await assert.rejects(trustOf(huge), /bytes long, and the limit is/);
});
