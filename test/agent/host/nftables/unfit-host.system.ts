/** The real nft refuses an unprivileged agent, which then names the capability that it needs. */

import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { refusal } from "./gate-refusal.js";

test("an agent without the right to change the gate reports which right it needs", {
  skip: skipWithoutNetns(),
}, async (t) => {
  const folder = scratchDirectory(t, "unfit");
  // The real program, as a user who may not.
  const script = `#!/bin/sh\nPATH=${process.env["PATH"]}\nexec setpriv --reuid=65534 --clear-groups nft "$@"\n`;
  writeFileSync(join(folder, "nft"), script);
  chmodSync(join(folder, "nft"), 0o755);
  const error = await refusal(folder);
  assert.equal(error.code, "hands_no_nft");
  assert.match(error.message, /needs root or the capability CAP_NET_ADMIN/);
});
