/** Formats evidence: each witness's opinion of each target, worded the same in status, audit records and notes. */
import { agentTarget } from "../model/agents/lease.js";
import type { SiteVerdict, TargetVerdict } from "../model/observation.js";
import { IDLE_TEXT } from "../model/primary-checks.js";

/** Formats a duration: `850 ms`, `12.3 s`, `4 min 10 s`, `3 h 12 min`. */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 60_000) return `${(Math.floor(ms / 100) / 10).toString()} s`;
  const minutes = Math.floor(ms / 60_000);
  if (minutes < 60) return `${minutes} min ${Math.floor((ms % 60_000) / 1000)} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}

/** A comma-separated list, or `nobody` if it is empty. */
export function names(list: readonly string[]): string {
  return list.length === 0 ? "nobody" : list.join(", ");
}

/** All evidence on a site: a line on each target, and one on each witness that sees it down. */
export function siteEvidence(verdict: SiteVerdict, nowMs: number): string[] {
  return verdict.targets.flatMap((target) => [
    targetLine(target, nowMs),
    ...target.reasons.map(({ witness, text }) => `${target.target}: ${witness} sees it down: ${text}`),
  ]);
}

/** One line: the verdict on a target, its age, and each witness's opinion. */
function targetLine(target: TargetVerdict, nowMs: number): string {
  if (target.isIdle) return `${target.target} (only at the primary): ${IDLE_TEXT}`;
  const since = target.sinceMs === null ? "" : ` for ${duration(nowMs - target.sinceMs)}`;
  const optional = target.required
    ? isNewText(target)
    : target.forPromotion === true
      ? " (for promotion)"
      : target.atPrimary
        ? " (only at the primary; does not count now)"
        : ` (not required${target.weight === undefined ? "" : `, weight ${target.weight}`})`;
  const verdict = target.verdict === "unknown" ? "not known to be up or down" : `${target.verdict}${since}`;
  const sides = [
    target.up.length === 0 ? "" : `up: ${names(target.up)}`,
    target.down.length === 0 ? "" : `down: ${names(target.down)}`,
    target.unknown.length === 0 ? "" : `unknown or silent: ${names(target.unknown)}`,
  ].filter((side) => side !== "");
  return `${target.target}${optional}: ${verdict}; ${sides.join("; ")}`;
}

/** The reason for a site's verdict, short enough to embed in a sentence. */
export function siteBecause(verdict: SiteVerdict): string {
  const telling = verdict.targets.filter(
    (target) => target.required && (target.verdict === verdict.verdict || isWaitedFor(verdict, target)),
  );
  return verdict.verdict === "up" || telling.length === 0 ? verdict.verdict : targetsBecause(telling);
}

/** "is down (web: refused)": what is wrong at the site, without who has seen it. */
export function siteFailure({ targets }: SiteVerdict): string {
  const failed = targets.filter(({ required, verdict }) => required && verdict === "down");
  const answered = failed.filter(({ answer }) => answer !== undefined);
  if (failed.length === 0) return "is down";
  // What answers for itself says more than the silence of the rest.
  if (answered.length === 0)
    return `is down (no answer from ${names(failed.map(({ target }) => nameOfTarget(target)))})`;
  return `is down (${answered.map(({ target, answer }) => `${nameOfTarget(target)}: ${answer}`).join("; ")})`;
}

function nameOfTarget(key: string): string {
  return key.slice(key.lastIndexOf("/") + 1);
}

/** An agent that reports itself down is not what has failed, so its name alone would mislead. */
function agentsWord({ target, answer }: TargetVerdict): string {
  return answer !== undefined && target.includes(`/${agentTarget("")}`) ? ` (${answer})` : "";
}

/** The same for individual targets, none of which is up. */
export function targetsBecause(targets: readonly TargetVerdict[]): string {
  const said = targets.map((target) => ({
    id: `${nameOfTarget(target.target)}${isNewText(target)}`,
    isDown: target.verdict === "down",
    by:
      target.verdict === "down"
        ? `seen down by ${names(target.down)}${agentsWord(target)}`
        : formatSplitOpinions(target),
  }));
  // Group the targets that have the same opinions: a silent witness is silent on all of them.
  const ways = [...new Set(said.map(({ by }) => by))];
  return ways
    .map((by) => {
      const like = said.filter((one) => one.by === by);
      const ids = like.map(({ id }) => id);
      return like[0]?.isDown === true
        ? `${ids.join(", ")} ${ids.length === 1 ? "is" : "are"} ${by}`
        : `${ids.join(", ")}: ${by}`;
    })
    .join("; ");
}

/** Whether the site's verdict is unknown because this new check has not passed. */
function isWaitedFor({ verdict }: SiteVerdict, { isNew, verdict: seen }: TargetVerdict): boolean {
  return verdict === "unknown" && isNew === true && seen !== "up";
}

function isNewText({ isNew }: TargetVerdict): string {
  return isNew === true ? " (new, and has not passed yet)" : "";
}

/** Each witness's opinion of a target without a majority verdict. */
function formatSplitOpinions({ up, down, unknown }: TargetVerdict): string {
  return [
    up.length === 0 ? "" : `up for ${names(up)}`,
    down.length === 0 ? "" : `down for ${names(down)}`,
    unknown.length === 0 ? "" : `unknown to ${names(unknown)}`,
  ]
    .filter((side) => side !== "")
    .join(", ");
}

/** A sentence to append, which quotes one failing check of each site; empty if all of them are merely silent. */
export function definiteAnswers(verdicts: readonly SiteVerdict[]): string {
  const answers = verdicts.flatMap(({ site, targets }) => {
    const answer = targets.find((one) => one.required && one.answer !== undefined)?.answer;
    return answer === undefined ? [] : [`at ${site}: ${answer}`];
  });
  return answers.length === 0 ? "" : `. The checks found ${answers.join("; ")}`;
}
