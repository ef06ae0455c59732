/** `pointsman run` as a real process of one witness, and what the other commands say of it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { until } from "../support/until.js";
import { askerOf, document, startWitness } from "./run-fixture.js";

it("answers status, explain, hold and monitoring while it lives, and ends with 0 on SIGTERM", async () => {
  const { file, data, admin, metrics } = await document("lives");
  const run = startWitness(file, data);
  const ask = askerOf(admin);
  await until("it listens", () => run.output().includes("witness started"));
  await until("it leads", async () => (await ask("status", "--linearizable")).output.includes("GROUP shop"));
  assert.equal((await ask("resume", "shop")).exit, 0);
  assert.match((await ask("hold", "shop", "--reason", "x", "--for", "100ms")).output, /on hold/);
  await until("the hold expires", async () => (await ask("history", "shop")).output.includes("has expired"));
  assert.match((await ask("hold", "shop", "--reason", "deploy", "--for", "10h")).output, /for 10 h/);
  assert.match((await ask("status")).output, /on hold \(ends in \d+ h \d+ m\)/);
  const hold = await ask("hold", "shop", "--reason", "disk swap", "--by", "anna");
  assert.equal(hold.exit, 0, hold.output);
  const explain = await ask("explain", "shop");
  assert.equal(explain.exit, 0, explain.output);
  assert.match(explain.output, /on hold[^\n]*disk swap/);
  assert.equal((await ask("switchover", "shop", "--to", "c")).exit, 1);
  const history = await ask("history", "shop", "--json");
  assert.match(history.output, /"kind":"hold"/);
  const scrape = async (path: string) => await (await fetch(`http://127.0.0.1:${metrics}${path}`)).text();
  await until("it is ready", async () => (await scrape("/readyz")) === "ok\n");
  assert.match(await scrape("/metrics"), /^pointsman_group_on_hold\{group="shop"\} 1$/m);
  run.child.kill("SIGTERM");
  assert.equal(await run.exit, 0, run.output());
});
