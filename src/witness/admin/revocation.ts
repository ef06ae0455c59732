/**
 * Refuses a revocation that would take a witness or a site down, unless it is forced.
 *
 * The witness that is asked decides, before it forwards the request: the core does not know which certificates are in
 * use, and the leader may run a release without this guard.
 */
import { NO_ACCESS, type Revocation, type Token } from "../../core/model/access.js";
import { type AdminRequest, type AdminResponse, refuse } from "../../core/model/admin.js";
import { agentsAt } from "../../core/model/agents/lease.js";
import { allTargets } from "../../core/model/config.js";
import { isTokenOfBeat } from "../../core/model/heartbeat.js";
import { balancerAgentsOf } from "../../core/model/route.js";
import type { State } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import type { Identity } from "../../io/tls/verify.js";
import { type AdminBackend, answerOf } from "./calls.js";

export interface RevocationFacts {
  readonly state: () => State;
  /** This witness's certificate, and those of the machines that are connected to it. */
  readonly certificates: () => readonly Identity[];
  /** Whether heartbeat tokens work after their expiry. */
  readonly acceptsExpired: boolean;
}

/** A refusal names at most this many groups. */
const NAMED_MAX = 5;

/** Wraps `next` with the guard, and marks the tokens that work after their expiry. `force` never reaches the core. */
export function guardRevocations(
  facts: RevocationFacts,
  next: AdminBackend["request"],
): AdminBackend["request"] {
  let previous: Promise<unknown> = Promise.resolve();
  return async (request, signal) => {
    if (request.kind !== "access_revoke") return withAccepted(await next(request, signal), facts);
    // Released clients cannot send `force`, and so could not get past a refusal.
    const { force = true, ...write } = request;
    if (force) return next(write, signal);
    // `next` never answers a caller that has left, which would block those after it.
    const ask = (asked: AdminRequest): Promise<AdminResponse> => answerOf({ request: next }, asked, signal);
    // One at a time, and on current state: otherwise each of the last two tokens could count on the other.
    const answer = previous.then(async () => {
      const current = await ask({ kind: "status", linearizable: true, filter: NO_GROUPS });
      if (current.kind === "refused") return current;
      const harm = write.name.includes("/") ? harmToMachine(write, facts) : harmToBeats(write.name, facts);
      return harm === null ? ask(write) : refuse("invalid", `${harm}; or give --force`);
    });
    previous = answer.catch(() => undefined);
    return answer;
  };
}

function withAccepted(response: AdminResponse, { acceptsExpired }: RevocationFacts): AdminResponse {
  if (response.kind !== "access") return response;
  const tokens = response.report.tokens.map((token) =>
    token.role === "heartbeat" ? { ...token, acceptedAfterExpiry: acceptsExpired } : token,
  );
  return { ...response, report: { ...response.report, tokens } };
}

function harmToMachine({ name, untilWallMs }: Revocation, facts: RevocationFacts): string | null {
  if (facts.certificates().some((one) => one.name === name && one.issuedWallMs > untilWallMs)) return null;
  const { members, config } = facts.state();
  const isNamed = (agent: string): boolean => name === `agent/${agent}`;
  const effects = (config?.groups ?? []).flatMap((group) => [
    ...group.sites
      .filter(({ site }) => agentsAt(group, site).some(isNamed))
      .map(({ site }) => `serve group ${group.id} at site ${site}`),
    ...(balancerAgentsOf([group]).some(isNamed) ? [`switch the balancer of group ${group.id}`] : []),
  ]);
  if (members.some(({ witness }) => name === `witness/${witness}`)) effects.push("vote");
  if (effects.length === 0) return null;
  return `${name} has not been seen with a newer certificate, and it could not ${listed(effects)} until it has one. Run \`pointsman tls renew ${name}\`, copy the files, wait 15 seconds, and revoke with --older-than`;
}

function harmToBeats(name: string, facts: RevocationFacts): string | null {
  const { config, access } = facts.state();
  const works = ({ role, expiresWallMs }: Token): boolean =>
    role === "heartbeat" && (facts.acceptsExpired || Date.now() <= expiresWallMs);
  const working = (access ?? NO_ACCESS).tokens.filter(works).map((token) => token.name);
  if (config === null || !working.includes(name)) return null;
  const isLast = (beat: string): boolean =>
    isTokenOfBeat(name, beat) && !working.some((other) => other !== name && isTokenOfBeat(other, beat));
  const checks = allTargets(config).flatMap(({ group, site, target: { id, probe } }) =>
    probe.kind === "heartbeat" && isLast(probe.name)
      ? `check ${id} of group ${group.id} at site ${site}`
      : [],
  );
  if (checks.length === 0) return null;
  return `${name} is the last token of its heartbeat: without it, ${listed(checks)} would fail. First give the job a new token, from \`pointsman access grant ${name}.2 --role heartbeat\``;
}

function listed(items: readonly string[]): string {
  const more = items.length > NAMED_MAX ? ` and ${items.length - NAMED_MAX} more` : "";
  return items.slice(0, NAMED_MAX).join(", ") + more;
}
