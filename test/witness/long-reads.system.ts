/** Answers that grow with the configuration leave the event loop to the witness, and still describe one moment. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { World } from "../../sim/world.js";
import { Histogram } from "../../src/core/base/histogram.js";
import type { AdminResponse } from "../../src/core/model/admin.js";
import { allTargets } from "../../src/core/model/config.js";
import { adminMethod } from "../../src/protocol/admin/proto.js";
import { statusReport } from "../../src/protocol/admin/wire.js";
import { startAdminServer } from "../../src/witness/admin/server.js";
import { startMetricsServer, Tallies } from "../../src/witness/metrics/server.js";
import { Runtime } from "../../src/witness/runtime.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { GROUP, SampleBackend, STATUS } from "./admin/samples.js";

const GROUPS = 30;

/**
 * Runs `work` on a clock by which everything is slow, so that work in slices (io/slices.ts) does one piece in each turn
 * of the event loop. `onTurn` is called in between.
 */
async function withSlowClock<T>(
  context: TestContext,
  onTurn: () => void,
  work: () => Promise<T>,
): Promise<T> {
  let nowMs = performance.now();
  const clock = context.mock.method(performance, "now", () => {
    nowMs += 100;
    return nowMs;
  });
  let next = setImmediate(function turn(): void {
    onTurn();
    next = setImmediate(turn);
  });
  try {
    return await work();
  } finally {
    clearImmediate(next);
    clock.mock.restore();
  }
}

/** A status of many groups, and the turns in which their sites were read. */
function watchedStatus() {
  let turn = 0;
  const turns = new Set<number>();
  const groups = Array.from({ length: GROUPS }, (_, at) => ({
    ...GROUP,
    group: { ...GROUP.group, id: `group-${at}` },
    get sites() {
      turns.add(turn);
      return GROUP.sites;
    },
  }));
  const status = { ...STATUS, groups };
  return {
    status,
    answer: (): AdminResponse => ({ kind: "status", status }),
    turns,
    onTurn: () => void turn++,
  };
}

for (const filter of [undefined, { site: "a" }])
  test(`a witness fails over while it makes a status ${filter ? "with" : "without"} a filter, which shows none of that`, async (context) => {
    const config = documentOf({ ...SMALL_CLUSTER, tickMs: 50, groups: GROUPS });
    const world = new World({ seed: 3, config, loss: 0, delayMs: [5, 15] });
    world.run(8000);
    const witness = world.process("w-b").witness ?? assert.fail();
    const runtime = new Runtime(witness, {} as never, "test");
    const before = structuredClone(witness.status(filter));
    let turns = 0;
    const onTurn = (): void => {
      if (++turns !== GROUPS / 2) return;
      for (const { key, site } of allTargets(config)) if (site === "a") world.outside.set(key, "refused");
      world.run(6000);
    };
    const request = { kind: "status", linearizable: false, ...(filter && { filter }) } as const;
    const answer = await withSlowClock(context, onTurn, () =>
      runtime.request(request, new AbortController().signal),
    );
    assert.ok(Object.values(witness.state.groups).every(({ ticket }) => ticket.site === "b"));
    assert.deepEqual(answer, before);
  });

test("a status is serialized over many turns, and reads like one that was serialized whole", async (context) => {
  const { status, answer, turns, onTurn } = watchedStatus();
  const backend = Object.assign(new SampleBackend(), { answer });
  const server = await startAdminServer({
    address: "127.0.0.1:0",
    backend,
    log: SILENT_LOG,
    version: "0.1.0",
  });
  const client = new Client(`127.0.0.1:${server.port}`, credentials.createInsecure());
  context.after(() => {
    client.close();
    return server.close(0);
  });
  const { path, requestSerialize, responseSerialize, responseDeserialize } = adminMethod("Status");
  const ask = (): Promise<unknown> =>
    new Promise((resolve) =>
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, (error, wire) =>
        resolve(error ?? wire),
      ),
    );
  const received = await withSlowClock(context, onTurn, ask);
  assert.equal(turns.size, GROUPS);
  assert.deepEqual(received, responseDeserialize(responseSerialize(statusReport.encode(status))));
});

test("metrics are written over many turns, and show no opinion of a witness that abstains", async (context) => {
  const { status, answer, turns, onTurn } = watchedStatus();
  status.witnesses = status.witnesses.map((record) => ({ ...record, abstaining: true }));
  const server = await startMetricsServer({
    host: "127.0.0.1",
    port: 0,
    version: "0.1.0",
    status: async () => answer(),
    peers: () => [],
    disk: () => ({ writeSeconds: new Histogram([1]), entries: 0, logEntries: 0 }),
    dns: () => null,
    lateness: new Histogram([1]),
    tallies: new Tallies(),
  });
  context.after(() => server.close());
  const response = await withSlowClock(context, onTurn, () =>
    fetch(`http://127.0.0.1:${server.port}/metrics`),
  );
  const opinions = (await response.text()).match(/(?<=opinion=")\w+(?="\} 1)/g);
  assert.ok(turns.size >= GROUPS, `${turns.size} turns`);
  assert.deepEqual(new Set(opinions), new Set(["unknown"]));
});
