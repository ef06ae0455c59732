/** Who may change the configuration. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { configCalls } from "../../../src/witness/admin/config-calls.js";

test("while anybody can create a token, a token does not change the configuration", async () => {
  const { signal } = new AbortController();
  const refusals = async (isOpen: boolean, caller: string): Promise<number> => {
    const calls = configCalls(undefined, true, isOpen);
    const empty = async function* () {};
    const answers = [calls.try(empty(), signal, caller), calls.apply(empty(), signal, caller)];
    return (await Promise.all(answers)).filter((one) => "code" in one && one.code === "not_allowed").length;
  };
  assert.equal(await refusals(true, "token ci"), 2);
  assert.equal(await refusals(true, "unproven from 127.0.0.1"), 2);
  assert.equal(await refusals(false, "token ci"), 0);
  assert.equal(await refusals(true, "admin/anna"), 0);
  assert.equal(await refusals(true, "local at w-a"), 0);
});
