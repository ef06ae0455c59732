/**
 * `pointsman demo --script`: the unattended demo. Each part announces what it does, does it to real processes, and
 * waits for the expected result; the first failed expectation ends the demo with an error.
 *
 * The phases of a switch come from the audit records' wall times, all stamped by leaders on this one machine:
 * - detect: from the fault to the last observation before the decision;
 * - agree: until the decision was committed;
 * - route: until the route step finished;
 * - verify: until every listed server agreed.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { connectAdmin } from "../../client/connection.js";
import { siteId } from "../../core/base/ids.js";
import type { StatusReport } from "../../core/model/admin.js";
import type { AuditRecord } from "../../core/model/state.js";
import { queryDns } from "../../io/dns-client/query.js";
import { ADDRESS, GROUP, type Lab, NAME, PROBE_INTERVAL_MS } from "./lab.js";
import { type Observer, REPLY_MS } from "./observer.js";

/** How long each part of a switch took. Unit: ms. */
export interface Phases {
  readonly act: string;
  readonly detect: number | null;
  readonly agree: number;
  readonly route: number;
  readonly verify: number;
  readonly total: number;
}

/** Maximum wait for anything that the demo expects; long enough for a busy machine. */
const TIMEOUT_MS = 120_000;
const POLL_MS = 500;

export type Say = (line: string) => void;

/** Runs all parts; throws an `Error` that says which expectation failed. */
export async function runScript(lab: Lab, observer: Observer, say: Say): Promise<Phases[]> {
  const phases: Phases[] = [];

  say("1 of 5: the witnesses elect a leader and make the preferred site, a, primary.");
  await observer.expect("site a becomes primary", TIMEOUT_MS, 0, isDone);
  await expectName(lab, "a");
  await expectBothUp(lab);
  // The failover's time without service counts from a probe that passed after the first switch.
  await sleep(2 * PROBE_INTERVAL_MS, undefined, { ref: false });
  say(`  All three witnesses answer ${NAME} with the address of site a, ${ADDRESS["a"]}.`);

  say("2 of 5: the api service of site a is killed; the group must fail over to site b.");
  let mark = observer.records.length;
  const killedAtMs = Date.now();
  await lab.kill("a/api");
  await observer.expect("the failover to site b is done", TIMEOUT_MS, mark, isDone);
  await expectName(lab, "b");
  phases.push(measure("failover", observer.records.slice(mark), killedAtMs));
  say(`  ${NAME} now has the address of site b, ${ADDRESS["b"]}: ${formatPhases(phases.at(-1))}.`);

  say("3 of 5: the service comes back; the group stays at site b, because failback is manual.");
  await lab.startService("a/api");
  await until("site a is seen up again", async () => siteVerdict(await status(lab), "a") === "up");
  await expectName(lab, "b");
  await expectPrimary(lab, "b");

  say("4 of 5: an operator moves the group back to site a; the leader is killed in the middle of it.");
  mark = observer.records.length;
  const askedAtMs = Date.now();
  const leader = await lab.withDrainHeld(() => killLeaderInSwitchover(lab, observer, mark));
  say(`  ${leader} was the leader, and is killed; the others go on.`);
  const done = await observer.expect("the next leader finishes the switchover", TIMEOUT_MS, mark, isDone);
  await expectName(lab, "a", leader);
  const epochs = new Set(
    observer.records.slice(mark).flatMap((record) => (record.kind === "decision" ? [record.epoch] : [])),
  );
  if (epochs.size !== 1) throw new Error(`the switchover used ${epochs.size} epochs, expected 1`);
  phases.push(measure("switchover, leader killed in it", observer.records.slice(mark), askedAtMs, true));
  say(`  ${done.leader} leads now and finished the same switch: ${formatPhases(phases.at(-1))}.`);

  say("5 of 5: the killed witness comes back and catches up.");
  await lab.startWitness(leader);
  await until(`${leader} has caught up`, async () => {
    const report = await status(lab, leader);
    return report.raft.leader !== null && report.groups[0]?.group.ticket.site === "a";
  });
  await expectName(lab, "a");
  return phases;
}

/** Begins a switchover to site a and kills the leader in the drain step; returns that witness. */
async function killLeaderInSwitchover(lab: Lab, observer: Observer, mark: number): Promise<string> {
  // If the reply that accepted it was lost, every further request is refused.
  const isDecided = (): boolean => observer.records.slice(mark).some(({ kind }) => kind === "decision");
  await until("site a is stable enough for a switchover", async () => isDecided() || switchover(lab, "a"));
  await observer.expect("the drain step begins", TIMEOUT_MS, mark, (record) =>
    isStep(record, "drain", "step_begun"),
  );
  const leader = await until("a leader is known", async () => (await status(lab)).raft.leader ?? false);
  await lab.kill(leader);
  return leader;
}

