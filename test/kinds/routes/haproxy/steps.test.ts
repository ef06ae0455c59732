/** The actuator's decisions at a mock of HAProxy's runtime API. The real server is in steps.system.ts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import type { StepName } from "../../../../src/core/model/state.js";
import { runningClock } from "../../../support/loop-clock.js";
import {
  actuatorOf,
  CLOSED_ADDRESS,
  configureRoutes,
  type OrderOptions,
  order,
} from "../../../witness/steps/fixture.js";

runningClock();

const ADMIN_STATE: Readonly<Record<string, number>> = { ready: 0, maint: 1, drain: 8 };

/** A backend that sends to site a, and a way to run steps at it and at the `others`. */
async function scene(t: TestContext, ...others: readonly string[]) {
  const states: Record<string, string> = { a1: "ready", b1: "maint" };
  const backend = { states, mark: "epoch=6 site=a group=shop", status: "UP", sessions: 0 };
  const answer = (line: string): string => {
    backend.mark = /str\((.*?)\)/.exec(line)?.[1]?.replaceAll("\\", "") ?? backend.mark;
    for (const [, name = "", state = ""] of line.matchAll(/set server shop\/(\w+) state (\w+)/g))
      states[name] = state;
    return [
      `proc.pointsman_shop: type=str value=<${backend.mark}>`,
      "1\n# be_name srv_name srv_admin_state",
      ...Object.entries(states).map(([name, state]) => `shop ${name} ${ADMIN_STATE[state]}`),
      "\n# pxname,svname,scur,status",
      ...Object.keys(states).map((name) => `shop,${name},${backend.sessions},${backend.status}`),
      "\n",
    ].join("\n");
  };
  const server = createServer((socket) =>
    socket.on("error", () => {}).once("data", (line) => socket.end(answer(String(line)))),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const sockets = [`127.0.0.1:${(server.address() as AddressInfo).port}`, ...others].join(", ");
  const route = `socket: [${sockets}], backend: shop, servers: { a: a1, b: b1 }, drain: 1s, timeout: 4s`;
  const config = configureRoutes(`[{ haproxy: { ${route} } }]`, "2s");
  const run = (step: StepName, options?: OrderOptions) =>
    actuatorOf(t, config).actuator.run(order(config, step, options));
  return { backend, run };
}

test("a switch is not undone by an older epoch, and another group's backend is left alone", async (t) => {
  const { backend, run } = await scene(t);
  assert.equal((await run("route")).code, "ok");
  assert.equal((await run("route", { to: "a", epoch: 6 })).code, "stale_epoch");
  backend.mark = "epoch=3 site=b group=other";
  assert.equal((await run("route", { to: "a", epoch: 8 })).code, "foreign_change");
  assert.deepEqual(backend.states, { a1: "maint", b1: "ready" });
});

test("verify repeats a forgotten switch and waits for a health check to pass", async (t) => {
  const { backend, run } = await scene(t);
  backend.status = "UP 1/3";
  assert.equal((await run("verify")).code, "haproxy_not_ready");
  assert.deepEqual(backend.states, { a1: "maint", b1: "ready" });
  backend.status = "UP";
  assert.equal((await run("verify")).code, "ok");
});

test("a drain ends at its timeout, or when no session is left", async (t) => {
  const { backend, run } = await scene(t);
  backend.sessions = 2;
  assert.match((await run("drain", { kind: "switchover" })).message, /draining timed out: 2/);
  assert.deepEqual(backend.states, { a1: "drain", b1: "maint" });
  backend.sessions = 0;
  assert.match((await run("drain", { kind: "switchover" })).message, /drained: 0/);
});

test("a dead instance stops a planned move, but not a failover", async (t) => {
  const { run } = await scene(t, CLOSED_ADDRESS);
  assert.equal((await run("route", { kind: "switchover" })).code, "haproxy_unreachable");
  assert.equal((await run("route")).code, "ok");
});
