/**
 * Each pattern reads what the real writer wrote, so rewording a writer fails here. Names are as long as they may be.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { type ClusterShape, documentOf, SMALL_CLUSTER } from "../../../sim/document.js";
import { ANYWHERE } from "../../../sim/world/network.js";
import { World } from "../../../sim/world.js";
import { withServices } from "../../../src/agent/host/found-addresses.js";
import { epoch, logIndex, siteId, witnessId } from "../../../src/core/base/ids.js";
import { AgentWatch } from "../../../src/core/health/agent-watch.js";
import { HostSilence } from "../../../src/core/health/host-silence.js";
import { SameHostTargets } from "../../../src/core/health/same-host-targets.js";
import { PathLoss } from "../../../src/core/health/silence.js";
import { TargetWatch } from "../../../src/core/health/target-watch.js";
import type { GroupReport } from "../../../src/core/model/admin.js";
import { type ClusterConfig, type GroupConfig, targetKey } from "../../../src/core/model/config.js";
import type { Diverged } from "../../../src/core/model/database/data.js";
import { describeWaiting } from "../../../src/core/model/database/text.js";
import type { Command } from "../../../src/core/model/log/command.js";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import type { AuditRecord } from "../../../src/core/model/state.js";
import { fitnessAt } from "../../../src/core/model/status/diagnose.js";
import * as legacy from "../../../src/core/model/status/legacy-text.js";
import { cutFaultText, noVerdictFault, worstFaults } from "../../../src/core/model/status/readiness.js";
import { strayFault } from "../../../src/core/witness/leases/agent-faults.js";
import { exchangeHttp } from "../../../src/io/http/exchange.js";
import { oneLine } from "../../../src/io/log/printable.js";
import { resolveSecret } from "../../../src/io/secrets/secret.js";
import { NAME_MAX, TEXT_MAX } from "../../../src/protocol/admin/requests.js";
import { guardRevocations } from "../../../src/witness/admin/revocation.js";
import { askedBy } from "../../../src/witness/admin/roles.js";
import { LocalFile, LocalRules } from "../../../src/witness/config/local.js";
import { cluster } from "../../cli/simulated-cluster.js";
import { scratchDirectory } from "../../support/directories.js";
import { SILENT_LOG } from "../../support/silent-log.js";
import {
  config,
  DONE,
  decideCommand,
  FAILED,
  group,
  LEADER,
  type Log,
  started,
  target,
  withPrimary,
} from "./fixture.js";

const long = (name: string): string => `${name}-`.padEnd(NAME_MAX, "x");
const [SHOP, A, B, WITNESS] = [long("shop"), siteId(long("a")), siteId(long("b")), witnessId(long("w-b"))];
const [WEB_A, WEB_B] = [targetKey(SHOP, A, long("web")), targetKey(SHOP, B, long("web"))];
const WITH_DATA = { dataLoss: "none", tickMs: 50, oneCheck: true } as const;
/** A person's or a hook's words that resemble ours. */
const LOOKALIKE = "db (old): promote done: [ok]: later, when ready; begun today. It is waiting: for Bob";

function withLongNames(document: ClusterConfig): ClusterConfig {
  return JSON.parse(JSON.stringify(document).replace(/(?<=")(shop|web|a|b|w-[abc])(?=")/g, long));
}

/** A settled cluster without agents. */
function simulated(shape: Partial<ClusterShape> = {}, mode: "automatic" | "observe" = "automatic") {
  const plain = withLongNames(documentOf({ ...SMALL_CLUSTER, oneCheck: true, tickMs: 50, ...shape }));
  const groups = plain.groups.map((one) => ({ ...one, mode }));
  const world = new World({ seed: 3, config: { ...plain, groups }, loss: 0, delayMs: [1, 5] });
  world.run(10_000);
  const process = world.process(WITNESS);
  const witness = process.witness ?? assert.fail();
  const report = (): GroupReport => {
    const response = witness.status();
    return (response.kind === "status" && response.status.groups[0]) || assert.fail("no status");
  };
  const fail = (check: string): GroupReport => {
    world.outside.set(check, "refused");
    world.run(4000);
    return report();
  };
  return { world, process, witness, report, fail };
}

