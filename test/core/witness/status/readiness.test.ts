/** Readiness as a function of the replicated state, and when a witness runs and reports its preflight checks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, type WitnessId } from "../../../../src/core/base/ids.js";
import { evaluateGroup } from "../../../../src/core/health/health.js";
import { allWatched } from "../../../../src/core/model/agents/lease.js";
import type { GroupConfig } from "../../../../src/core/model/config.js";
import type { Command } from "../../../../src/core/model/log/command.js";
import {
  type Fault,
  LOGIN_MISSING,
  MOVE_EMPTIES,
  NOT_LISTENING,
  type Readiness,
  worstFaults,
} from "../../../../src/core/model/status/readiness.js";
import { decide, type PolicyInput, validateSwitchover } from "../../../../src/core/policy/policy.js";
import type { Effect } from "../../../../src/core/witness/contract.js";
import { readinessOf } from "../../../../src/core/witness/status/readiness.js";
import { ReadinessMonitor } from "../../../../src/core/witness/status/readiness-monitor.js";
import { PreflightSchedule } from "../../../../src/core/witness/views/preflights.js";
import {
  A,
  B,
  C,
  config,
  decideCommand,
  group,
  type Log,
  runToEnd,
  started,
  W,
} from "../../model/fixture.js";

const KEY: Fault = {
  step: "route",
  site: null,
  stops: "this_witness",
  code: "dns_badsig",
  message: "wrong key",
};
const EDITED: Fault = { ...KEY, stops: "any_witness", code: "foreign_change", message: "edited" };
const NO_INTERFACE: Fault = { ...EDITED, site: B, code: "no_interface", message: "no eth1" };
const SILENT: Fault = { ...KEY, code: "dns_timeout", message: "no answer" };

/** Site a is primary, and every witness has seen every target up for long. */
function settled(change: Partial<GroupConfig> = {}): Log {
  const log = started(config([group(change)]));
  log.state = { ...log.state, logVersion: 5 };
  const evidence = { kind: "ok", text: "", count: 1, falseAlarm: null, rttMs: null, loss: null } as const;
  const observations = allWatched(config([group()])).map(({ key }) => ({
    target: key,
    opinion: "up" as const,
    evidence,
  }));
  for (const witness of W) log.must({ kind: "observe", witness, abstaining: false, observations });
  log.must(decideCommand(), 20_000);
  runToEnd(log);
  return log;
}

function report(
  log: Log,
  witnesses: readonly WitnessId[],
  faults: readonly Fault[],
  at = log.group.lastEpoch,
): Log {
  const preflights = [{ group: "shop", checked: true, epoch: faults.length === 0 ? epoch(0) : at, faults }];
  for (const witness of witnesses)
    log.must({ kind: "observe", witness, abstaining: false, observations: [], preflights });
  return log;
}

function inputOf(log: Log): PolicyInput {
  const { config: document, witnesses } = log.state;
  const [shop] = document?.groups ?? [];
  assert.ok(document !== null && shop !== undefined);
  const verdicts = evaluateGroup(document, shop, witnesses, log.group);
  return { config: document, group: shop, state: log.group, verdicts, nowMs: log.nowMs };
}

function said(log: Log): Readiness {
  return readinessOf(log.state, inputOf(log));
}

function brief(log: Log): string {
  const { state, to, obstacles, warnings } = said(log);
  return [state, to, ...obstacles.map(({ code }) => code), ...warnings.map(({ code }) => `(${code})`)].join(
    " ",
  );
}

test("a group is not called ready before a witness has checked it", () => {
  const log = settled();
  assert.equal(brief(log), "pending b unchecked");
  assert.equal(brief(report(log, [W[0]], [KEY])), "pending b unchecked (dns_badsig)");
  assert.equal(brief(report(log, [W[1]], [])), "ready b (dns_badsig)");
});

