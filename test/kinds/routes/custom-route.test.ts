/**
 * A company's own API as a route, and several routes in one step: what each is given, what is not done twice, and what
 * the whole step says.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer, type IncomingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { done, failed, joinIndependent, unknown } from "../../../src/io/outcome.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { actuatorOf, configure, directoryOf, order, script } from "../../witness/steps/fixture.js";

const clock = stoppedClock();

interface Call {
  readonly headers: IncomingHttpHeaders;
  readonly body: Record<string, unknown>;
}

/** An API that answers with these statuses, the last one again and again. */
async function api(context: TestContext, ...statuses: number[]): Promise<{ url: string; calls: Call[] }> {
  const calls: Call[] = [];
  const server = createServer(async (request, response) => {
    let text = "";
    for await (const chunk of request) text += chunk;
    calls.push({ headers: request.headers, body: JSON.parse(text) as Record<string, unknown> });
    const status = statuses[Math.min(calls.length, statuses.length) - 1] ?? 200;
    response.writeHead(status, status === 429 ? { "retry-after": "3600" } : {}).end();
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/move`, calls };
}

const secrets = () => Promise.resolve(Buffer.from("a-token-for-tests"));
const RECORDS = [
  { name: "www.example.com", type: "A", values: ["192.0.2.2"] },
  { name: "api.gtm.example.com", type: "A", values: ["192.0.2.4"] },
];

test("a webhook gets epoch, idempotency key, records and its token", async (context) => {
  const { url, calls } = await api(context, 200);
  const config = configure(`    route: [{ webhook: { url: "${url}", secretEnv: K } }]`);
  const outcome = await actuatorOf(context, config, { secrets }).actuator.run(order(config, "route"));
  assert.equal(outcome.kind, "done", outcome.message);
  const [call] = calls;
  assert.equal(call?.headers["authorization"], "Bearer a-token-for-tests");
  assert.equal(call?.headers["idempotency-key"], "shop:7:route");
  const { group, from, to, epoch, idempotencyKey, records } = call?.body ?? {};
  assert.deepEqual([group, from, to, epoch, idempotencyKey], ["shop", "a", "b", 7, "shop:7:route"]);
  assert.deepEqual(records, RECORDS);
});

test("a webhook that knows a higher epoch refuses; one with trouble of its own may have done it", async (context) => {
  for (const [status, kind, code, retriable] of [
    [409, "failed", "stale_epoch", false],
    [502, "unknown", "webhook_502", true],
    [400, "failed", "webhook_400", false],
  ] as const) {
    const { url } = await api(context, status);
    const config = configure(`    route: [{ webhook: "${url}" }]`);
    const outcome = await actuatorOf(context, config).actuator.run(order(config, "route"));
    assert.deepEqual([outcome.kind, outcome.code, outcome.retriable], [kind, code, retriable]);
  }
});

test("whoever did its part is not asked again while another route is retried, but for the next epoch", async (context) => {
  const [good, bad] = [await api(context, 200), await api(context, 503, 200)];
  const directory = await directoryOf(context);
  const path = await script(directory, "move", `cat >> ${join(directory, "orders")}`);
  const config = configure(
    `    route: [{ webhook: "${good.url}" }, { webhook: "${bad.url}" }, { exec: [${path}] }]`,
  );
  const { actuator } = actuatorOf(context, config);
  const first = await actuator.run(order(config, "route"));
  assert.deepEqual([first.kind, first.retriable], ["unknown", true]);
  const second = await actuator.run(order(config, "route", { attempt: 2 }));
  assert.equal(second.kind, "done", second.message);
  assert.deepEqual([good.calls.length, bad.calls.length], [1, 2]);
  await actuator.run(order(config, "route", { epoch: 8, to: "a" }));
  assert.deepEqual([good.calls.length, bad.calls.length], [2, 3]);
  const orders = (await readFile(join(directory, "orders"), "utf8")).trim().split("\n");
  const told = orders.map((line) => JSON.parse(line) as Record<string, unknown>);
  assert.deepEqual(
    told.map(({ epoch, to }) => [epoch, to]),
    [
      [7, "b"],
      [8, "a"],
    ],
  );
  assert.deepEqual(told[0]?.["records"], RECORDS);
});

test("a step of several routes goes on while one can still succeed, and stops for a stranger", () => {
  const part = (outcome: StepOutcome) => ({ name: "part", outcome });
  const joined = (...outcomes: StepOutcome[]) => {
    const { kind, code, retriable } = joinIndependent(outcomes.map(part));
    return [kind, code, retriable];
  };
  const hopeless = failed("api_denied", "wrong key", false);
  assert.deepEqual(joined(done("x"), hopeless), ["failed", "api_denied", false]);
  assert.deepEqual(joined(hopeless, failed("api_timeout", "silence", true)), ["failed", "api_denied", true]);
  assert.deepEqual(joined(hopeless, unknown("api_timeout", "silence")), ["unknown", "api_denied", true]);
  const stranger = failed("foreign_change", "somebody", false);
  assert.deepEqual(joined(hopeless, unknown("api_timeout", "silence"), stranger), [
    "unknown",
    "foreign_change",
    false,
  ]);
  const { message, detail } = joinIndependent([part(hopeless), part(stranger), part(done("fine"))]);
  assert.match(message, /wrong key; somebody \(1 of 3 done\)/);
  assert.match(detail, /part: failed: wrong key\npart: failed: somebody\npart: done: fine/);
});

test("a webhook's Retry-After is obeyed, but cannot hold up a switch for an hour", async (context) => {
  const { url, calls } = await api(context, 429, 200);
  const config = configure(`    route: [{ webhook: "${url}" }]`);
  const { actuator } = actuatorOf(context, config);
  await actuator.run(order(config, "route"));
  const early = await clock.run(actuator.run(order(config, "route", { attempt: 2 })));
  assert.deepEqual(
    [early.kind, early.code, early.retriable, calls.length],
    ["failed", "webhook_429", true, 1],
  );
  clock.jump(60_000);
  assert.equal((await actuator.run(order(config, "route", { attempt: 3 }))).kind, "done");
});
