/** The guided setup turns the drain of requests on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { agentFence } from "../../src/cli/setup/guided-file.js";

const DATABASE = { data: { loss: "none" } };

test("a service's requests are drained, also beside a database", () => {
  assert.deepEqual(agentFence({}, {}), { agent: { requests: "2s" } });
  assert.deepEqual(agentFence(DATABASE, { stop: "20s" }), { agent: { requests: "2s", stop: "20s" } });
});

test("a database alone gets no drain", () => {
  assert.equal(agentFence(DATABASE, {}), "agent");
});
