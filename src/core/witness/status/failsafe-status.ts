/**
 * Whether a group's failsafe is available or in use, and what that means for its readiness.
 *
 * It joins the replicated failsafe members with agents' direct reports to this witness, so it also works without a
 * leader. It is `unavailable` only for a cause that has lasted a lease or needs an operator: a reload or a switch
 * raises no warning.
 */
import { shortened } from "../../base/shortened.js";
import {
  compareVersions,
  type FailsafeMember,
  failsafeOf,
  hasUnknownFailsafe,
} from "../../model/agents/failsafe.js";
import type {
  AgentFailsafe,
  FailsafeStatus,
  LiveStatus,
  PromiseStatus,
} from "../../model/agents/failsafe-status.js";
import { agentsAt, agentTarget, holdersOf, leaseTerms } from "../../model/agents/lease.js";
import { targetKey } from "../../model/config.js";
import { lookup, runningPlan } from "../../model/group.js";
import type { State } from "../../model/state.js";
import type { Obstacle } from "../../model/status/readiness.js";
import type { PolicyInput } from "../../policy/policy.js";

/** After a switch, the leader has this many leases to commit failsafe members before their absence is a fault. */
const SETTLING_LEASES = 5;
const NAMED_MAX = 5;
/** From worst to best. */
const PATHS = ["none", "relayed", "direct"] as const;

/** One group, as one witness knows it. */
interface Known extends Pick<PolicyInput, "config" | "group" | "state" | "verdicts" | "nowMs"> {
  readonly cluster: State;
  readonly heard: readonly AgentFailsafe[];
}

function knownOf(cluster: State, input: PolicyInput, liveStatus: LiveStatus | undefined): Known {
  const heard = lookup(liveStatus?.agents ?? {}, input.group.id) ?? [];
  return { ...input, cluster, heard };
}

/** Undefined if agents do not fence the group. */
export function failsafeStatusOf(
  cluster: State,
  input: PolicyInput,
  liveStatus?: LiveStatus,
): FailsafeStatus | undefined {
  if (input.group.fence.kind !== "agent") return undefined;
  const known = knownOf(cluster, input, liveStatus);
  const { group, state, heard, config, nowMs } = known;
  const { ticket } = state;
  const { panel } = failsafeOf(state);
  const holders = heard.filter(({ agent }) => holdersOf(group, ticket).includes(agent));
  const promises = (panel ?? []).map(({ agent }) => promiseOf(agent, holders));
  const status = (name: FailsafeStatus["state"], message: string): FailsafeStatus => ({
    state: name,
    promises,
    message,
  });

  if (hasUnknownFailsafe(state)) {
    const awaited = whoIsAwaited(known);
    return awaited === null
      ? status("pending", "the agents are confirming that they serve for no earlier cluster")
      : status("waiting", awaited);
  }
  const inUse = holders.flatMap(({ claim }) => (typeof claim === "object" && claim.isInUse ? [claim] : []));
  if (ticket.status === "held" && inUse[0] !== undefined) {
    // The holder knows best: this witness may be behind.
    const { answers } = inUse[0];
    const givers = answers.length > 0 ? answers : promises;
    const how = givers.length === 0 ? "on its own" : `with the consent of ${agents(givers)}`;
    return status("in_use", `${ticket.site} keeps serving ${group.id} ${how}`);
  }
  if (group.failsafe === "off") return status("off", "without a leader, the primary stops serving");
  const obstacle = whyNotSetUp(known);
  if (obstacle !== null) return status("unavailable", obstacle);
  if (ticket.status !== "held" || (panel === undefined && runningPlan(state) !== null))
    return status("pending", "it is set up once a primary serves");
  const silent = promises.filter(({ path }) => path === "none");
  if (silent.length > 0)
    return status(
      "unavailable",
      `site ${ticket.site} gets no answer from ${agents(silent)}: see \`pointsman agents\``,
    );
  if (ticket.unconfirmed === true)
    return status("pending", `site ${ticket.site} gets no lease until it is confirmed as the primary`);
  if (holders.length > 0 && !holders.some(({ isServing }) => isServing))
    return status("pending", `site ${ticket.site} is not serving, and could not start without a leader`);
  if (panel !== undefined) return status("available", describeMembers(panel, promises));
  const sinceMs = Math.max(ticket.grantedAtMs, state.plan?.endedAtMs ?? 0);
  return nowMs - sinceMs < SETTLING_LEASES * leaseTerms(config.timings).leaseMs
    ? status("pending", "the leader is setting it up")
    : status(
        "unavailable",
        "the leader has not set it up: it must hear the agents of the primary and of a standby",
      );
}

