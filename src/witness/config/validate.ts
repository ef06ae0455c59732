/** Reasons to refuse a new configuration, beyond the core's own: trial findings, interruptions, needed restarts. */

import { type Difference, isSame, summarize } from "../../config/difference.js";
import { allTargets, type ClusterConfig, isRequiredOfPrimary, majority } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import type { State } from "../../core/model/state.js";
import { clientKey } from "../../core/model/status/clients.js";
import type { ConfigTrial, ServiceEffect, TrialItem } from "../../protocol/admin/wire-config.js";
import type { Started } from "./own-settings.js";
import type { TrialResults } from "./trials.js";

/** The subject of a finding by `startedRefusal`. */
export const RUNNING_SUBJECT = "settings that need a restart first";

/** The subject of a check's findings. */
export function checkSubject(key: string): string {
  return `check ${key}`;
}

/** The subject of the findings on a group's switch procedure. */
export function switchSubject(group: string): string {
  return `a switch of ${group}`;
}

/**
 * The findings by subject, blocking ones first. A check blocks by the rules that would apply to it later: it fails, no
 * majority sees it pass, and its site needs it. Anything else blocks if it fails at even one witness, since any of them
 * may become leader.
 */
export function itemsOf(state: State, config: ClusterConfig, results: TrialResults): readonly TrialItem[] {
  const bySubject = new Map<string, TrialItem["results"][number][]>();
  for (const [witness, findings] of results)
    for (const { subject, ...result } of findings ?? [])
      bySubject.set(subject, [...(bySubject.get(subject) ?? []), { witness, ...result }]);
  const checks = new Map(allTargets(config).map((check) => [checkSubject(check.key), check]));
  const clients = new Set(config.groups.map(({ id }) => checkSubject(clientKey(id))));
  // A witness that reports nothing about a check has seen it pass, unless it ran no trial at all.
  const tried = [...results.values()].filter((all) =>
    all?.every(({ outcome }) => outcome !== "forbidden"),
  ).length;
  const items = [...bySubject].map(([subject, found]) => {
    const failed = found.filter(({ outcome }) => outcome !== "passed").length;
    if (clients.has(subject) && failed > 0)
      return { subject, blocks: tried - failed < majority(config), results: found };
    const check = checks.get(subject);
    if (check === undefined || failed === 0) return { subject, blocks: failed > 0, results: found };
    const isPrimary = lookup(state.groups, check.group.id)?.ticket.site === check.site;
    if (check.target.atPrimary && !isPrimary && found.every(({ outcome }) => outcome !== "forbidden")) {
      const excused = found.map((one) => ({ ...one, outcome: "passed" as const }));
      return { subject: `${subject} (not expected to pass at a standby)`, blocks: false, results: excused };
    }
    const isNeeded = isRequiredOfPrimary(check.target) || (check.target.forPromotion === true && !isPrimary);
    return { subject, blocks: isNeeded && tried - failed < majority(config), results: found };
  });
  const rank = ({ blocks, results: found }: TrialItem): number =>
    blocks ? 0 : found.some(({ outcome }) => outcome !== "passed") ? 1 : 2;
  return items.sort((one, other) => rank(one) - rank(other));
}

/** Null: nothing blocks. */
export function refusalOfItems(items: readonly TrialItem[], despiteTrial: boolean): ConfigTrial["refusal"] {
  for (const { subject, results } of items) {
    const forbidden = results.find(({ outcome }) => outcome === "forbidden");
    const code = subject === RUNNING_SUBJECT ? "config_conflict" : "config_forbidden";
    if (forbidden !== undefined) return { code, message: `at ${forbidden.witness}, ${forbidden.text}` };
  }
  const [first, ...others] = items.filter(({ blocks }) => blocks);
  if (first === undefined || despiteTrial) return null;
  const failed = first.results.filter(({ outcome }) => outcome === "failed");
  const more = others.length === 0 ? "" : `, and ${others.length} more`;
  const message = `${first.subject} fails at ${failed.map(({ witness }) => witness).join(", ")} (${failed[0]?.text})${more}`;
  return { code: "trial_failed", message };
}

