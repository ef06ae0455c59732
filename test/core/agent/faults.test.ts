/** Which of its host's faults an agent reports. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Agent } from "../../../src/core/agent/agent.js";
import { siteId } from "../../../src/core/base/ids.js";

function reported(...messages: string[]): string[] | undefined {
  const holder = new Agent({ agent: "a", site: siteId("a"), incarnation: 1, groups: ["shop"] });
  holder.step({ kind: "restored", monoMs: 0, memory: {} });
  const faults = messages.map((message) => ({
    code: ["login_missing", "not_listening"].includes(message) ? message : "database_setup",
    message,
    blocks: message === "worst",
  }));
  holder.step({ kind: "checked", group: "shop", faults });
  const effect = holder.step({ kind: "reconnected" }).find((one) => one.kind === "report");
  return effect?.report.groups[0]?.faults?.map(({ message }) => message);
}

test("a report that cannot hold every fault says where the others are", () => {
  assert.deepEqual(reported("a", "b", "c", "d"), ["a", "b", "c", "d"]);
  assert.deepEqual(reported("a", "b", "c", "d", "worst"), [
    "worst (one of 5 faults: see `pointsman agent check`)",
    "a",
    "b",
    "c",
  ]);
});

test("warnings do not crowd out the news that clients would be refused", () => {
  assert.deepEqual(reported("a", "b", "c", "d", "login_missing", "not_listening", "worst")?.slice(1), [
    "login_missing",
    "not_listening",
    "a",
  ]);
});
