/**
 * The leader alone lacks one prerequisite: leadership moves to a witness that has it, and the switch succeeds. The
 * step's outcome is the one that the drivers derive from the server's answer.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { leads, type Process, World } from "../../sim/world.js";
import { siteId } from "../../src/core/base/ids.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import type { Plan, StepName, StepOutcome } from "../../src/core/model/state.js";
import { explainRcode, explainTsigError } from "../../src/io/dns/rcode.js";
import { failed, outcomeOf, unknown } from "../../src/io/outcome.js";
import { refusalOf } from "../../src/kinds/routes/zone/zone-api.js";
import { sample } from "./seeds.js";
import { twoSites } from "./two-sites.js";

const rcode = (number: number): StepOutcome => {
  const { code, meaning, retriable } = explainRcode(number);
  return failed(code, meaning, retriable);
};
const tsig = (number: number): StepOutcome => {
  const { code, meaning, retriable } = explainTsigError(number);
  return failed(code, meaning, retriable);
};
const api = (status: number): StepOutcome => {
  const error = refusalOf("the provider", { status, text: "" }, true, "");
  assert.ok(error !== null);
  return outcomeOf(error);
};

/** Steps before which a witness checks its programs and keys. */
const CHECKED: readonly StepName[] = ["drain", "fence", "promote", "route"];

const BROKEN: readonly (readonly [what: string, steps: readonly StepName[], outcome: StepOutcome])[] = [
  ["a wrong TSIG secret", ["route"], tsig(16)],
  ["a TSIG key that the server does not know", ["route"], tsig(17)],
  ["a clock that is wrong", ["route"], tsig(18)],
  ["a key that may not be used this way", ["route"], tsig(19)],
  ["a signature that is too short", ["route"], tsig(22)],
  ["an address that the server refuses", ["route"], rcode(5)],
  ["an address to which the server shows another zone", ["route"], rcode(9)],
  ["a middlebox that corrupts requests", ["route"], rcode(1)],
  ["no link to the name server", ["route", "verify"], failed("dns_unreachable", "no route", true)],
  ["silence from the name server", ["route"], unknown("dns_timeout", "no answer")],
  ["a wrong PowerDNS key", ["route"], api(401)],
  ["a Cloudflare token without permission", ["route"], api(403)],
  ["a Cloudflare token that cannot see the zone", ["route"], api(404)],
  ["no client for Route 53", ["route"], failed("api_client_missing", "npm install", false)],
  ["a certificate store that is too old", ["route"], failed("api_tls", "no valid certificate", false)],
  ["no link to the provider", ["route"], failed("api_unreachable", "no route", true)],
  ["a stats socket without permission", ["route"], failed("haproxy_refused", "permission denied", false)],
  ["no link to HAProxy", ["route"], failed("haproxy_unreachable", "no route", true)],
  ["a hook that is not installed", CHECKED, failed("hook_missing", "not a program", true)],
  ["a hook that cannot be started", ["promote"], failed("hook_not_started", "ENOEXEC", false)],
  ["a secret file that is not there", CHECKED, failed("secret_unreadable", "ENOENT", true)],
  ["a secret file with something else in it", ["route"], failed("secret_malformed", "no base64", false)],
];

function leaderOf(w: World): Process {
  const leader = w.processes.find(leads);
  assert.ok(leader !== undefined);
  return leader;
}

/** The group's plan according to the leader, or else the most up-to-date witness. */
function planOf(w: World): Plan | null {
  const states = w.processes.flatMap(({ witness }) => (witness === null ? [] : [witness.state]));
  return states.sort((x, y) => y.appliedIndex - x.appliedIndex)[0]?.groups["shop"]?.plan ?? null;
}

function switchOver(w: World, to: string): void {
  const request = { kind: "switchover", group: "shop", to: siteId(to), by: "ann", reason: "" } as const;
  w.request(leaderOf(w), request, () => {});
}

/** A cluster with site a as primary, and who leads it. */
function atRest(change: Partial<GroupConfig> = {}): { readonly w: World; readonly leader: Process } {
  const config = twoSites({ holdDownMs: 100, stabilityMs: 100, ...change });
  const w = new World({ seed: 5, config, loss: 0, delayMs: [5, 15] });
  assert.ok(w.runUntil(() => isAt(w, "a"), 20_000));
  w.run(500);
  return { w, leader: leaderOf(w) };
}