/** Null: no service is interrupted. A pause ends by itself and loses nothing, so it is only a warning. */
export function refusalOfEffects(effects: readonly ServiceEffect[]): ConfigTrial["refusal"] {
  const [first, ...others] = effects.filter(({ kind, interrupts }) => interrupts && kind !== "pauses");
  if (first === undefined) return null;
  const more = others.length === 0 ? "" : ` (and ${others.length} more)`;
  const message = `the change would disrupt a service${more}. ${summarize([first], 1).join()}. If you intend this, add --allow-interruption`;
  return { code: "config_conflict", message };
}

/** The interruptions in the form of differences, which the history keeps and the clients of every release show. */
export function interruptionWarnings(effects: readonly ServiceEffect[] = []): readonly Difference[] {
  return effects.flatMap(({ group, interrupts, text }) =>
    interrupts ? [{ group, text: `WARNING: ${text}` }] : [],
  );
}

/** The settings that differ, and that a witness reads only when it starts. */
export function restartSettings(before: ClusterConfig, after: ClusterConfig): readonly string[] {
  const timings = ["tickMs", "heartbeatMs", "electionMinMs", "electionMaxMs", "viewIntervalMs"] as const;
  return [
    ...timings
      .filter((key) => before.timings[key] !== after.timings[key])
      .map((key) => `timings.${key.slice(0, -2)}`),
    ...(isSame(before.tls, after.tls) ? [] : ["tls"]),
    ...after.witnesses.flatMap((witness) => {
      const old = before.witnesses.find(({ id }) => id === witness.id);
      const isKept = isSame({ ...old, site: null }, { ...witness, site: null });
      return isKept ? [] : [`the addresses of ${witness.id}`];
    }),
  ];
}

/** Why witnesses that have not been restarted yet could not run with `after`; null if they could. */
export function runningRefusal(before: ClusterConfig, after: ClusterConfig): string | null {
  if (before.tls === undefined && after.tls?.mode === "require")
    return "the cluster runs without TLS, which this configuration requires, as does one without `tls`. Restarted witnesses would lose the others: switch TLS on through `tls: { mode: prefer }` (docs/operate/tls.md), or write `tls: off`";
  if (before.tls?.mode === "require" && after.tls === undefined)
    return "restarted witnesses would lose the others, and the agents: switch TLS off through `tls: { mode: prefer }` (docs/operate/tls.md)";
  for (const { id, peers } of before.witnesses) {
    const next = after.witnesses.find((witness) => witness.id === id);
    if (next !== undefined && !next.peers.some((address) => peers.includes(address)))
      return `${id} would be unreachable at its new peer address until it restarts: add the new address beside the old one first, or use \`pointsman members replace\``;
  }
  return isTooShort(after, before)
    ? "the new viewTimeout is too short for witnesses that still send their views at the old interval: lower timings.viewInterval first, and restart them"
    : null;
}

/**
 * Why this witness, which still has its startup settings, could not run with `after`; null if it could. Settings that
 * `after` leaves unchanged from `inForce` are ignored.
 */
export function startedRefusal(
  { config, self }: Started,
  inForce: ClusterConfig,
  after: ClusterConfig,
): string | null {
  const peersIn = ({ witnesses }: ClusterConfig): readonly string[] =>
    witnesses.find(({ id }) => id === self.id)?.peers ?? [];
  const isReached = (by: ClusterConfig): boolean =>
    peersIn(by).some((address) => peersIn(config).includes(address));
  if (isReached(inForce) && !isReached(after))
    return `the witness still listens only at ${peersIn(config).join(", ")}: restart it before you remove that address`;
  const isShorter = after.timings.viewTimeoutMs < inForce.timings.viewTimeoutMs;
  return isShorter && isTooShort(after, config)
    ? `the witness still sends its view every ${config.timings.viewIntervalMs} ms: restart it before you lower timings.viewTimeout`
    : null;
}

/** Whether the `viewTimeout` of `after` is too short for a witness that was started with `started`. */
function isTooShort(after: ClusterConfig, { timings: started }: ClusterConfig): boolean {
  return after.timings.viewTimeoutMs < Math.min(started.viewTimeoutMs, 2 * started.viewIntervalMs);
}
