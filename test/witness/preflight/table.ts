/**
 * Tables of broken prerequisites. Each row starts with a ready group at site a, breaks one thing, and compares the
 * routine preflight check with what the real steps of a failover then do.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import type { StepName, StepOutcome } from "../../../src/core/model/state.js";
import { stopsFailover } from "../../../src/core/model/status/readiness.js";
import { Preflights } from "../../../src/witness/preflight/preflight.js";
import { actuatorOf, order } from "../steps/fixture.js";
import { checksWith, subjectOf } from "./fixture.js";

export interface Scene {
  config: ClusterConfig;
  secret?: Buffer | string;
  /** The mocks of providers have no name servers that `verify` could ask. */
  readonly routesOnly?: true;
}

export interface Row<S> {
  /** Without `stops` and `warns`, the check must find nothing. */
  readonly breaks: (scene: S) => unknown;
  /** Matches "code: message" of a fault that makes the group not ready. The failover must then fail. */
  readonly stops?: RegExp;
  /** Why the failover may succeed all the same. */
  readonly mayPass?: string;
  readonly warns?: RegExp;
  /** How late the manual says that the fault is found. Default: one round. Unit: ms. */
  readonly withinMs?: number;
  /** What else must hold after the failover. */
  readonly after?: (scene: S) => unknown;
}

export const MINUTE_MS = 60_000;

/** `start` returns null if it has skipped the test. */
export function table<S extends Scene>(
  title: string,
  start: (t: TestContext) => Promise<S | null>,
  rows: Readonly<Record<string, Row<S>>>,
): void {
  for (const [name, row] of Object.entries(rows))
    test(`${title}: ${name}`, async (t) => {
      const scene = await start(t);
      if (scene !== null) await play(t, scene, row);
    });
}

async function play<S extends Scene>(t: TestContext, scene: S, row: Row<S>): Promise<void> {
  const { routesOnly = false } = scene;
  const { options, clock } = checksWith("");
  const secrets = async () => Buffer.from(scene.secret ?? "");
  const preflights = new Preflights({ ...options, secrets, routesOnly });
  const { actuator } = actuatorOf(t, scene.config, { secrets, config: () => scene.config });
  const routed = { site: siteId("a"), epoch: epoch(7) };
  const check = () => preflights.routine({ ...subjectOf(scene.config), routed });
  const first = await actuator.run(order(scene.config, "route", { to: "a" }));
  assert.equal(first.kind, "done", first.message);
  assert.deepEqual(await check(), [], "nothing is broken yet");

  await row.breaks(scene);
  clock.ms += row.withinMs ?? 30_000;
  const faults = await check();
  assert.ok(faults !== null);
  const steps: StepName[] = routesOnly ? ["route"] : ["fence", "promote", "route", "verify"];
  // A step that cannot succeed would retry until its deadline.
  const deadlineMs = row.stops === undefined ? 60_000 : 3000;
  let outcome: StepOutcome = first;
  for (const step of steps)
    if (outcome.kind === "done")
      outcome = await actuator.run({ ...order(scene.config, step, { epoch: 8, deadlineMs }), routed });

  const story = `found ${JSON.stringify(faults)}; the failover ended with ${outcome.code}: ${outcome.message}`;
  const textOf = (isBlocking: boolean): string =>
    faults
      .filter((fault) => stopsFailover(subjectOf(scene.config).group, fault) === isBlocking)
      .map(({ code, message }) => `${code}: ${message}`)
      .join("\n");
  assert.match(textOf(true), row.stops ?? /^$/, story);
  assert.match(textOf(false), row.warns ?? /^$/, story);
  if (row.mayPass === undefined) assert.equal(outcome.kind === "done", row.stops === undefined, story);
  await row.after?.(scene);
}

export interface WebServer {
  readonly address: string;
  readonly port: number;
  status: number;
  stop(): void;
}

/** Answers every request with `name`. */
export async function webServer(t: TestContext, name = "", host = "127.0.0.1", at = 0): Promise<WebServer> {
  const server = createServer((_, answer) => answer.writeHead(web.status, { connection: "close" }).end(name));
  await once(server.listen(at, host), "listening");
  const { port } = server.address() as AddressInfo;
  const stop = (): void => server.close().closeAllConnections();
  const web: WebServer = { address: `${host}:${port}`, port, status: 200, stop };
  t.after(stop);
  return web;
}