/** The first audit record of the given kind that a command produces. */
function recordOf(log: Log, kind: AuditRecord["kind"], command: Command): AuditRecord {
  log.must(command);
  const { history, appliedIndex } = log.state;
  return (
    history.find((one) => one.index === appliedIndex && one.kind === kind) ?? assert.fail(`no ${kind} record`)
  );
}

test("a caller is recognised in the name that a witness has stored", () => {
  for (const hasTls of [false, true])
    for (const caller of ["admin/ann", "admin/ops"]) {
      const by = askedBy(caller, "ann", hasTls);
      assert.deepEqual([legacy.isAskedBy(by, "ann"), legacy.isAskedBy(by, "bob")], [true, false]);
    }
});

test("no pattern is left untested", () => {
  const elsewhere: Record<string, string> = {
    isMisdirected: "cli/misdirected.system.js",
    namesEpochRecord: "cli/misdirected.system.js",
    breakdownIn: "sim/data-breakdowns.system.js",
    // These writers need a real cluster, and a real nginx.
    asSeenByJoiner: "cli/join/witnesses.slow.js",
    countCaveat: "kinds/balancers/nginx-groups.slow.js",
  };
  for (const name of Object.keys(legacy)) {
    const file = elsewhere[name];
    const source = readFileSync(new URL(file === undefined ? "" : `../../${file}`, import.meta.url), "utf8");
    assert.ok(new RegExp(file === undefined ? `legacy\\.${name}\\b` : `${name}\\(`).test(source), name);
  }
});

// Faults and obstacles

test("a check without a verdict is not confused with one whose name begins alike", () => {
  const fault = worstFaults([noVerdictFault(WEB_A, A, "x".repeat(500))])[0] ?? assert.fail();
  for (const check of [WEB_A, WEB_A.slice(0, -1), WEB_B])
    assert.equal(legacy.isNoVerdictOn(check, fault), check === WEB_A);
});

test("a truncated warning about a certificate still names its check", () => {
  const { world, witness } = simulated();
  world.outside.probe = (check) => ({
    kind: "ok",
    rttMs: 1,
    text: "",
    ...(check === WEB_A && { expiring: LOOKALIKE.repeat(5) }),
  });
  world.run(5000);
  const fault = witness.state.witnesses[WITNESS]?.preflights?.[SHOP]?.faults[0] ?? assert.fail("no fault");
  assert.equal(legacy.certificateTarget(fault), WEB_A);
});

test("a timeout reads the same, however long the wait was", async (context) => {
  const server = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const error = await exchangeHttp(
    { product: "API", method: "GET", url, headers: {} },
    { timeoutMs: 50, signal: context.signal },
  ).then(
    () => assert.fail(),
    (error: Error) => error,
  );
  assert.match(legacy.withoutTimeouts(error.message), /^\D* in time\D*$/);
});

test("a failed rejoin is distinguished from other faults", async (context) => {
  const { world, hosts, command, report } = await cluster(context, WITH_DATA);
  const jobs = hosts.dataJobs("shop").find(({ database }) => database.site === "a") ?? assert.fail();
  jobs.faults.set("rejoin", "fails");
  await command("switchover shop --to b --wait");
  world.run(8000);
  const { obstacles, warnings } = report().readiness ?? assert.fail();
  const failures = [...obstacles, ...warnings].filter(({ message }) => legacy.isRejoinFailure(message));
  assert.deepEqual(
    failures.map(({ code }) => code),
    ["data_job_failed"],
  );
});

test("a database's answer is removed where an obstacle quotes it", async (context) => {
  const { world, hosts, report } = await cluster(context, WITH_DATA);
  hosts
    .databases("shop")
    .find(({ site }) => site === "b")
    ?.ailments.add("paused");
  world.run(10_000);
  const answer = fitnessAt(report(), "b")?.answer ?? assert.fail("no answer");
  const { message } = report().readiness?.obstacles[0] ?? assert.fail("no obstacle");
  assert.ok(message.includes(answer), message);
  assert.ok(!legacy.withoutQuoted(message, answer).includes(answer));
  assert.ok(!legacy.offersDiscard(message));
});