test("what may be intended in a database is a caution, and displaces no fault", () => {
  const caution: Fault = { ...NO_INTERFACE, stops: "nobody", code: "database_caution", message: "a slot" };
  const log = report(settled(), W, [caution]);
  assert.equal(brief(log), "ready b");
  assert.deepEqual(
    said(log).cautions?.map(({ message }) => message),
    ["a slot"],
  );
  const warning = { ...caution, code: "database_setup" };
  assert.deepEqual(worstFaults([caution, caution, caution, caution, warning])[0], warning);
});

test("a broken file at the primary's database makes the group not ready, and hides no other obstacle", () => {
  const broken: Fault = { ...NO_INTERFACE, site: A, stops: "nobody", code: "database_config" };
  const log = report(settled(), W, [broken]);
  assert.equal(brief(log), "not_ready b database_config");
  log.must({ kind: "hold", group: "shop", by: "ann", reason: "test" });
  assert.equal(said(log).obstacles.at(-1)?.code, "database_config");
  assert.equal(said(log).obstacles[0]?.code, "hold");
});

test("a monitor that would be lost with the primary's site is not counted on", () => {
  const withMonitor = (watched: string, host: string): Readiness => {
    const tls = { verify: true, caFile: null, serverName: null };
    const probe = {
      kind: "alertmanager",
      url: `http://${host}:9093`,
      headers: [],
      tls,
      alert: "Down",
      labels: [],
    } as const;
    const sites = group().sites.map((at) =>
      at.site === watched ? { ...at, targets: at.targets.map((one) => ({ ...one, probe })) } : at,
    );
    const log = report(settled({ sites }), W, []);
    const input = inputOf(log);
    const witnesses = input.config.witnesses.map((one, at) =>
      at === 0 ? { ...one, site: A, peers: ["[fd00::a]:7400"] } : one,
    );
    return readinessOf(log.state, { ...input, config: { ...input.config, witnesses } });
  };
  assert.equal(withMonitor(A, "[fd00::a]").obstacles[0]?.code, "primary_unseen");
  assert.equal(withMonitor(B, "[fd00::a]").obstacles[0]?.code, "standby_unseen");
  const { state, cautions } = withMonitor(A, "monitor.example.test");
  assert.deepEqual([state, cautions?.[0]?.code], ["ready", "primary_unseen"]);
  assert.equal(withMonitor(B, "monitor.example.test").state, "ready");
});

test("one fault at several witnesses is one obstacle, which names them", () => {
  assert.deepEqual(said(report(settled(), W, [KEY])).obstacles, [
    { code: "dns_badsig", message: "wrong key", witnesses: W },
  ]);
});

test("a witness that has missed the last switch does not make the group not ready, and a stale one says nothing", () => {
  const log = report(settled(), W, []);
  assert.equal(brief(report(log, [W[2]], [EDITED], epoch(7))), "ready b");
  assert.equal(brief(report(log, [W[2]], [EDITED])), "not_ready b foreign_change");
  log.must({ kind: "stale", witness: W[2] });
  assert.equal(brief(log), "ready b");
});

test("witnesses that would use up a step's attempts before a sound one leads are an obstacle", () => {
  const hook = { ...KEY, step: "promote", code: "rehearsal_failed" } as const;
  const withLimit = (limit: number, failing: number, fault: Fault): string => {
    const log = report(settled({ retry: { ...group().retry, limit } }), W, []);
    return brief(report(log, W.slice(0, failing), [fault]));
  };
  assert.equal(withLimit(2, 1, hook), "not_ready b rehearsal_failed");
  assert.equal(withLimit(3, 1, hook), "ready b (rehearsal_failed)");
  assert.equal(withLimit(4, 2, hook), "not_ready b rehearsal_failed");
  assert.equal(withLimit(5, 2, hook), "ready b (rehearsal_failed)");
  assert.equal(withLimit(1, 2, KEY), "ready b (dns_badsig)");
  assert.equal(withLimit(1, 1, SILENT), "ready b (dns_timeout)");
  assert.equal(withLimit(3, 2, SILENT), "not_ready b dns_timeout");
  const edited = report(report(settled(), W, [EDITED]), [W[2]], [SILENT]);
  assert.equal(brief(edited), "not_ready b foreign_change (dns_timeout)");
});