function promiseOf(agent: string, holders: readonly AgentFailsafe[]): PromiseStatus {
  const answers = holders.flatMap(({ claim }) => (typeof claim === "object" ? claim.answers : []));
  const path = PATHS.find((one) => answers.some((answer) => answer.agent === agent && answer.path === one));
  return { agent, path: path ?? "unknown" };
}

function describeMembers(panel: readonly FailsafeMember[], promises: readonly PromiseStatus[]): string {
  if (panel.length === 0) return "the primary keeps serving on its own (`failsafe: always`)";
  const parts = promises.map(({ agent, path }) => {
    if (path === "unknown") return `${agent} should answer (this witness cannot tell)`;
    return `${agent} answers (${path === "direct" ? "direct" : "through witnesses only"})`;
  });
  const relayed = panel.filter((_, at) => promises[at]?.path === "relayed");
  const deaf = relayed.filter(({ address }) => address === undefined);
  const addresses = relayed.flatMap(({ address }) => address ?? []);
  const remedies = [
    ...(deaf.length === 0 ? [] : [`set \`listen\` for ${agents(deaf)}`]),
    ...(addresses.length === 0 ? [] : [`let the primary's agents reach ${shortened(addresses, NAMED_MAX)}`]),
  ];
  const advice = remedies.length === 0 ? "" : `; to outlive all witnesses, ${remedies.join(" and ")}`;
  return `${shortened(parts, NAMED_MAX)}${advice}`;
}

/** Why the leader commits no failsafe members (failsafe-members.ts), with the remedy; null: no cause is known. */
function whyNotSetUp(known: Known): string | null {
  const { group, state, heard } = known;
  const { site: primary } = state.ticket;
  const standbys = group.sites.flatMap(({ site }) => (site === primary ? [] : agentsAt(group, site)));
  const needsPromises = group.failsafe !== "always";
  if (!needsPromises || primary === null) return null;
  if (standbys.length === 0) return "there is no other site: add one, or write `failsafe: always`";
  const lacking = heard.filter(({ agent, claim }) => claim === "missing" && standbys.includes(agent));
  if (lacking.length > 0) return `add ${group.id} to the file of ${agents(lacking)}`;
  const isGone = (agent: string): boolean =>
    isSilent(known, agent) && !heard.some((one) => one.agent === agent);
  return standbys.every(isGone)
    ? `nothing is heard from ${agents(standbys.map((agent) => ({ agent })))}: see \`pointsman agents\``
    : null;
}

/** The agents that unknown memberships await (former-members.ts), with the remedy; null: time alone ends them. */
function whoIsAwaited(known: Known): string | null {
  const { group, state, heard } = known;
  const { floor, former } = failsafeOf(state);
  const off = former.find(({ members }) => members === null)?.off ?? [];
  const isLeftOver = (agent: string): boolean =>
    heard.some(
      (one) =>
        one.agent === agent && typeof one.claim === "object" && compareVersions(one.claim.floor, floor) > 0,
    );
  const isMissing = (agent: string): boolean => !heard.some((one) => one.agent === agent);
  const bySite = group.sites
    .map(({ site }) => agentsAt(group, site).filter((agent) => isMissing(agent) || isLeftOver(agent)))
    .filter(({ length }) => length > 0);
  const awaited = bySite.flat().flatMap((agent) => (off.includes(agent) ? [] : [{ agent }]));
  if (awaited.length === 0 || (group.failsafe !== "always" && bySite.length <= 1)) return null;
  const missing = awaited.filter(({ agent }) => isMissing(agent));
  const leftOver = awaited.filter(({ agent }) => !isMissing(agent));
  const command = `pointsman switchover ${group.id} --to ${state.ticket.site ?? "SITE"} --primary-off`;
  const remedies = [
    ...(leftOver.length === 0 ? [] : [`stop and start ${agents(leftOver)} (a reload is not enough)`]),
    ...(missing.length === 0
      ? []
      : [`start ${agents(missing)}, or power off the silent hosts and run \`${command}\``]),
  ];
  return `no site may serve while agents may still be serving for an earlier cluster: ${remedies.join("; ")}`;
}