test("the offer to discard writes survives truncation", () => {
  for (const transactions of [null, Number.MAX_SAFE_INTEGER]) {
    const diverged = { transactions, keptIn: "/kept".repeat(100), isWaiting: true };
    assert.ok(legacy.offersDiscard(cutFaultText(describeWaiting(diverged as never, SHOP, A))));
  }
});

test("a stray agent is described without the command that is being run", () => {
  const agent = long("agent");
  const cause = { why: "WHY", remedy: "REMEDY" };
  const { message } = strayFault(
    { agent, address: "[::1]:7400" },
    agent,
    { ...withPrimary().group, id: SHOP },
    cause,
  );
  assert.match(legacy.withoutStrayRemedy(message), new RegExp(`${agent}.*WHY$`));
});

// The policy's sentences

test("an observed group has its facts in fields, and its sentence names no primary", () => {
  const { report, fail } = simulated({}, "observe");
  assert.equal(report().readiness.obstacles[1]?.site, A);
  assert.equal(report().standing.withheld, undefined);
  const { withheld, message } = fail(WEB_A).standing;
  assert.deepEqual(withheld, { to: B, needsFitData: false });
  assert.doesNotMatch(message, /primary/);
});

test("a withheld move of a database depends on its data", async (context) => {
  const { world, report } = await cluster(context, WITH_DATA, true);
  world.outside.set("shop/a/web", "refused");
  world.run(4000);
  const { withheld } = report().standing;
  assert.deepEqual(withheld, { to: "b", needsFitData: true });
});

test("what a plan waits for is in fields", async (context) => {
  const { world, report } = await cluster(context, {
    groups: 2,
    together: "chain",
    stopMs: 2000,
    tickMs: 50,
    oneCheck: true,
  });
  const request = {
    kind: "switchover",
    group: "shop",
    to: siteId("b"),
    by: "ann",
    reason: LOOKALIKE,
  } as const;
  world.request(world.process("w-b"), request, () => undefined);
  let [hasAwaited, wasBlocked] = [false, false];
  for (let ms = 0; ms < 10_000 && !(hasAwaited && wasBlocked); ms += 5) {
    world.run(5);
    const { awaited, blockedBy } = report().standing;
    hasAwaited ||= awaited !== undefined;
    wasBlocked ||= blockedBy !== undefined;
  }
  assert.deepEqual([hasAwaited, wasBlocked], [true, true]);
});

test("a failover's decision and reason are read and shortened", () => {
  const { witness, fail } = simulated();
  const plan = fail(WEB_A).group.plan ?? assert.fail();
  const [first = "", second = ""] = witness.state.history.flatMap(({ kind, message }) =>
    kind === "decision" ? message : [],
  );
  assert.deepEqual(
    [first, second].map((one) => legacy.namesEpoch(one, plan.epoch)),
    [false, true],
  );
  assert.match(legacy.reworded(first), /^first switch /);
  assert.equal(legacy.withoutEvidence(`moved: ${plan.reason}`), "moved");
  assert.doesNotMatch(legacy.asObserved(plan.reason), /primary/);
});

test("a blocked failover is explained without repeating that the primary is down", () => {
  const unfit = simulated({ oneCheck: false, promotionChecks: true });
  unfit.fail(targetKey(SHOP, B, "db"));
  const spent = simulated({ budget: 1 });
  spent.fail(WEB_A);
  spent.world.outside.set(WEB_A, "up");
  for (const [{ standing }, primary] of [
    [unfit.fail(WEB_A), A],
    [spent.fail(WEB_B), B],
  ] as const) {
    const rest = legacy.withoutPrimaryDown(legacy.withoutEvidence(standing.message));
    assert.ok(standing.message.includes(primary) && !rest.includes(primary), rest);
  }
});

test("a hold is removed from the policy's sentence, whatever its reason says", () => {
  const { world, process, report } = simulated();
  const before = report().standing.message;
  const reason = LOOKALIKE.padEnd(TEXT_MAX, " $& (");
  world.request(process, { kind: "hold", group: SHOP, by: "ann", reason }, () => undefined);
  world.run(1000);
  const { group, standing } = report();
  assert.match(standing.message, /Bob/);
  assert.doesNotMatch(legacy.withoutHoldReason(group, standing.message), /Bob/);
  assert.equal(legacy.withoutHold(group, standing.message), before);
});

