/**
 * What a new configuration would do to the services: the difference between the forecasts with it and without it. What
 * would happen anyway is left out.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { isSame } from "../../config/difference.js";
import type { SiteId } from "../../core/base/ids.js";
import { evaluateGroup } from "../../core/health/health.js";
import type { AgentHeard, StatusFilter } from "../../core/model/admin.js";
import { agentTarget, holdersOf } from "../../core/model/agents/lease.js";
import { findGroup, type GroupConfig, targetKey } from "../../core/model/config.js";
import { lookup, runningPlan } from "../../core/model/group.js";
import type { SiteVerdict } from "../../core/model/observation.js";
import type { GroupState } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import { mayHold } from "../../core/witness/leases/agent-reply.js";
import type { ServiceEffect } from "../../protocol/admin/wire-config.js";
import { listed } from "../../text/words.js";
import {
  type Configured,
  type ExpectedMove,
  type Forecast,
  forecast,
  type Outlook,
  settled,
  withPartners,
} from "./forecast.js";
import { effectsOnNames } from "./name-effects.js";
import { type Serving, servingFinder } from "./serving.js";

/** The state before a new configuration, and right after it. */
export interface Transition {
  readonly before: Configured;
  readonly after: Configured;
}

export interface Knowledge extends Outlook {
  /** Needed only for the groups of `unwatchedAgentsFilter`. */
  readonly agents?: readonly AgentHeard[];
}

type Effect = Omit<ServiceEffect, "group">;

interface Group {
  readonly config: GroupConfig;
  readonly state: GroupState;
}

const WHEN: Readonly<Record<ExpectedMove["waitsFor"], string>> = {
  nothing: "at once",
  time: "after the configured waits",
  approval: "once that is approved",
  resume: "once the hold is ended",
};

/** An agent that has been silent for this long is taken to be stopped. Unit: ms. */
const AGENT_GONE_MS = 10_000;

/** The groups that are added, changed or removed, and those that move together with one of them. */
export function affectedGroups({ before, after }: Transition): readonly string[] {
  const configs = [after.config, before.config];
  // The state machine keeps the objects of unchanged groups.
  const changed = configs
    .flatMap(({ groups }) => groups)
    .filter(({ id }) => findGroup(before.config, id) !== findGroup(after.config, id));
  return [
    ...new Set(
      changed.flatMap(({ id }) => configs.flatMap((config) => withPartners(config, id))).map(({ id }) => id),
    ),
  ];
}

/** Selects the groups whose agents may hold a ticket although `fence` no longer names them: they have no verdict. */
export function unwatchedAgentsFilter({ config, groups }: Configured): StatusFilter {
  const unwatched = config.groups.filter(
    ({ id, fence }) => fence.kind !== "agent" && lookup(groups, id)?.ticket.lease !== undefined,
  );
  return unwatched.length === 0 ? NO_GROUPS : { groups: unwatched.map(({ id }) => id) };
}

/** Interruptions first. */
export async function effectsOf(transition: Transition, known: Knowledge): Promise<readonly ServiceEffect[]> {
  const { before, after } = transition;
  // Building `after` has taken this turn of the event loop long enough.
  await nextTurn();
  const ids = affectedGroups(transition);
  const effects = effectsOnNames(before, after, ids);
  const stopped = new Set(effects.map(({ group }) => group));
  const [without, withIt] = [forecaster(before, { nowMs: known.nowMs }), forecaster(after, known)];
  const servingSitesOf = servingFinder(before, after, known);
  for (const id of ids) {
    const [old, next] = [groupIn(before, id), groupIn(after, id)];
    const verdicts =
      old === null ? [] : evaluateGroup(before.config, old.config, before.witnesses, old.state);
    const found = old === null ? [] : lostLeases(old, next, verdicts, known.agents ?? []);
    if (next !== null) {
      const serving = old?.state.ticket.site == null ? servingSitesOf(next.config) : [];
      found.push(
        ...(old === null ? returned(next, serving) : lostFence(before, old, next)),
        ...stoppedCommits(old, next),
        ...expected(next, withIt(id), without(id), {
          serving,
          verdicts,
          hadFence: old !== null && old.config.fence.kind !== "none",
        }),
      );
    } else if (found.length === 0 && !stopped.has(id)) found.push(...unmanaged(old));
    effects.push(...found.map((effect) => ({ group: id, ...effect })));
    // A thousand groups in a row would hold up the heartbeats.
    await nextTurn();
  }
  return effects.sort((one, other) => Number(other.interrupts) - Number(one.interrupts));
}