function isDone(record: AuditRecord): boolean {
  return record.kind === "plan_done" && record.group === GROUP;
}

function isStep(record: AuditRecord, step: string, kind: "step_begun" | "step_finished"): boolean {
  return record.kind === kind && record.step === step;
}

/** The phases of one switch, from its records. `asked`: an operator requested it, so there is nothing to detect. */
function measure(act: string, records: readonly AuditRecord[], startMs: number, asked = false): Phases {
  const at = (what: string, matches: (record: AuditRecord) => boolean): number => {
    const found = records.findLast(matches);
    if (found === undefined) throw new Error(`${act}: no record of ${what}`);
    return found.wallMs;
  };
  const decidedMs = at("the decision", (record) => record.kind === "decision");
  const seenMs = asked
    ? null
    : (records.findLast((record) => record.kind === "observation" && record.wallMs <= decidedMs)?.wallMs ??
      decidedMs);
  const routedMs = at("the route step", (record) => isStep(record, "route", "step_finished"));
  const doneMs = at("the end", isDone);
  const rounded = (ms: number): number => Math.max(0, Math.round(ms));
  return {
    act,
    detect: seenMs === null ? null : rounded(seenMs - startMs),
    agree: rounded(decidedMs - (seenMs ?? startMs)),
    route: rounded(routedMs - decidedMs),
    verify: rounded(doneMs - routedMs),
    total: rounded(doneMs - startMs),
  };
}

function formatPhases(phases: Phases | undefined): string {
  if (phases === undefined) return "";
  const { detect, agree, route, verify, total } = phases;
  return `${detect === null ? "" : `detect ${detect} ms, `}agree ${agree} ms, route ${route} ms, verify ${verify} ms, total ${total} ms`;
}

/** Polls until `look` returns something other than false; throws after `TIMEOUT_MS`. */
async function until<T>(what: string, look: () => Promise<T | false>): Promise<T> {
  const deadlineMs = Date.now() + TIMEOUT_MS;
  for (;;) {
    const seen = await look().catch(() => false as const);
    if (seen !== false) return seen;
    if (Date.now() > deadlineMs) throw new Error(`not true within ${TIMEOUT_MS / 1000} s: ${what}`);
    // The demo's processes keep this one alive; once they are stopped, this timer must not.
    await new Promise((resolve) => setTimeout(resolve, POLL_MS).unref());
  }
}

async function expectName(lab: Lab, site: string, except?: string): Promise<void> {
  for (const { id, dns } of lab.witnesses) {
    if (id === except) continue;
    await until(`${id} answers ${NAME} with ${ADDRESS[site]}`, async () => {
      const answer = await queryDns(dns, NAME, "A", { timeoutMs: REPLY_MS });
      const values = answer.answers.filter(({ type }) => type === "A").map(({ value }) => value);
      return values.length === 1 && values[0] === ADDRESS[site];
    });
  }
}

async function expectPrimary(lab: Lab, site: string): Promise<void> {
  const { groups } = await until("a witness answers", () => status(lab));
  const primary = groups[0]?.group.ticket.site;
  if (primary !== site) throw new Error(`site ${primary} is primary, expected ${site}`);
}

/** Waits until both sites are up, so that the next part starts from a healthy state. */
async function expectBothUp(lab: Lab): Promise<void> {
  await until("both sites are seen up", async () => {
    const report = await status(lab);
    return siteVerdict(report, "a") === "up" && siteVerdict(report, "b") === "up";
  });
}

function siteVerdict(report: StatusReport, site: string): string | undefined {
  return report.groups[0]?.sites.find((verdict) => verdict.site === site)?.verdict;
}

/** The status from witness `id`, or from the first in the list that answers. */
async function status(lab: Lab, id?: string): Promise<StatusReport> {
  let last: unknown = new Error("no witness runs");
  for (const witness of lab.witnesses) {
    if (id === undefined ? !lab.isRunning(witness.id) : witness.id !== id) continue;
    try {
      const connection = await connectAdmin(witness.admin, REPLY_MS);
      try {
        const answer = await connection.request({ kind: "status", linearizable: false }, REPLY_MS);
        if (answer.kind === "status") return answer.status;
        last = new Error(JSON.stringify(answer));
      } finally {
        connection.close();
      }
    } catch (thrown) {
      last = thrown;
    }
  }
  throw last;
}

/** Asks for a switchover; true when it was accepted. */
async function switchover(lab: Lab, site: string): Promise<boolean> {
  const address = lab.witnesses.find(({ id }) => lab.isRunning(id))?.admin ?? "";
  const connection = await connectAdmin(address, REPLY_MS);
  try {
    const answer = await connection.request(
      { kind: "switchover", group: GROUP, to: siteId(site), by: "demo", reason: "part of the demo" },
      REPLY_MS,
    );
    return answer.kind === "accepted";
  } finally {
    connection.close();
  }
}
