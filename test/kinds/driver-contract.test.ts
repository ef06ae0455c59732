/**
 * How every driver must behave when its server or program misbehaves: an abort ends the work, silence ends it by its
 * own deadline, an unanswered change is `unknown`, and no message reveals a secret. It runs the samples of test/golden,
 * so a new kind is covered as soon as it has one.
 *
 * The clock is fake, and moves only as far as a driver may need. A driver that needs more hangs, and fails by the
 * test's timeout.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parseConfig } from "../../src/config/config.js";
import { epoch, logIndex } from "../../src/core/base/ids.js";
import { allTargets, type ClusterConfig, isSingleProbe } from "../../src/core/model/config.js";
import type { RouteConfig } from "../../src/core/model/route.js";
import { usesIn } from "../../src/io/allow/uses.js";
import { CachedLookup, TARGET_NAMES } from "../../src/io/net/cached-lookup.js";
import { KeptConnections } from "../../src/io/net/kept-connections.js";
import { pause } from "../../src/io/net/pause.js";
import { resolveSecret } from "../../src/io/secrets/secret.js";
import { BALANCER_CONFIGS } from "../../src/kinds/balancers/configs.js";
import { checkDriverOf } from "../../src/kinds/checks/drivers.js";
import { CHECK_SPECS } from "../../src/kinds/checks/specs.js";
import { deliver } from "../../src/kinds/notifiers/deliver.js";
import { messageOf } from "../../src/kinds/notifiers/message.js";
import { NOTIFIER_SPECS, notifierSpecOf } from "../../src/kinds/notifiers/specs.js";
import { CompletedRoutes } from "../../src/kinds/routes/completed-routes.js";
import type { RouteTools } from "../../src/kinds/routes/driver.js";
import { routeDriverOf } from "../../src/kinds/routes/drivers.js";
import { routeDns } from "../../src/kinds/routes/rfc2136/update.js";
import { ROUTE_SPECS, routeSpecOf } from "../../src/kinds/routes/specs.js";
import { targetSite } from "../../src/kinds/step-context.js";
import { Preflights } from "../../src/witness/preflight/preflight.js";
import { goldenFile } from "../golden/built.js";
import { stoppedClock } from "../support/loop-clock.js";
import { actuatorOf, order } from "../witness/steps/fixture.js";
import {
  type Behaviour,
  confineNetwork,
  pointAt,
  revealsSecret,
  type Server,
  startServer,
} from "./driver-contract.fixture.js";

/** The kinds that cannot run here, and why. */
const NOT_RUN: Readonly<Record<string, string>> = {
  "check icmp": "it needs `ping`, and a host that drops packets",
  "route embedded": "it does no I/O",
  "balancer nginx": "it needs nginx, and takes neither an abort signal nor a secret",
  "balancer ipvs": "it needs ipvsadm and root, and takes neither an abort signal nor a secret",
};

/** Time to clean up after an abort or a deadline. Unit: ms on the fake clock. */
const GRACE_MS = 1000;
const CHECK_MS = 600_000;
/** Longer than any route's timeout, so that the route must keep its own. */
const STEP_MS = 86_400_000;

confineNetwork();
const clock = stoppedClock();
const parsed = parseConfig(readFileSync(goldenFile("every-kind.yaml"), "utf8"), "every-kind.yaml");
assert.ok(parsed.kind === "accepted");
const { config } = parsed;

/** Work that a driver has begun, and the time that it may take. */
interface Work<T> {
  readonly result: Promise<T>;
  readonly limitMs: number;
}

type Start<T> = (server: Server, signal: AbortSignal) => Work<T>;

/** Calls `define` for each kind that can run, with its samples. */
function eachKind<T>(
  family: string,
  registry: object,
  samplesOf: (kind: string) => readonly T[],
  define: (name: string, samples: readonly [T, ...T[]]) => void,
): void {
  for (const kind of Object.keys(registry)) {
    const name = `${family} ${kind}`;
    if (name in NOT_RUN) continue;
    const [first, ...rest] = samplesOf(kind);
    if (first !== undefined) define(name, [first, ...rest]);
    else
      test(name, () => assert.fail("add a sample that can run here to test/golden, or list it in NOT_RUN"));
  }
}

function contract(name: string, body: (t: TestContext) => Promise<void>): void {
  test(name, { timeout: 60_000 }, (t) => {
    // Refills rate limits, which the tests share.
    clock.jump(STEP_MS);
    return body(t);
  });
}

