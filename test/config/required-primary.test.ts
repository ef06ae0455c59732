/** `required: primary` in a file, and in the trial of a new configuration. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import { itemsOf } from "../../src/witness/config/validate.js";
import { accept, refuse, targetOf, withCheck } from "./fixture.js";

const COLD = "tcp: 10.1.0.10:80, required: primary";

test("required: primary shows the first primary, and is refused where it cannot work", () => {
  const { required, atPrimary, passesAt } = targetOf(COLD);
  assert.deepEqual([required, atPrimary, passesAt], [false, true, "primary"]);
  assert.deepEqual(targetOf(`${COLD}, passesAt: primary`), targetOf(COLD));
  for (const [text, said] of [
    [withCheck(`${COLD}, weight: 5`), /combined with weight/],
    [withCheck("heartbeat: { name: job, every: 5s }, required: primary"), /fresh beat/],
    [withCheck(COLD).replace('/health"', '/health", required: primary'), /check of the host/],
  ] as const)
    assert.match(JSON.stringify(refuse(text)), said);
});

test("a check with required: primary fails a trial only at the primary", () => {
  const { config } = accept(withCheck(COLD));
  const finding = { subject: "check shop/a/db", outcome: "failed", text: "refused" } as const;
  const results = new Map(config.witnesses.map(({ id }) => [id, [finding]]));
  const itemWith = (site: string) =>
    itemsOf(
      { ...EMPTY_STATE, groups: { shop: { ticket: { site } } } } as unknown as State,
      config,
      results,
    )[0];
  assert.deepEqual([itemWith("a")?.blocks, itemWith("b")?.blocks], [true, false]);
  assert.match(itemWith("b")?.subject ?? "", /not expected to pass/);
});