function groupIn(whole: Configured, id: string): Group | null {
  const [config, state] = [findGroup(whole.config, id), lookup(whole.groups, id)];
  return config === undefined || state === undefined
    ? null
    : { config, state: settled(whole.config, config, state) };
}

/** Works out each set of groups once. */
function forecaster(state: Configured, outlook: Outlook): (id: string) => Forecast {
  const known = new Map<string, Forecast>();
  return (id) => {
    if (!known.has(id)) for (const [member, one] of forecast(state, id, outlook)) known.set(member, one);
    return known.get(id) ?? { moves: [], standing: null };
  };
}

/** Agents that serve now, and whose leases the leader would no longer renew. */
function lostLeases(
  old: Group,
  next: Group | null,
  verdicts: readonly SiteVerdict[],
  heard: readonly AgentHeard[],
): Effect[] {
  const { id, ticket, leave } = old.state;
  const { site } = ticket;
  if (site === null) return [];
  const isServing = (agent: string): boolean => {
    const key = targetKey(id, site, agentTarget(agent));
    const seen = verdicts.flatMap(({ targets }) => targets).find(({ target }) => target === key);
    if (seen !== undefined) return seen.verdict !== "down";
    const report = heard.find((one) => one.agent === agent && one.ageMs < AGENT_GONE_MS);
    return report?.groups.some(({ group, serving }) => group === id && serving !== null) === true;
  };
  const holders = holdersOf(old.config, ticket).filter(
    (agent) => mayHold(old.state, old.config, agent) && !leave?.done.includes(agent) && isServing(agent),
  );
  const lost = holders.filter((agent) => next === null || !mayHold(next.state, next.config, agent));
  if (lost.length === 0) return [];
  const where = lost.length < holders.length ? `on some hosts at ${site}` : `at ${site}`;
  const remedy = next === null ? `run \`pointsman leave ${id}\`` : "switch over to another site";
  const text = `stops serving ${where}: the lease of agent ${listed(lost)} is no longer renewed. To avoid that, first ${remedy}`;
  return [{ kind: "stops", from: site, to: null, interrupts: true, text }];
}

/** `data.strict` takes effect, whether it is new or the group stops observing, and no standby is synced. */
function stoppedCommits(old: Group | null, next: Group): Effect[] {
  const isStrict = ({ config }: Group): boolean =>
    config.data?.isStrict === true && config.mode !== "observe";
  if (!isStrict(next) || (old !== null && isStrict(old))) return [];
  const { ticket, source, observed, mode } = next.state;
  const { site } = ticket;
  if (site !== null && !source?.synced.length) {
    const text = `stops committing at ${site}: \`data.strict\` needs a synchronous standby, and there is none. To avoid that, wait until \`pointsman status\` shows one`;
    return [{ kind: "stops", from: site, to: null, interrupts: true, text }];
  }
  if (site !== null && site === source?.site) return [];
  // A first primary begins alone, like the one that a running switch promotes.
  const text =
    "stops committing at its new primary until a standby is synced, which may take a whole copy: `data.strict` needs one. To avoid that, add `strict` only once `pointsman status` shows a synchronous standby";
  const at = site ?? observed?.site ?? null;
  return [{ kind: "pauses", from: at, to: at, interrupts: site !== null || mode !== "hold", text }];
}

/** A running plan keeps its steps, but takes their hooks from the configuration in force. */
function lostFence(before: Configured, old: Group, next: Group): Effect[] {
  const plan = runningPlan(lookup(before.groups, old.state.id) ?? old.state);
  if (plan === null || old.config.fence.kind !== "exec" || next.config.fence.kind !== "none") return [];
  if (!plan.steps.slice(plan.cursor).some(({ step }) => step === "fence")) return [];
  const { kind, from, to } = plan;
  return [
    {
      kind: "moves",
      from,
      to,
      interrupts: true,
      text: `the running ${kind} to ${to} continues without fencing ${from}`,
    },
  ];
}