/** Runs the clock until the work ends, but no longer than `ms`. */
async function runUntil(work: Promise<unknown>, ms: number): Promise<void> {
  const over = new AbortController();
  await clock.run(Promise.race([work, pause(ms, over.signal)]));
  over.abort();
}

/** Defines the two tests of how unanswered work ends. Each also waits until no connection or program is left. */
function endsUnanswered<T>(
  name: string,
  behaviour: Behaviour,
  starts: readonly Start<T>[],
  check: (result: T, by: "an abort" | "its deadline") => void,
): void {
  for (const by of ["an abort", "its deadline"] as const)
    contract(`${name} ends by ${by} (server: ${behaviour})`, async (t) => {
      for (const start of starts) {
        const server = await startServer(t, behaviour);
        const controller = new AbortController();
        const { result, limitMs } = start(server, controller.signal);
        const early = await Promise.race([server.reached, result]);
        assert.equal(
          early,
          undefined,
          `the server must learn this kind's protocol, as it ended with ${JSON.stringify(early)}`,
        );
        await clock.runFor(1);
        if (by === "an abort") {
          controller.abort();
          // The clock stands still here, so no timeout can do the abort's work.
          await server.idle();
        } else clock.jump(limitMs - 1);
        await runUntil(result, GRACE_MS);
        check(await result, by);
        await server.idle();
      }
    });
}

/** Defines the test that nothing in what `run` gives reveals a secret. */
function keepsSecrets(name: string, runs: readonly ((server: Server, t: TestContext) => Promise<unknown>)[]) {
  if (runs.length === 0) return;
  contract(`${name} hides an echoed secret`, async (t) => {
    const texts: string[] = [];
    for (const run of runs) {
      const server = await startServer(t, "echoes", name === "notifier mail");
      const result = run(server, t);
      const early = await Promise.race([server.reached, result]);
      assert.equal(early, undefined, `it ended before it reached the server: ${JSON.stringify(early)}`);
      texts.push(JSON.stringify(await result));
    }
    assert.deepEqual(texts.filter(revealsSecret), []);
  });
}

/** Whether it has a secret, or runs a program, which must not inherit the secrets in the environment. */
function couldLeak(sample: object): boolean {
  return usesIn(sample).length > 0;
}

const checks = allTargets(config)
  .map(({ target }) => target.probe)
  .filter(isSingleProbe)
  // For these the connection is the answer.
  .filter((check) => check.kind !== "tcp" || check.expect !== undefined);

eachKind(
  "check",
  CHECK_SPECS,
  (kind) => checks.filter((check) => check.kind === kind),
  (name, samples) => {
    const startOf = (sample: (typeof checks)[number]) => (server: Server, signal: AbortSignal) => ({
      limitMs: CHECK_MS,
      result: checkDriverOf(sample).run(pointAt(server, sample), {
        timeoutMs: CHECK_MS,
        signal,
        lookup: new CachedLookup(TARGET_NAMES).lookup,
        target: "",
        kept: new KeptConnections(),
        keepOpen: undefined,
      }),
    });
    endsUnanswered(name, "silent", samples.map(startOf), ({ kind, text }, by) => {
      // A silent monitoring server says nothing about the target.
      const isAboutTarget =
        by === "its deadline" && !["prometheus", "alertmanager"].includes(samples[0].kind);
      assert.equal(kind, isAboutTarget ? "ambiguous" : "failed", text);
    });
    keepsSecrets(
      name,
      samples
        .filter(couldLeak)
        .map((one) => (server) => startOf(one)(server, new AbortController().signal).result),
    );
  },
);

/** The configuration of a group that has only this route, and nothing else that would run. */
function configOf(server: Server, sample: RouteConfig): ClusterConfig {
  const group = config.groups.find(({ route }) => route.includes(sample)) ?? assert.fail();
  const route = [pointAt(server, sample, routeSpecOf(sample).secret?.(sample))];
  return { ...config, groups: [{ ...group, route, fence: { kind: "none" }, announce: [] }] };
}

function toolsOf(server: Server): RouteTools {
  return {
    routeDns,
    secrets: async (ref, form) => (await resolveSecret(ref, process.env, form)).bytes,
    completed: new CompletedRoutes(),
    throttles: new Map(),
    askBalancer: async (_agent, _order, { timeoutMs, signal }) => {
      server.reach();
      await pause(timeoutMs, signal);
      return { answer: null, isSent: true };
    },
    onBug: assert.ifError,
  };
}