/** The input with the agents' silence as the log has it, for a witness that does not lead. */
export function withLoggedSilence(cluster: State, input: PolicyInput): PolicyInput {
  const partners = input.partners?.map((one) => withLoggedSilence(cluster, one));
  return {
    ...input,
    ...(partners && { partners }),
    isSilent: (agent) => isSilent({ ...input, cluster }, agent),
  };
}

/** By the replicated state. An agent that reports itself down is not silent, and nobody watches a removed one. */
function isSilent(
  { cluster, group, verdicts }: Pick<Known, "cluster" | "group" | "verdicts">,
  agent: string,
): boolean {
  if (!group.sites.some(({ site }) => agentsAt(group, site).includes(agent)))
    return group.fence.kind === "agent";
  return verdicts.some(({ site, targets }) => {
    const key = targetKey(group.id, site, agentTarget(agent));
    const isDefinite = (witness: string): boolean =>
      lookup(cluster.witnesses, witness)?.observations[key]?.evidence.kind === "definite";
    return targets.some(
      ({ target, verdict, down }) => target === key && verdict === "down" && !down.some(isDefinite),
    );
  });
}

/** What the failsafe adds to the readiness of a group with a settled primary. */
export function failsafeReadiness(
  cluster: State,
  input: PolicyInput,
  liveStatus?: LiveStatus,
): Record<"obstacles" | "warnings" | "cautions", readonly Obstacle[]> {
  const status = failsafeStatusOf(cluster, input, liveStatus);
  if (status === undefined) return { obstacles: [], warnings: [], cautions: [] };
  const known = knownOf(cluster, input, liveStatus);
  const { group, state, heard } = known;
  const { site } = state.ticket;
  const { panel = [], former } = failsafeOf(state);
  const line = (code: string, message: string): Obstacle[] => [{ code, message, witnesses: [] }];
  const unheard = [panel.map(({ agent }) => agent), ...former.map(({ members }) => members ?? [])].find(
    (members) => members.length > 0 && members.every((agent) => isSilent(known, agent)),
  );
  const inWitness = group.failsafe === "off" ? [] : heard.filter(({ isInWitness }) => isInWitness);
  const how =
    group.powerOff === undefined
      ? "you power off its hosts and run `pointsman switchover --primary-off`"
      : "the powerOff hook has powered off its hosts";
  return {
    obstacles:
      unheard === undefined || group.powerOff !== undefined
        ? []
        : line(
            "promise_unheard",
            `if site ${site} fell silent, a failover would wait for \`--primary-off\`: it might still serve with the consent of ${shortened(unheard, NAMED_MAX)}, and nothing is heard from there`,
          ),
    warnings:
      status.state === "unavailable"
        ? line(
            "failsafe_unavailable",
            `the failsafe is unavailable, so the primary would stop without a leader: ${status.message}`,
          )
        : [],
    cautions: [
      ...(group.failsafe === "always"
        ? line("failsafe_always", `if all of site ${site} falls silent, the failover waits until ${how}`)
        : []),
      ...(group.failsafe === "always" && group.data?.lossBytes === null
        ? line(
            "failsafe_always",
            "with `loss: none`, commits wait if the standby and the witnesses' majority are lost together: put the third witness at a third place, or allow some `loss`",
          )
        : []),
      ...(inWitness.length === 0
        ? []
        : line(
            "agent_in_witness",
            `an agent inside a witness stops with it, and the failsafe cannot cover that: run ${agents(inWitness)} separately, with \`pointsman agent\``,
          )),
    ],
  };
}

function names(list: readonly { readonly agent: string }[]): string {
  return shortened(
    list.map(({ agent }) => agent),
    NAMED_MAX,
  );
}

function agents(list: readonly { readonly agent: string }[]): string {
  return `${list.length === 1 ? "agent" : "agents"} ${names(list)}`;
}