function stays(site: SiteId | null, text: string): Effect {
  return { kind: "stays", from: site, to: site, interrupts: false, text };
}

function unmanaged(removed: Group | null): Effect[] {
  const { status, site = null } = removed?.state.ticket ?? {};
  if (status !== "held") return [];
  return [stays(site, `is left as it is at ${site}, and no longer fails over`)];
}

/** A group that was removed comes back with its ticket, whatever has happened to the service since. */
function returned({ state: { ticket } }: Group, serving: readonly Serving[]): Effect[] {
  if (ticket.status !== "held" || ticket.site === null) return [];
  return [firstPrimary(`gets its former primary ${ticket.site} back`, ticket.site, serving, true)];
}

function firstPrimary(what: string, to: SiteId, serving: readonly Serving[], isUnattended: boolean): Effect {
  const other = serving.find(({ site }) => site !== to);
  if (other === undefined) return { kind: "first_primary", from: null, to, interrupts: false, text: what };
  const text = `${what}, without fencing ${other.site}, which serves now (${other.how})`;
  return { kind: "first_primary", from: other.site, to, interrupts: isUnattended, text };
}

/** The group under the configuration in force. */
interface Present {
  readonly serving: readonly Serving[];
  readonly verdicts: readonly SiteVerdict[];
  readonly hadFence: boolean;
}

function expected(next: Group, { moves, standing }: Forecast, anyway: Forecast, present: Present): Effect[] {
  const { site } = next.state.ticket;
  if (moves.length > 0)
    return moves
      .filter((move) => move.from === null || !anyway.moves.some((other) => covers(other, move)))
      .map((move) => effectOfMove(move, next.config, present));
  if (standing === null || next.config.mode === "observe") return [];
  if (site === null) {
    if (standing.code !== "initial_waits")
      return [stays(null, `gets no primary by itself: ${standing.message}`)];
    const where =
      next.config.data === undefined
        ? "its names point, which has not been looked up"
        : "its agents find the one writable database";
    const text = `gets its first primary where ${where}`;
    return [{ kind: "first_primary", from: null, to: null, interrupts: false, text }];
  }
  const isNews = anyway.moves.length > 0 || (standing.noteworthy && standing.code !== anyway.standing?.code);
  return isNews ? [stays(site, `stays at ${site}: ${standing.message}`)] : [];
}

/** Whether `move` is the same as `other`, no sooner and no less safe. */
function covers(other: ExpectedMove, move: ExpectedMove): boolean {
  const isNoSooner =
    other.waitsFor === move.waitsFor || (other.waitsFor === "nothing" && move.waitsFor === "time");
  return (
    isSame([other.from, other.to], [move.from, move.to]) && isNoSooner && (move.isFenced || !other.isFenced)
  );
}

function effectOfMove(
  move: ExpectedMove,
  group: GroupConfig,
  { serving, verdicts, hadFence }: Present,
): Effect {
  const { plan, from, to, reason, isFenced, waitsFor } = move;
  const isUnattended = waitsFor === "nothing" || waitsFor === "time";
  if (from === null) {
    const what = `gets its first primary at ${to}${isUnattended ? "" : ` ${WHEN[waitsFor]}`}`;
    return firstPrimary(`${what}${serving.length === 0 ? caveatOf(group) : ""}`, to, serving, isUnattended);
  }
  // Leaving a site that is down already restores the service.
  const isRepair =
    from === to ||
    (verdicts.some(({ site, verdict }) => site === from && verdict === "down") && (isFenced || !hadFence));
  const what = from === to ? `repeats its switch to ${to}` : `moves from ${from} to ${to}`;
  const unfenced = isFenced || from === to ? "" : `, without fencing ${from}`;
  return {
    kind: "moves",
    from,
    to,
    interrupts: isUnattended && !isRepair,
    text: `${what} ${WHEN[waitsFor]}${unfenced} (${plan}: ${reason})`,
  };
}

/** What cannot be known in advance about a first primary that no name points to. */
function caveatOf({ data, fence, sites }: GroupConfig): string {
  if (data !== undefined) return "";
  if (fence.kind === "agent") return " when its agents run, unless they find its address at another site";
  if (sites.some(({ targets }) => targets.some(({ passesAt }) => passesAt === "primary"))) return "";
  return "; no other site is fenced, so make sure that none serves";
}
