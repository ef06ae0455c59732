/** When a missing alert has ended, with clocks that a real Alertmanager cannot be given. */
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { type TestContext, test } from "node:test";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { targetOf } from "../../config/fixture.js";
import { ANSWER_MS, listen } from "./kinds.fixture.js";

/** A witness that has just started, and an Alertmanager without alerts. `startMs` null: its status is hidden. */
async function scene(t: TestContext, startMs: number | null) {
  const clock = { ageMs: 5000 };
  const server = createServer(({ url }, response) => {
    if (url?.includes("/alerts")) return response.end("[]");
    if (startMs === null) return response.writeHead(404).end();
    response.setHeader("date", new Date(startMs + clock.ageMs).toUTCString());
    return response.end(JSON.stringify({ uptime: new Date(startMs) }));
  });
  const { probe } = targetOf(
    `all: [{ exec: [echo] }, { alertmanager: { url: "http://${await listen(t, server)}", alert: X } }]`,
  );
  const prober = createProber();
  t.after(() => prober.close());
  const ask = async (site: string, wasDown: boolean): Promise<string> =>
    (await prober.run(probe, ANSWER_MS, `shop/${site}/disks`, undefined, wasDown)).kind;
  return { clock, ask };
}

test("a restarted witness doubts only what was down, for two minutes by the server's clock", async (t) => {
  for (const skewMs of [-3_600_000, 3_600_000]) {
    const { clock, ask } = await scene(t, Date.now() + skewMs);
    assert.deepEqual([await ask("a", false), await ask("b", true)], ["ok", "failed"]);
    assert.equal(await ask("a", true), "ok", "it saw no alert, so another item was the cause");
    clock.ageMs = 122_000;
    assert.equal(await ask("b", true), "ok");
  }
});

test("without a status, the doubt ends by the witness's own clock", async (t) => {
  const { ask } = await scene(t, null);
  assert.equal(await ask("b", true), "failed");
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 120_000);
  assert.equal(await ask("b", true), "ok");
});