test("a fault of a step that the failover may skip is a warning", () => {
  const verify = { ...EDITED, step: "verify", code: "dns_not_converged" } as const;
  const steps = { verify: { deadlineMs: null, retry: null, onFailure: "skip" } } as const;
  assert.equal(brief(report(settled(), W, [verify])), "not_ready b dns_not_converged");
  assert.equal(brief(report(settled({ steps }), W, [verify])), "ready b (dns_not_converged)");
  assert.equal(brief(report(settled(), W, [{ ...KEY, step: "announce" }])), "ready b (dns_badsig)");
});

test("a site with a fault is the last candidate, and takes a switchover only despite the checks", () => {
  const log = report(settled(), W, [NO_INTERFACE]);
  assert.equal(brief(log), "ready c (no_interface)");
  assert.equal(decide(inputOf(log)).kind, "stay");
  assert.match(JSON.stringify(validateSwitchover(inputOf(log), B)), /"despite_checks".*no eth1/);
  assert.equal(validateSwitchover(inputOf(log), B, true).kind, "ok");
  assert.equal(
    brief(report(log, W, [NO_INTERFACE, { ...NO_INTERFACE, site: C }])),
    "not_ready b no_interface (no_interface)",
  );
});

test("an automatic failback waits for the site's fault to be repaired", () => {
  const log = settled({ failback: { kind: "automatic", afterMs: 1000 } });
  log.must(
    decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps: ["precheck", "route"] }),
  );
  runToEnd(log);
  assert.equal(brief(report(log, W, [])), "pending a hold_down");
  log.nowMs += 100_000;
  assert.equal(decide(inputOf(log)).kind, "switch");
  assert.match(
    JSON.stringify(decide(inputOf(report(log, W, [{ ...NO_INTERFACE, site: A }])))),
    /failback_waits.*no eth1/,
  );
});

test("a planned move that would empty unlogged tables is refused, but a failover would go ahead", () => {
  const log = settled({ failback: { kind: "automatic", afterMs: 1000 } });
  log.must(
    decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps: ["precheck", "route"] }),
  );
  runToEnd(log);
  log.nowMs += 100_000;
  const source = { site: B, epoch: epoch(2), synced: [], token: 1 };
  const input = (): PolicyInput => ({ ...inputOf(log), state: { ...log.group, source } });
  const empties: Fault = { step: "route", site: A, stops: "nobody", code: MOVE_EMPTIES, message: "carts" };
  report(log, W, [empties]);
  assert.deepEqual([decide(input()).kind, validateSwitchover(input(), A).kind], ["switch", "ok"]);
  report(log, W, [{ ...empties, site: B }]);
  assert.match(JSON.stringify(decide(input())), /"failback_waits".*carts/);
  assert.match(JSON.stringify(validateSwitchover(input(), A)), /"refused".*carts; or add --despite-checks/);
  assert.equal(validateSwitchover(input(), A, true).kind, "ok");
  assert.equal(said(log).state, "ready");
});