const routes = config.groups
  .flatMap(({ route }) => route)
  // These would look for this machine's own credentials.
  .filter((route) => (routeSpecOf(route).ambientSecret?.(route) ?? null) === null);

eachKind(
  "route",
  ROUTE_SPECS,
  (kind) => routes.filter((route) => route.kind === kind),
  (name, samples) => {
    const startOf = (sample: RouteConfig) => (server: Server, signal: AbortSignal) => {
      const own = configOf(server, sample);
      // A failover would give up on a silent balancer before the deadline.
      const step = order(own, "route", { kind: "switchover", deadlineMs: STEP_MS });
      const context = { ...step, config: own, witness: "w-a", signal };
      const [route = assert.fail()] = step.group.route;
      const target = targetSite(context) ?? assert.fail();
      return {
        limitMs: routeSpecOf(route).attemptMs(route),
        result: routeDriverOf(route).move(route, target, context, toolsOf(server)),
      };
    };
    // A route that reads first has changed nothing yet, so it may also report `failed`.
    endsUnanswered(name, "silent", samples.map(startOf), ({ kind, retriable, message }) => {
      assert.notEqual(kind, "done", message);
      assert.ok(retriable, message);
    });
    // Only the first sample, because the server cannot sign its answers. For a new protocol, extend `readReply`.
    endsUnanswered(name, "loses change", [startOf(samples[0])], ({ kind, message }) =>
      assert.equal(kind, "unknown", message),
    );
    // Outcomes and preflight findings are replicated and shown. The log's own redaction does not cover them.
    keepsSecrets(
      name,
      samples.filter(couldLeak).map((sample) => async (server, t) => {
        const own = configOf(server, sample);
        const step = order(own, "route", { deadlineMs: STEP_MS });
        const outcome = await actuatorOf(t, own).actuator.run(step);
        const subject = { config: own, group: step.group, primary: null, routed: null, epoch: epoch(1) };
        const preflights = new Preflights({ witness: "w-a", routesOnly: true });
        t.after(() => preflights.close());
        return [outcome, await clock.run(preflights.withinBudget(subject))];
      }),
    );
  },
);

const message = messageOf(config.cluster, "ops", {
  index: logIndex(1),
  wallMs: 0,
  notices: [
    {
      event: "on_hold",
      subject: "a",
      group: "a",
      text: "a",
      switch: null,
      count: 1,
      firstWallMs: 0,
      wallMs: 0,
    },
  ],
  omitted: {},
  attempts: 1,
  claim: null,
  sinceMs: 0,
  error: null,
});

eachKind(
  "notifier",
  NOTIFIER_SPECS,
  (kind) => (config.notify ?? []).filter(({ channel }) => channel.kind === kind),
  (name, samples) => {
    const startOf = (sample: (typeof samples)[number]) => (server: Server, signal: AbortSignal) => {
      const secret = notifierSpecOf(sample.channel).secret?.(sample.channel);
      const receiver = { ...sample, channel: pointAt(server, sample.channel, secret), timeoutMs: CHECK_MS };
      return {
        limitMs: CHECK_MS,
        result: deliver(receiver, message, { witness: "w-a", attempt: 1, signal }),
      };
    };
    endsUnanswered(name, "silent", samples.map(startOf), ({ accepted, text }) => {
      assert.equal(accepted, "no", text);
      assert.ok(!revealsSecret(text), text);
    });
    keepsSecrets(
      name,
      samples
        .filter(couldLeak)
        .map((one) => (server) => startOf(one)(server, new AbortController().signal).result),
    );
  },
);

test("no balancer can run here, and NOT_RUN names only kinds that exist", () => {
  const registries = {
    check: CHECK_SPECS,
    route: ROUTE_SPECS,
    notifier: NOTIFIER_SPECS,
    balancer: BALANCER_CONFIGS,
  };
  const names = Object.entries(registries).flatMap(([family, registry]) =>
    Object.keys(registry).map((kind) => `${family} ${kind}`),
  );
  for (const name of Object.keys(NOT_RUN)) assert.ok(names.includes(name), name);
  for (const name of names.filter((one) => one.startsWith("balancer ")))
    assert.ok(name in NOT_RUN, `test ${name} here, or list it in NOT_RUN`);
});