/** The names point to that site, and its plan is done at every witness. */
function isAt(w: World, site: string): boolean {
  const isDone = w.processes.every(({ witness }) => {
    const group = witness?.state.groups["shop"];
    return group?.plan?.status === "done" && group.ticket.site === site;
  });
  return isDone && w.outside.name("shop")?.site === site;
}

test("a prerequisite that only the leader lacks does not break a failover, even with one attempt per step", () => {
  for (const [what, steps, outcome] of sample(BROKEN, 3)) {
    const { w, leader } = atRest({ retry: { limit: 1, backoffMs: 500, backoffMaxMs: 10_000 } });
    w.outside.lacks.set(leader.id, { steps, outcome });
    w.outside.set("shop/a/web", "refused");
    const isMoved = w.runUntil(() => isAt(w, "b"), 5000);
    assert.ok(isMoved, `${what} [${outcome.code}]: ${JSON.stringify(planOf(w))}`);
  }
});

test("nor a switchover, nor the way back from one that failed", () => {
  const { w } = atRest({ retry: { limit: 1, backoffMs: 500, backoffMaxMs: 10_000 } });
  for (const [what, steps, outcome] of sample(BROKEN, 3)) {
    const saw = `${what} [${outcome.code}]`;
    const [from, to] = isAt(w, "a") ? ["a", "b"] : ["b", "a"];
    w.outside.hooks.set("drain", "fails");
    switchOver(w, to);
    assert.ok(w.runUntil(() => planOf(w)?.kind === "rollback", 10_000));
    w.outside.hooks.clear();
    w.outside.lacks.set(leaderOf(w).id, { steps, outcome });
    assert.ok(
      w.runUntil(() => isAt(w, from), 5000),
      `rollback, ${saw}: ${JSON.stringify(planOf(w))}`,
    );

    w.outside.lacks.clear();
    w.outside.lacks.set(leaderOf(w).id, { steps, outcome });
    switchOver(w, to);
    assert.ok(
      w.runUntil(() => isAt(w, to), 5000),
      `switchover, ${saw}: ${JSON.stringify(planOf(w))}`,
    );
    w.outside.lacks.clear();
  }
});

test("a refusal at every witness soon ends a switchover, and is retried as long as the old site is down", () => {
  const { w } = atRest();
  const refuseAll = (): void => {
    for (const { id } of w.processes) w.outside.lacks.set(id, { steps: ["route"], outcome: rcode(5) });
  };
  refuseAll();
  switchOver(w, "b");
  assert.ok(w.runUntil(() => planOf(w)?.kind === "rollback", 3000));
  w.outside.lacks.clear();
  assert.ok(w.runUntil(() => isAt(w, "a"), 5000));
  w.run(500);

  refuseAll();
  w.outside.set("shop/a/web", "refused");
  // Far longer than the usual attempts of a step take.
  w.run(60_000);
  assert.equal(w.outside.name("shop")?.site, "a");
  w.outside.lacks.clear();
  assert.ok(w.runUntil(() => isAt(w, "b"), 2000));
});

test("an announcement that fails stops no promotion of another group", () => {
  const config = twoSites({ holdDownMs: 100, stabilityMs: 100 });
  const [shop] = config.groups;
  assert.ok(shop?.promote);
  const hook = { command: ["/bin/true"], timeoutMs: 1000 };
  const groups: readonly GroupConfig[] = [
    { ...shop, promote: null, announce: [{ kind: "exec", hook }] },
    { ...shop, id: "mail", promote: { ...hook, timeoutMs: 10_000 } },
  ];
  const w = new World({ seed: 5, config: { ...config, groups }, loss: 0, delayMs: [5, 15] });
  const isSettled = (): boolean => groups.every(({ id }) => w.outside.name(id)?.site === "a");
  assert.ok(w.runUntil(isSettled, 20_000));
  w.run(2000);
  const leader = leaderOf(w);
  w.outside.hooks.set("announce", "fails").set("promote", "hangs");
  for (const group of ["mail", "shop"])
    w.request(leader, { kind: "switchover", group, to: siteId("b"), by: "ann", reason: "" }, () => {});
  assert.ok(
    w.runUntil(() => planOf(w)?.steps.at(-1)?.attempt === 4, 8000),
    "announced again and again",
  );
  assert.equal(leaderOf(w).id, leader.id);
  const plan = leader.witness?.state.groups["mail"]?.plan;
  const promote = plan?.steps.find(({ step }) => step === "promote");
  assert.deepEqual([promote?.status, promote?.attempt], ["begun", 1]);
});
