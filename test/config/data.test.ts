/** The group key `data`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { differencesOf } from "../../src/config/difference.js";
import { accept, changed, refuse } from "./fixture.js";

const withKeys = (...lines: string[]): string =>
  changed(["    route:", `${lines.map((line) => `    ${line}\n`).join("")}    route:`]);
const withLoss = (loss: string): string => withKeys("fence: agent", `data: { loss: ${loss} }`);
const paths = (text: string) => refuse(text).map(({ path }) => path);

test("amounts are read as people write them", () => {
  const bytesOf = (loss: string) => accept(withLoss(loss)).config.groups[0]?.data?.lossBytes;
  assert.deepEqual(["none", "None", "16MB", "16 MiB", "16mb", "1.5kB", "100B"].map(bytesOf), [
    null,
    null,
    2 ** 24,
    2 ** 24,
    2 ** 24,
    1536,
    100,
  ]);
});

test("there is no default loss, and neither a time nor zero is an amount", () => {
  for (const loss of ["0", "0MB", "16", "5s", "5m", "-1MB", "2TB", "true", "~", "[]"])
    assert.deepEqual(paths(withLoss(loss)), ["groups.shop.data.loss"], loss);
  assert.deepEqual(paths(withKeys("fence: agent", "data: { apply: 5s }")), ["groups.shop.data.loss"]);
});

test("it needs agents, and a drain that cannot be skipped", () => {
  assert.deepEqual(paths(withKeys("data: { loss: none }")), ["groups.shop.data"]);
  assert.deepEqual(
    paths(withKeys("fence: agent", "data: { loss: none }", "steps: { drain: { onFailure: skip } }")),
    ["groups.shop.steps.drain.onFailure"],
  );
});

test("the agents drain and promote without further keys, within the user's limits if there are any", () => {
  const { config } = accept(withKeys("fence: { agent: { drain: 5s } }", "data: { loss: none, apply: 1m }"));
  assert.deepEqual(config.groups[0]?.fence, { kind: "agent", drainMs: 5000, promoteMs: 110_000 });
});

test("a change is named as the file has it", () => {
  const changes = differencesOf(accept(withLoss("16MB")).config, accept(withLoss("none")).config);
  assert.match(changes.map(({ text }) => text).join(), /loss 16 MB → none$/);
});

test("a site may need any one of its databases' agents, and should then check any of its servers", () => {
  const elects = (fence: string): string =>
    withKeys(fence, "data: { loss: 1MB }").replace("      a:\n", "$&        agents: { any: [a-1, a-2] }\n");
  const isWarned = (text: string) =>
    accept(text).warnings.some(({ code }) => code === "check_before_election");
  const text = elects("fence: agent");
  assert.equal(isWarned(text), true);
  assert.equal(
    isWarned(text.replace(/web: .*/, "web: { any: [{ tcp: h1:5432 }, { tcp: h2:5432 }] }")),
    false,
  );
  assert.deepEqual(paths(elects("fence: { agent: { stop: 5s } }")), ["groups.shop.sites.a.agents"]);
});

test("`confirmCrash: false` needs `loss: none`, and only `true` differs from the default", () => {
  assert.deepEqual(paths(withLoss("1MB, confirmCrash: false")), ["groups.shop.data.confirmCrash"]);
  const changes = (value: string): string =>
    differencesOf(accept(withLoss("none")).config, accept(withLoss(`none, confirmCrash: ${value}`)).config)
      .map(({ text }) => text)
      .join();
  assert.match(changes("true"), /confirmCrash \w+ → \w+$/);
  assert.equal(changes("false"), "");
});

test("`wait` needs an amount under `loss`", () => {
  assert.deepEqual(paths(withLoss("none, wait: 5s")), ["groups.shop.data.wait"]);
  assert.equal(accept(withLoss("1MB, wait: 0s")).config.groups[0]?.data?.waitMs, 0);
});

test("`strict` needs `loss: none`, and is stored only when it is on", () => {
  assert.deepEqual(paths(withLoss("1MB, strict: true")), ["groups.shop.data.strict"]);
  const { config } = accept(withLoss("none, strict: false"));
  assert.deepEqual(config, accept(withLoss("none")).config);
  const changes = differencesOf(config, accept(withLoss("none, strict: true")).config);
  assert.match(changes.map(({ text }) => text).join(), /strict \w+ → \w+$/);
});

test("`requests` leaves the hooks' time limits alone, and allows a site that needs only one agent", () => {
  const text = withKeys("fence: { agent: { requests: 2s } }");
  const fence = { kind: "agent", drainMs: null, promoteMs: null, requestsMs: 2000 };
  assert.deepEqual(accept(text).config.groups[0]?.fence, fence);
  accept(text.replace("      a:\n", "$&        agents: { any: [a-1, a-2] }\n"));
  assert.deepEqual(paths(withKeys("fence: { agent: { requests: 2 } }")), [
    "groups.shop.fence.agent.requests",
  ]);
});
