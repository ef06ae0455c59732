/**
 * Hosts that cannot hold a gate: the agent says what is missing and what to do, and serves nothing.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { refusal } from "./gate-refusal.js";

test("on a host without nft, the error says which package has it", async () => {
  const error = await refusal("/nonexistent");
  assert.equal(error.code, "hands_no_nft");
  assert.match(error.message, /install the package nftables/);
});
