/** The comparison of `status` with a client passes only when both have answered, and agree. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { GroupReport } from "../../src/core/model/admin.js";
import { type Comparison, expectTrueStatus, type Outcome } from "./true-status.js";

type Ask = Comparison["witnesses"][string];

const reporting =
  (fields: object): Ask =>
  async () => ({ groups: [{ group: { id: "shop" }, fence: "agent", ...fields } as GroupReport] });
const saying = (state: string): Ask => reporting({ clients: { state, message: "its reason" } });
const timeout = (): Promise<never> => Promise.reject(new Error("timeout"));

/** Witness w-a is right, and so is the client unless `more` replaces it. */
function compare(outcome: Outcome, atB: Ask, more: Partial<Comparison> = {}, timeoutMs = 0): Promise<void> {
  const witnesses = { "w-a": saying(outcome === "served" ? "served" : "not_served"), "w-b": atB };
  const isServed = async (): Promise<boolean> => outcome === "served";
  return expectTrueStatus(
    outcome,
    { groups: ["shop"], witnesses, isServed, ...more },
    { timeoutMs, everyMs: 1 },
  );
}

test("no witness may say served while the client is refused", async () => {
  await assert.rejects(compare("refused", saying("served")), /refused; w-b says served for shop: its reason/);
  for (const state of ["not_served", "unknown"]) await compare("refused", saying(state));
});

test("every witness must say served while the client is served", async () => {
  for (const state of ["not_served", "unknown"])
    await assert.rejects(compare("served", saying(state)), new RegExp(`is served; w-b says ${state}`));
  await compare("served", saying("served"));
});

test("witnesses that agree with each other do not outvote the client", async () => {
  await assert.rejects(
    compare("served", saying("served"), { isServed: async () => false }),
    /last: Error: the client is refused/,
  );
  await assert.rejects(
    compare("refused", saying("not_served"), { isServed: async () => true }),
    /last: Error: the client is served/,
  );
});

test("a witness has time to notice a change", async () => {
  const words = ["not_served", "unknown", "served"];
  await compare("served", () => saying(words.shift() ?? "served")(), {}, 60_000);
  assert.deepEqual(words, []);
});

test("a missing answer is no pass", async () => {
  for (const outcome of ["served", "refused"] as const) {
    const right = saying(outcome === "served" ? "served" : "not_served");
    await assert.rejects(compare(outcome, right, { isServed: timeout }), /timeout/);
    await assert.rejects(compare(outcome, timeout), /w-b gives no status/);
    await assert.rejects(compare(outcome, right, { groups: ["shop", "db"] }), /knows no group db/);
    for (const fields of [{}, { fence: "none", data: {} }])
      await assert.rejects(compare(outcome, reporting(fields)), /w-b says nothing/);
  }
});

test("a group without agents, data or a client check needs no word, and neither does one that has left", async () => {
  await compare("served", reporting({ fence: "none" }));
  await compare("served", async () => ({ groups: [] }), { mayLackGroups: true });
});