test("drills and takeovers are distinguished from other moves", async (context) => {
  const { world, primary, command, report } = await cluster(context, { tickMs: 50, oneCheck: true });
  const kindOfMove = (): boolean[] => ["drill", "takeover"].map((one) => report().group.plan?.cause === one);
  assert.deepEqual(kindOfMove(), [false, false]);
  await command("drill shop --to b --wait-timeout 1ms");
  world.run(3000);
  assert.deepEqual(kindOfMove(), [true, false]);
  for (const id of ["w-a", "w-c"]) world.crash(world.process(id));
  primary.powerOff();
  world.network.impose("site a", ANYWHERE, { cut: true });
  world.run(15_000);
  await command("takeover --to b --primary-off");
  assert.deepEqual(kindOfMove(), [false, true]);
});

test("a switchover names who asked for it once, whatever the reason says", () => {
  for (const [reason, shown] of [
    ["", ""],
    [LOOKALIKE, `: ${LOOKALIKE}`],
  ] as const) {
    const { world, process, witness, report } = simulated();
    const by = "local at w-a (says: root)";
    world.request(process, { kind: "switchover", group: SHOP, to: B, by, reason }, () => undefined);
    world.run(1000);
    const { message } = witness.state.history.findLast(({ kind }) => kind === "decision") ?? assert.fail();
    assert.ok(legacy.reworded(message).endsWith(`, by ${by}${shown}`), legacy.reworded(message));
    assert.equal(JSON.parse(legacy.reworded(JSON.stringify(message))), legacy.reworded(message));
    assert.ok(legacy.namesRequester(report().group.plan ?? assert.fail()));
  }
});

test("a hold names a failed plan without its epoch", () => {
  const { world, fail } = simulated({ fence: true, onFailure: "wait" });
  world.outside.runHook = () => ({ ...FAILED, message: "see (epoch 9) failed", retriable: false });
  const reason = fail(WEB_A).group.holdReason ?? "";
  assert.deepEqual(reason.match(/epoch \d/g), ["epoch 2", "epoch 9"]);
  assert.deepEqual(legacy.withoutEpochs(reason).match(/epoch \d/g), ["epoch 9"]);
});

test("a configuration is refused without a word of the ticket", () => {
  const log = withPrimary();
  const refusalOf = (next: GroupConfig): string => {
    const { reason } = log.push({ kind: "configure", config: config([next], { version: 2 }), hash: "2" });
    return legacy.reworded(reason ?? "");
  };
  const sites = group().sites.filter(({ site }) => site !== "a");
  assert.match(refusalOf(group({ sites })), /^site a is the primary of shop: switch over/);
  log.must(decideCommand({ epoch: epoch(2), plan: "failover", from: siteId("a"), to: siteId("b") }));
  assert.match(
    refusalOf(group({ fence: { kind: "agent", drainMs: null, promoteMs: null } })),
    /^shop is changing its primary: `fence: agent` can begin.* when that is done$/,
  );
});

test("a failed plan's reason ends at the step's code, whatever the hook printed", () => {
  const { world, fail } = simulated({ fence: true, onFailure: "wait" });
  world.outside.runHook = () => ({ ...FAILED, message: LOOKALIKE, retriable: false });
  const reason = fail(WEB_A).group.plan?.endReason ?? "";
  assert.match(reason, /Bob/);
  assert.ok(legacy.withoutStepMessage(reason).endsWith(`[${FAILED.code}]`), reason);
});

// A witness's evidence on a target

const REFUSED: ProbeResult = { kind: "definite", rttMs: 1, text: "refused (port 80)" };
const SILENT: ProbeResult = { kind: "ambiguous", text: "timed out (port 80)" };

/** Returns a function that repeats a result at all the targets of a host, and gives the first one's evidence. */
function watched(targets = 1): (result: ProbeResult, times: number) => string {
  const path = { loss: new PathLoss(), neighbours: new SameHostTargets(), host: new HostSilence() };
  const watches = Array.from(
    { length: targets },
    (_, at) => new TargetWatch(`shop/a/t${at}`, target(`t${at}`), path),
  );
  let nowMs = 0;
  return (result, times) => {
    for (let count = 0; count < times; count++, nowMs += 1000)
      for (const watch of watches) watch.onResult(result, nowMs, nowMs + 500);
    return watches[0]?.observation().evidence.text ?? "";
  };
}