test("an automatic failback does not begin when it would fail, and is not repeated at once when it has", () => {
  const log = settled({ failback: { kind: "automatic", afterMs: 1000 } });
  const steps = ["precheck", "route"] as const;
  log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps }));
  runToEnd(log);
  log.nowMs += 100_000;
  const kind = (): string => decide(inputOf(log)).kind;
  for (const fault of [
    KEY,
    { ...KEY, step: "drain" },
    { ...SILENT, stops: "nobody", stopsPlannedMove: true },
  ] as const) {
    report(report(log, W, [fault]), [W[1]], []);
    assert.equal(kind(), "switch", "one witness can lead it");
    report(log, W, [fault]);
    assert.equal(kind(), "stay", fault.code);
  }
  report(report(log, W, []), [W[1]], [EDITED]);
  assert.equal(kind(), "stay");
  report(log, W, []).must(decideCommand({ epoch: epoch(3), plan: "failback", from: B, to: A, steps }));
  log.must({
    kind: "close",
    group: "shop",
    epoch: epoch(3),
    status: "rolled_back",
    reason: "precheck",
    hold: null,
  });
  log.must(decideCommand({ epoch: epoch(4), plan: "rollback", from: null, to: B, steps }));
  runToEnd(log);
  assert.equal(kind(), "stay");
  log.nowMs += 60_000;
  assert.equal(kind(), "switch");
});

test("the log hears when a spent budget ends by itself", () => {
  const log = settled({ budget: { switches: 1, withinMs: 600_000 } });
  log.must(
    decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps: ["precheck", "route"] }),
  );
  runToEnd(report(log, W, []));
  const notes = new ReadinessMonitor(
    {
      get state() {
        return log.state;
      },
      get moment() {
        return { monoMs: log.nowMs, nowMs: log.nowMs };
      },
      preflightMs: 30_000,
      isProposed: () => false,
      propose: (_: string, command: Command) => log.must(command).accepted,
    },
    { of: () => ({}) },
  );
  notes.update([{ id: "shop" }]);
  const seen = new Set<string | undefined>();
  for (let second = 0; second < 620; second++) {
    log.nowMs += 1000;
    notes.update([]);
    seen.add(log.group.notReady);
  }
  assert.deepEqual([[...seen], log.group.notReady], [[undefined, "budget_spent"], undefined]);
});

test("the expected outage is the detection by the document and the switch by the last move", () => {
  const { outage } = said(report(settled(), W, []));
  // Three refusals a second apart, a heartbeat, and the fixture's log, in which each command takes a millisecond.
  assert.deepEqual(
    { ...outage, siteMs: 0, worstMs: 0 },
    { serviceMs: 2707, siteMs: 0, worstMs: 0, switchMs: 7, measuredMoves: 1, cacheMs: 5000 },
  );
});

/** A witness's schedule on the state of the log; `run` returns the times at which it asked for a check. */
function scheduled(log: Log) {
  const effects: Effect[] = [];
  const context = {
    get state() {
      return log.state;
    },
    monoMs: 0,
    timings: config().timings,
    preflightMs: 30_000,
    emit: (effect: Effect) => void effects.push(effect),
  };
  const preflights = new PreflightSchedule(context, {
    faultsOfAgent: () => [],
    hasServices: () => null,
    whyNoVerdict: () => null,
    isSlow: () => false,
    touch: () => undefined,
  });
  const run = (untilMs: number, faults: readonly Fault[], at = log.group.lastEpoch): number[] => {
    const times: number[] = [];
    for (; context.monoMs < untilMs; context.monoMs += 50) {
      preflights.onTick();
      if (effects.splice(0).length === 0) continue;
      times.push(context.monoMs);
      preflights.onResult({
        group: "shop",
        epoch: at,
        configVersion: log.state.config?.version ?? 0,
        faults,
      });
    }
    return times;
  };
  return { run, reported: () => preflights.reportsOf("shop")[0]?.faults };
}

test("a sound group is checked every 30 s, a faulty one every 10 s, and one silence is no fault", () => {
  const { run, reported } = scheduled(settled());
  assert.deepEqual(run(59_000, []), [0, 30_000]);
  assert.deepEqual([run(61_000, [SILENT]), reported()], [[60_000], []]);
  assert.deepEqual([run(80_000, [SILENT]), reported()], [[62_000, 72_000], [SILENT]]);
  assert.deepEqual(
    [run(85_000, [{ ...SILENT, message: "in other words" }]), reported()],
    [[82_000], [SILENT]],
  );
  assert.deepEqual([run(95_000, []), reported()], [[92_000], []]);
});

