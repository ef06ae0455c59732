/**
 * The end of a year. A group that is not ready must become so by the remedies that the status names. A group that is
 * ready must survive a planned move, and then the death of its primary.
 */
import type { AdminResponse, GroupReport } from "../../src/core/model/admin.js";
import { isSafeToRetry } from "../../src/core/model/code.js";
import type { Readiness } from "../../src/core/model/status/readiness.js";
import { READY_IS_TRUE } from "../checks/readiness.js";
import { demand } from "../demand.js";
import type { Dice } from "../dice.js";
import { Violation } from "../violation.js";
import { GROUP, type Operator } from "./operator.js";
import { followRemedies, statusOf, wordsOf } from "./remedies.js";

const REMEDY_WORKS = "S4 RemedyWorks";
const READY_WITHIN_MS = 90_000;
const MOVED_WITHIN_MS = 20_000;
const LOOK_MS = 500;
const TRIES = 5;
/** A remedy gets this long to show its effect. Unit: ms. */
const REMEDY_MS = 2000;
/** The leader notices a loose end within this time, and every witness a switch. Unit: ms. */
const NOTICED_MS = 2000;

export function testReadiness(operator: Operator, dice: Dice): void {
  move(operator, untilReady(operator));
  killPrimary(operator, untilReady(operator), dice);
}

function untilReady(operator: Operator): Readiness {
  const { world } = operator.scene;
  const untilMs = world.agenda.nowMs + READY_WITHIN_MS;
  let [readySinceMs, actedAtMs] = [world.agenda.nowMs, 0];
  for (; ; world.run(LOOK_MS)) {
    const { nowMs } = world.agenda;
    const groups = statusOf(operator)?.groups;
    const troubled = groups?.filter(({ readiness }) => readiness?.state !== "ready");
    if (troubled?.length !== 0) readySinceMs = nowMs;
    const own = groups?.find(({ group }) => group.id === GROUP)?.readiness;
    if (own !== undefined && nowMs - readySinceMs >= NOTICED_MS) return own;
    if (nowMs > untilMs) throw new Violation(REMEDY_WORKS, `still not ready: ${describe(troubled)}`);
    if (nowMs - actedAtMs < REMEDY_MS) continue;
    actedAtMs = nowMs;
    for (const report of troubled ?? []) if (needsPerson(report)) followRemedies(operator, report);
  }
}

function needsPerson({ readiness, standing, group }: GroupReport): boolean {
  const isWaiting = group.notedCode !== null || group.proposal !== null;
  return readiness?.state === "not_ready" || standing.noteworthy || isWaiting;
}

function describe(troubled: readonly GroupReport[] | undefined): string {
  const lines = troubled?.map((one) => `${one.group.id}: ${[...new Set(wordsOf(one))].join(" | ")}`);
  return lines?.join("; ") ?? "there is no leader";
}

function move(operator: Operator, { to }: Readiness): void {
  let answer = operator.switchover(GROUP, to ?? "");
  // The leader may be handing over, and the command then tries again.
  for (let tries = 0; tries < TRIES && isWorthRepeating(answer); tries++) {
    operator.scene.world.run(LOOK_MS);
    answer = operator.switchover(GROUP, to ?? "");
  }
  if (answer?.kind !== "accepted")
    throw new Violation(
      READY_IS_TRUE,
      `${GROUP} was ready, but a move to ${to} gets ${JSON.stringify(answer)}`,
    );
  expectServed(operator, `a planned move to ${to}`, (site) => site === to);
}

function isWorthRepeating(answer: AdminResponse | null): boolean {
  return answer === null || (answer.kind === "refused" && isSafeToRetry(answer.code));
}

function killPrimary(operator: Operator, { needsApproval }: Readiness, dice: Dice): void {
  const { world, hosts } = operator.scene;
  const { state } = operator;
  const primary = state?.groups[GROUP]?.ticket.site;
  const isDark = dice.chance(0.6);
  if (!isDark) world.outside.set(`${GROUP}/${primary}/web`, "refused");
  for (const host of isDark ? hosts.all : []) if (host.site === primary) host.powerOff();
  for (const { id, site } of isDark ? world.options.config.witnesses : [])
    if (site === primary) world.crash(world.process(id));
  // Readiness has warned of both: an approval, and the silent primary of `failsafe: always`.
  const mayAct = needsApproval || (isDark && state?.config?.groups[0]?.failsafe === "always");
  let actedAtMs = 0;
  expectServed(operator, `the death of ${primary}`, (site) => {
    const report = mayAct && world.agenda.nowMs - actedAtMs > REMEDY_MS && statusOf(operator)?.groups[0];
    if (report) actedAtMs = world.agenda.nowMs;
    if (report) followRemedies(operator, report, /--primary-off|approve/);
    return site !== undefined && site !== primary;
  });
}

function expectServed(
  operator: Operator,
  after: string,
  isRight: (site: string | undefined) => boolean,
): void {
  const { world, hosts } = operator.scene;
  demand(world, READY_IS_TRUE, MOVED_WITHIN_MS, `${GROUP} was ready, and is served after ${after}`, () => {
    const [site, other] = hosts.open(GROUP);
    const takesWrites =
      !hosts.hasData || hosts.databases(GROUP).some((one) => one.site === site && one.mayAcknowledge);
    return (
      isRight(site) &&
      other === undefined &&
      takesWrites &&
      operator.state?.groups[GROUP]?.plan?.status === "done"
    );
  });
}