test("a failure that merely goes on is no news, and its cause is the probe's own words", () => {
  for (const result of [REFUSED, SILENT])
    for (const probe of [watched(1), watched(3)]) {
      const [early, late] = [probe(result, 60), probe(result, 200)];
      assert.notEqual(early, late);
      assert.equal(legacy.withoutCounters(early), legacy.withoutCounters(late));
      assert.deepEqual([early, late].map(legacy.causeOfFailure), [result.text, result.text]);
    }
});

test("silence is shown without its duration, and its odds are plain or absent", () => {
  const evidence = watched()(SILENT, 60);
  assert.ok(legacy.withoutOdds(evidence).endsWith(`(${SILENT.text})`), evidence);
  for (const jargon of [/\d s\b/, /\de\d/]) {
    assert.match(evidence, jargon);
    assert.doesNotMatch(legacy.reworded(evidence), jargon);
  }
});

test("silence after a refusal is news only once it has lasted", () => {
  const probe = watched();
  const [refused, brief, lasting] = [probe(REFUSED, 3), probe(SILENT, 9), probe(SILENT, 1)];
  assert.notEqual(brief, refused);
  assert.deepEqual([brief, lasting].map(legacy.withoutLatestResults), [refused, lasting]);
});

test("an agent's failure is shown without its duration", () => {
  const document = config([group({ fence: { kind: "agent", drainMs: null, promoteMs: null } })]);
  const watch = new AgentWatch();
  const evidenceAt = (monoMs: number): string => {
    watch.evaluate(document, monoMs);
    return watch.observations.find((one) => one.target.endsWith("agent a"))?.evidence.text ?? "";
  };
  const claim = { group: "shop", seen: epoch(1), renew: null, released: epoch(0) };
  const grant = { group: "shop", held: epoch(1), over: epoch(0), serve: true, coming: null, orders: [] };
  const terms = { leaseMs: 3000, renewEveryMs: 500, maxClockDrift: 0.01 };
  // The agent serves for ten seconds, holds its lease for ten more without serving, and then falls silent.
  for (let seq = 1; seq <= 40; seq++) {
    const [from, monoMs] = [{ agent: "a", incarnation: 1, seq }, seq * 500];
    watch.evaluate(document, monoMs);
    watch.onReport(
      { ...from, groups: [{ ...claim, serving: seq <= 20 ? epoch(1) : null, outcomes: [], trouble: null }] },
      monoMs,
    );
    const groups = [{ ...grant, renewed: seq, primary: siteId("a") }];
    watch.onReply({ ...from, index: logIndex(1), terms, groups }, () => false, monoMs);
  }
  assert.match(legacy.reworded(evidenceAt(20_000)), /^\D+ lets no traffic in \D+$/);
  assert.match(legacy.reworded(evidenceAt(60_000)), /^\D+ is silent$/);
});

// Audit records

test("a silent witness is called silent, and a step's record is shown without its plan", () => {
  const log = started(withLongNames(config()));
  const view = { kind: "observe", witness: WITNESS, abstaining: false, observations: [] } as const;
  assert.doesNotMatch(legacy.reworded(recordOf(log, "witness", view).message), /heard again/);
  const { message } = recordOf(log, "witness", { kind: "stale", witness: WITNESS });
  assert.match(legacy.reworded(message), /is silent/);
  log.must(decideCommand({ group: SHOP, to: A, steps: ["promote"] }));
  log.must({ kind: "grant", group: SHOP, epoch: epoch(1), site: A });
  const key = { group: SHOP, epoch: epoch(1), step: "promote", attempt: 1 } as const;
  log.must({ kind: "begin", key, leader: LEADER });
  const outcome = { ...DONE, message: LOOKALIKE };
  const record = recordOf(log, "step_finished", { kind: "finish", key, outcome, next: true });
  assert.match(legacy.withoutPlan(record.message), /^promote done.*\(old\).*Bob/);
});

// Notices