test("a result counts only for the switch and the document for which it was made", () => {
  const log = settled();
  const { run, reported } = scheduled(log);
  run(50, [EDITED], epoch(0));
  assert.equal(reported(), undefined);
  run(100, [EDITED]);
  assert.deepEqual(reported(), [EDITED]);
  log.must({ kind: "configure", config: config([group()], { version: 2 }), hash: "same group" });
  assert.deepEqual(reported(), [EDITED]);
  log.must({
    kind: "configure",
    config: config([group({ route: [] })], { version: 3 }),
    hash: "another route",
  });
  assert.equal(reported(), undefined);
});

test("while a preferred standby is about to become stable, no site is promised", () => {
  const log = report(settled(), W, []);
  const input = inputOf(log);
  const { stabilityMs } = input.group;
  const upFor = (ms: number): string => {
    const verdicts = input.verdicts.map((one) =>
      one.site === B ? { ...one, sinceMs: log.nowMs - ms } : one,
    );
    const { state, to, obstacles } = readinessOf(log.state, { ...input, verdicts });
    return [state, to, ...obstacles.map(({ code }) => code)].join(" ");
  };
  assert.equal(upFor(stabilityMs), "ready b");
  assert.equal(upFor(stabilityMs - 100), "pending c standby_changes");
  assert.equal(upFor(0), "ready c");
});

test("a standby does not count if its majority needs the witness at the primary's site", () => {
  const log = report(settled(), W, []);
  const evidence = {
    kind: "definite",
    text: "",
    count: 1,
    falseAlarm: null,
    rttMs: null,
    loss: null,
  } as const;
  const observations = allWatched(config([group()])).map(({ key }) => ({
    target: key,
    opinion: key.startsWith("shop/a/") ? ("up" as const) : ("down" as const),
    evidence,
  }));
  log.must({ kind: "observe", witness: W[2], abstaining: false, observations });
  const input = inputOf(log);
  const witnesses = input.config.witnesses.map((one) => (one.id === W[0] ? { ...one, site: A } : one));
  const { state, obstacles } = readinessOf(log.state, { ...input, config: { ...input.config, witnesses } });
  assert.deepEqual([state, ...obstacles.map(({ code }) => code)], ["not_ready", "standby_unseen"]);
});

const REFUSES: Fault = { step: "route", site: B, stops: "nobody", code: NOT_LISTENING, message: "port 80" };

test("a site that would refuse clients is an obstacle where it would take over, and elsewhere a warning", () => {
  for (const code of [LOGIN_MISSING, NOT_LISTENING]) {
    const log = report(settled(), W, [{ ...REFUSES, code }]);
    assert.equal(brief(log), `not_ready b ${code}`);
    assert.deepEqual(said(log).obstacles, [{ code, message: "port 80", witnesses: W, site: B }]);
    report(log, W, [{ ...REFUSES, code, site: C }]);
    assert.deepEqual([brief(log), said(log).warnings[0]?.site], [`ready b (${code})`, C]);
    log.must({ kind: "stale", witness: W[0] });
    assert.deepEqual(said(log).warnings[0]?.witnesses, W.slice(1));
  }
  assert.equal(brief(report(settled(), W, [{ ...REFUSES, code: "listen_caution" }])), "ready b");
});