test("the description of a move is taken off its records, and off no other", () => {
  const { world, witness, fail } = simulated();
  fail(WEB_A);
  world.run(4000);
  const rests = witness.state.history.flatMap(({ kind, epoch, message }) => {
    const rest = legacy.afterMove(legacy.reworded(message));
    return rest === undefined || epoch !== 2 ? [] : [`${kind}${rest.slice(0, 17)}`];
  });
  assert.deepEqual(rests, ["decision, by policy: site", "plan_done; up to 31 s with"]);
});

test("whoever asked for a leave is found, and nobody in a hold", () => {
  const [log, by] = [withPrimary(), "local at w-a (says: root)"];
  const held = recordOf(log, "hold", {
    kind: "hold",
    group: "shop",
    by,
    reason: "is leaving Pointsman (me)",
  });
  const groups = [{ group: "shop", epoch: log.group.lastEpoch }];
  const left = recordOf(log, "hold", { kind: "leave", groups, off: [], by });
  assert.deepEqual([held.message, left.message].map(legacy.whoAskedToLeave), [undefined, by]);
});

test("an outage that ends with the removal of its check is told from one that is over", () => {
  const log = withPrimary();
  const seen = { kind: "clients", group: "shop", witnesses: [], text: "no longer has it", forMs: 0 } as const;
  const records = [false, true].map((isServed) => recordOf(log, "note", { ...seen, isServed }).message);
  assert.deepEqual(records.map(legacy.isNoLongerChecked), [false, true]);
});

test("a command is recognised in a text, and the product's name is none", () => {
  assert.ok(legacy.namesCommand(describeWaiting({ transactions: 1, keptIn: "/x" } as Diverged, "db", "a")));
  assert.ok(legacy.namesCommand("run `sudo pointsman takeover --to a`"));
  assert.ok(!legacy.namesCommand("Pointsman has stopped db, and pointsman.service is off"));
});

// Replies from witnesses

test("the refusal to revoke a member's only certificate asks for force", async () => {
  const { witness } = simulated();
  const facts = { state: () => witness.state, certificates: () => [], acceptsExpired: false };
  const ask = guardRevocations(facts, async () => witness.status());
  const request = {
    kind: "access_revoke",
    name: `witness/${WITNESS}`,
    untilWallMs: 1,
    by: "ann",
    force: false,
  } as const;
  const reply = await ask(request, new AbortController().signal);
  assert.ok(reply.kind === "refused" && legacy.asksForForce(reply.message));
});

test("a refused secret is recognised, and a truncated path is not taken for the local file", async (context) => {
  const directory = scratchDirectory(context);
  const [path, local] = [join(directory, "secret"), join(directory, "my local.yaml")];
  const secret = { kind: "file", path } as const;
  const rules = new LocalRules(
    new LocalFile(local, false),
    { allow: null },
    null,
    () => null,
    SILENT_LOG as never,
  );
  const [forbidden = ""] = rules.forbiddenIn({ secret });
  await rules.refresh();
  const [withErrors = ""] = rules.forbiddenIn({ secret });
  assert.notEqual(withErrors, forbidden);
  const unreadable = await resolveSecret(secret).then(
    () => assert.fail(),
    (error: Error) => error.message,
  );
  const results = [forbidden, withErrors, unreadable];
  for (const result of results)
    for (const place of [path, path.slice(0, -1), "/secret"])
      assert.equal(legacy.isAboutSecret(result, place), place === path, result);
  assert.deepEqual(results.map(legacy.namedLocalFile), [local, local, undefined]);
  for (let length = 1; length < withErrors.length; length++)
    assert.equal(legacy.namedLocalFile(oneLine(withErrors, length)) ?? local, local);
});

test("running services are told from addresses in what an agent has found", async () => {
  const services = new Map(["alone", "both"].map((name) => [name, { runWithoutLease: async () => true }]));
  const address = "has 10.50.0.10 on eth1";
  const { alone = "", both = "" } = await withServices({ both: address }, services as never);
  assert.equal(alone, legacy.SERVICES_FOUND);
  assert.deepEqual([alone, both, address].map(legacy.isSignOfServices), [true, false, false]);
  assert.deepEqual([alone, both, address].map(legacy.mentionsServices), [true, true, false]);
});