test("a site that would refuse clients still gets every move, and is then not called ready", () => {
  const log = report(settled({ failback: { kind: "automatic", afterMs: 1000 } }), W, [REFUSES]);
  assert.equal(validateSwitchover(inputOf(log), B).kind, "ok");
  const input = inputOf(log);
  const verdicts = input.verdicts.map((one) => (one.site === A ? { ...one, verdict: "down" as const } : one));
  assert.match(JSON.stringify(decide({ ...input, verdicts })), /"kind":"switch".*"to":"b"/);
  assert.deepEqual(readinessOf(log.state, { ...input, verdicts }).warnings[0]?.site, B);
  log.must(
    decideCommand({ epoch: epoch(2), plan: "failover", from: A, to: B, steps: ["precheck", "route"] }),
  );
  runToEnd(log);
  assert.equal(brief(report(log, W, [REFUSES])), "not_ready a not_listening hold_down");
  assert.equal(said(log).obstacles[0]?.message, "site b may be refusing clients now: port 80");
  log.nowMs += 100_000;
  assert.equal(decide(inputOf(report(log, W, [{ ...REFUSES, site: A }]))).kind, "switch");
});

test("the log hears once of a standby that would refuse clients, of anything worse, and of the repair", () => {
  const log = settled();
  const noted: (string | null)[] = [];
  const notes = new ReadinessMonitor(
    {
      get state() {
        return log.state;
      },
      get moment() {
        return { monoMs: log.nowMs, nowMs: log.nowMs };
      },
      preflightMs: 30_000,
      isProposed: () => false,
      propose: (_: string, command: Command) => {
        if (command.kind === "readiness") noted.push(command.code);
        return log.must(command).accepted;
      },
    },
    { of: () => ({}) },
  );
  for (const faults of [[REFUSES], [{ ...REFUSES, message: "port 443" }], [REFUSES, EDITED], []]) {
    report(log, W, faults);
    for (let second = 0; second < 30; second++) {
      log.nowMs += 1000;
      notes.update([{ id: "shop" }]);
    }
  }
  assert.deepEqual(noted, [NOT_LISTENING, "foreign_change", null]);
});

test("a group that only observes names every site that would refuse clients, and stays pending", () => {
  const log = report(settled(), W, [REFUSES, { ...REFUSES, site: C, code: LOGIN_MISSING, message: "app" }]);
  const input = inputOf(log);
  const { state, obstacles } = readinessOf(log.state, {
    ...input,
    group: { ...input.group, mode: "observe" },
    state: { ...input.state, observed: { ...input.state.observed, site: A } },
  });
  assert.deepEqual(
    [state, ...obstacles.map(({ code, site = "" }) => `${code} ${site}`.trim())],
    ["pending", "observing", "not_listening b", "login_missing c"],
  );
});

test("a port outside the fence hides no other obstacle, and is named while the group only observes", () => {
  const open: Fault = { ...REFUSES, site: C, code: "port_unfenced", message: "port 443" };
  assert.equal(brief(report(settled(), W, [open, EDITED])), "not_ready b foreign_change port_unfenced");
  const log = report(settled(), W, [open]);
  const input = inputOf(log);
  const { state, obstacles } = readinessOf(log.state, {
    ...input,
    group: { ...input.group, mode: "observe" },
    state: { ...input.state, observed: { ...input.state.observed, site: A } },
  });
  assert.deepEqual([state, ...obstacles.map(({ code }) => code)], ["pending", "observing", "port_unfenced"]);
});

test("a partner's standby that would refuse clients is an obstacle too", () => {
  const log = report(settled(), W, [REFUSES]);
  const partner = inputOf(log);
  const input = { ...partner, group: { ...partner.group, id: "web" }, partners: [partner] };
  assert.deepEqual(
    readinessOf(log.state, input).obstacles.filter(({ code }) => code === NOT_LISTENING),
    [{ code: NOT_LISTENING, message: "it moves together with shop: port 80", witnesses: W, site: B }],
  );
});

test("refused clients displace a warning from a witness's report, but nothing that stops a switch", () => {
  const warning = { ...REFUSES, code: "database_setup" };
  assert.deepEqual(worstFaults([warning, warning, warning, warning, REFUSES, NO_INTERFACE]), [
    NO_INTERFACE,
    REFUSES,
    warning,
    warning,
  ]);
});
