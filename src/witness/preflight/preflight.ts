/**
 * The preflight checks of one witness: the harmless part of each step of a switch (docs/reference/readiness.md).
 *
 * A check has parts that run side by side. A routine check relies on remembered results; a fresh one renews them.
 */

import { setMaxListeners } from "node:events";
import { isDeepStrictEqual } from "node:util";
import { epoch as epochOf } from "../../core/base/ids.js";
import {
  type ClusterConfig,
  findGroup,
  type GroupConfig,
  type GroupSite,
  type VerifyProbe,
} from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import { isZoneRoute, type RouteConfig } from "../../core/model/route.js";
import type { State, StepName, StepOutcome } from "../../core/model/state.js";
import { type Fault, stopsFailover } from "../../core/model/status/readiness.js";
import { withDeadline } from "../../io/deadline.js";
import { announceCodeOf } from "../../io/http/webhook.js";
import { resolveSecret, SecretError, type Secrets } from "../../io/secrets/secret.js";
import { labelOf, routeDriverOf } from "../../kinds/routes/drivers.js";
import { Pacer } from "../../kinds/routes/pacer.js";
import {
  EXCHANGE_MS,
  findingOf,
  mayStandbyBeClosed,
  ONE_ROUND,
  type PreflightContext,
  type RouteResult,
  type Subject,
  standbysOf,
} from "../../kinds/routes/preflight-context.js";
import { Postponed, RequestBudget } from "../../kinds/routes/request-budget.js";
import { ResultCache } from "../../kinds/routes/result-cache.js";
import { checkWebhook } from "../../kinds/routes/webhook/preflight.js";
import type { Throttle } from "../../kinds/routes/zone/provider-route.js";
import { atNewAddress, probeAddress } from "../steps/address-probe.js";
import { isVerifiable } from "../steps/verify-step.js";
import { checkFiles, checkRehearsals } from "./hooks.js";
import { checkVerifyServers } from "./verify-servers.js";

export interface PreflightOptions {
  /** Name of this witness. */
  readonly witness: string;
  /** Default: files and environment, as the configuration says. */
  readonly secrets?: Secrets;
  /** The waits that providers have demanded of the steps. */
  readonly throttles?: ReadonlyMap<string, Throttle>;
  readonly askBalancer?: PreflightContext["askBalancer"];
  /** Called with an error that no check should raise. */
  readonly onBug?: (error: unknown) => void;
  /** Default: the monotonic clock. Unit: ms. */
  readonly nowMs?: () => number;
  /** Checks only what the route step needs of servers: runs no program, and asks nobody whom `verify` asks. */
  readonly routesOnly?: boolean;
}

/** How fresh a check has to be, and how long its caller waits. */
export interface Urgency {
  /** Remembered results count only up to this age. Unit: ms. */
  readonly maxAgeMs: number;
  /** A part that takes longer gives what it found the last time. Unit: ms. */
  readonly waitMs: number;
  /** Also repeats the test write to zones. Not before a move: BIND would then notify secondaries of the move late. */
  readonly mayWrite?: boolean;
}

/** One part of a check, and what it has found. */
interface Part {
  readonly ended: Promise<void>;
  /** Null: not yet, or it has to wait for a later round. */
  findings: readonly Fault[] | null;
}

/** No check takes longer. Unit: ms. */
const CHECK_MS = 9500;
/** Maximum concurrent check requests per server. The steps have their own slots and never wait for these. */
const CONCURRENT_REQUESTS = 4;
const HOLD_MS = 250;
/** Maximum number of groups of a new configuration checked at once. */
const CONCURRENT_GROUPS = 16;

export class Preflights {
  readonly #tools: Pick<
    PreflightContext,
    "witness" | "secrets" | "cache" | "pacer" | "budget" | "askBalancer"
  >;
  readonly #options: PreflightOptions;
  /** What each part found last, by group and position. */
  readonly #last = new WeakMap<GroupConfig, Map<number, readonly Fault[]>>();
  readonly #running = new Set<AbortController>();
  /** The fresh checks that run: people who ask at the same time share one. */
  readonly #fresh = new Map<string, readonly Part[]>();

  constructor(options: PreflightOptions) {
    const { witness, throttles = new Map(), nowMs = () => performance.now() } = options;
    this.#options = options;
    this.#tools = {
      witness,
      askBalancer: options.askBalancer,
      secrets:
        options.secrets ??
        (async (ref, form) => (await resolveSecret(ref, process.env, form, "start")).bytes),
      cache: new ResultCache(nowMs),
      pacer: new Pacer(CONCURRENT_REQUESTS, HOLD_MS),
      budget: new RequestBudget(throttles, nowMs),
    };
  }

  /**
   * Null: a provider's rate limit has not yet allowed the group's first check, and nothing else stops a failover. Never
   * rejects.
   */
  async routine(subject: Subject): Promise<readonly Fault[] | null> {
    const { findings, isComplete } = await this.withinBudget(subject);
    return isComplete || findings.some((one) => stopsFailover(subject.group, one)) ? findings : null;
  }

  /** What a routine check finds, and whether each of its parts has ever run to its end. Never rejects. */
  async withinBudget(
    subject: Subject,
  ): Promise<{ readonly findings: readonly Fault[]; readonly isComplete: boolean }> {
    const parts = this.#start(subject, Number.POSITIVE_INFINITY);
    await allEnded(parts);
    const last = this.#lastOf(subject);
    return {
      findings: parts.flatMap((part, at) => part.findings ?? last.get(at) ?? []),
      isComplete: parts.every((_, at) => last.has(at)),
    };
  }

  /** Includes the proof of the right to write and the rehearsals. Never rejects. */
  async fresh(subject: Subject, { maxAgeMs, waitMs, mayWrite = false }: Urgency): Promise<readonly Fault[]> {
    const key = `${subject.group.id} ${subject.epoch} ${subject.config.version} ${maxAgeMs} ${mayWrite}`;
    let parts = this.#fresh.get(key);
    if (parts === undefined) {
      parts = this.#start(subject, maxAgeMs, mayWrite);
      this.#fresh.set(key, parts);
      void allEnded(parts).then(() => this.#fresh.delete(key));
    }
    await withDeadline(allEnded(parts), waitMs, null);
    return parts.flatMap((part, at) => part.findings ?? this.#lastOf(subject).get(at) ?? []);
  }

  /** Ends the checks that run. */
  close(): void {
    for (const controller of this.#running) controller.abort("closed");
  }

  #lastOf({ group }: Subject): Map<number, readonly Fault[]> {
    const last = this.#last.get(group) ?? new Map<number, readonly Fault[]>();
    this.#last.set(group, last);
    return last;
  }

  #start(subject: Subject, maxAgeMs: number, mayWrite = false): readonly Part[] {
    const controller = new AbortController();
    setMaxListeners(0, controller.signal);
    this.#running.add(controller);
    const check: PreflightContext = {
      ...subject,
      ...this.#tools,
      maxAgeMs,
      mayWrite,
      signal: controller.signal,
    };
    const last = this.#lastOf(subject);
    const parts = partsOf(check, this.#options.routesOnly === true).map(({ name, step, work }, at): Part => {
      const fault = (stops: Fault["stops"], code: string, what: string): Fault[] => [
        { step, site: null, stops, code, message: `the check of ${name} ${what}` },
      ];
      const run = async (): Promise<readonly Fault[] | null> => {
        try {
          const found = await withDeadline(work, CHECK_MS, "late" as const);
          return found === "late" ? fault("this_witness", "preflight_timeout", "timed out") : found;
        } catch (error) {
          if (error instanceof Postponed) return null;
          this.#options.onBug?.(error);
          // A bug in a check says nothing about the switch.
          return fault("nobody", "internal", "ended with an internal error: please report it");
        }
      };
      const part: Part = {
        findings: null,
        ended: run().then((found) => {
          if (found === null) return;
          const before = last.get(at);
          part.findings = found.map((one) => withStableText(one, before ?? []));
          if (found.some(isBusy)) {
            // The provider did not let the part end, so what it found earlier still stands.
            if (before === undefined) return;
            const codes = found.map(({ code }) => code);
            part.findings = [...before.filter(({ code }) => !codes.includes(code)), ...part.findings];
          }
          last.set(at, part.findings);
        }),
      };
      return part;
    });
    void allEnded(parts).then(() => this.#running.delete(controller));
    return parts;
  }
}

/**
 * Checks groups of a configuration that is not in force, as this witness would after the change. It uses no remembered
 * result and leaves none. It runs the groups' rehearsals, unless `routesOnly` is set. Never rejects.
 *
 * `state`: the cluster's, which says what was written last; null: unknown, and records are not checked.
 * Each group takes at most 10 s, and 16 are checked at a time. Cloudflare and Route 53 get at most 30 requests, so of
 * many groups there only the first are checked.
 */
export async function checkUnappliedConfig(
  config: ClusterConfig,
  groups: readonly GroupConfig[],
  state: Pick<State, "config" | "groups"> | null,
  options: PreflightOptions,
): Promise<ReadonlyMap<string, readonly Fault[]>> {
  const preflights = new Preflights(options);
  const pacer = new Pacer(CONCURRENT_GROUPS, CHECK_MS);
  const found = groups.map((group) =>
    pacer.run("", async (): Promise<[string, readonly Fault[]]> => {
      const { findings } = await preflights.withinBudget(subjectOf(config, group, state));
      const isAboutRecords = ({ code }: Fault): boolean =>
        code === "foreign_change" || code === "stale_epoch";
      return [group.id, findings.filter((fault) => state !== null || !isAboutRecords(fault))];
    }),
  );
  return new Map(await Promise.all(found));
}

/** A group of `config` in that state; `config` may be a newer configuration than the state's. */
export function subjectOf(
  config: ClusterConfig,
  group: GroupConfig,
  state: Pick<State, "config" | "groups"> | null,
): Subject {
  const current = state === null ? undefined : lookup(state.groups, group.id);
  if (current === undefined || state === null || state.config === null)
    return { config, group, primary: null, routed: null, epoch: epochOf(0) };
  const { ticket, routed, outdated, lastEpoch } = current;
  const written = findGroup(state.config, group.id)?.sites.find(({ site }) => site === routed?.site);
  return {
    config,
    group,
    primary: ticket.status === "held" ? ticket.site : null,
    routed:
      routed === null || written === undefined || config === state.config
        ? routed
        : { records: written.records, ...routed },
    formerRecords: outdated?.former ?? [],
    epoch: lastEpoch,
  };
}

interface Work {
  readonly name: string;
  readonly step: StepName;
  readonly work: Promise<readonly Fault[]>;
}

function partsOf(check: PreflightContext, routesOnly: boolean): Work[] {
  const { route: routes } = check.group;
  const results = routes.map((route) => ({ route, result: checkRoute(route, check) }));
  const routeParts = results.map(({ route, result }): Work => {
    return { name: labelOf(route), step: "route", work: result.then(({ findings }) => findings) };
  });
  if (routesOnly) return routeParts;
  const verifiable = routes.filter(isZoneRoute).filter(isVerifiable);
  const zoneParts = [...new Set(verifiable.map(({ zone }) => zone))].map((zone): Work => {
    const own = verifiable.filter((route) => route.zone === zone);
    const verify = async (): Promise<readonly Fault[]> => {
      const { states = null, findings = [] } =
        (await results.find(({ route }) => route === own[0])?.result) ?? {};
      if (states === null && findings.some(isBusy)) throw new Postponed();
      // Where the zone cannot be read, that is the fault to report.
      return states === null ? [] : checkVerifyServers(zone, own, states, check);
    };
    return { name: `the name servers of zone ${zone}`, step: "verify", work: verify() };
  });
  return [
    { name: "hooks and secrets", step: "route", work: checkFiles(check) },
    ...routeParts,
    ...zoneParts,
    { name: "the rehearsals", step: "route", work: checkRehearsals(check) },
    { name: "`verify.probe`", step: "verify", work: checkVerifyProbe(check) },
    { name: "the announcements", step: "announce", work: checkAnnouncements(check) },
  ];
}

async function checkRoute(route: RouteConfig, check: PreflightContext): Promise<RouteResult> {
  try {
    return (await routeDriverOf(route).preflight?.(route, check)) ?? { states: [], findings: [] };
  } catch (error) {
    // `checkFiles` reports a secret that cannot be read.
    return { states: null, findings: error instanceof SecretError ? [] : [findingOf(error, labelOf(route))] };
  }
}

function isBusy({ code, stops }: Fault): boolean {
  return code === "api_busy" && stops === "nobody";
}

/** Messages in which only figures such as the time of day change. */
const CODES_WITH_NUMBERS: readonly string[] = ["dns_badtime", "api_busy", "rehearsal_failed"];

/** Each new text is a write to the log, and witnesses that report the same text share a line in `status`. */
function withStableText(finding: Fault, before: readonly Fault[]): Fault {
  const { message } = finding;
  const withoutDigits = (text: string): string => text.replaceAll(/\d+/g, "");
  const same = CODES_WITH_NUMBERS.includes(finding.code)
    ? before.find((one) => one.site === finding.site && withoutDigits(one.message) === withoutDigits(message))
    : undefined;
  return { ...finding, message: same?.message ?? message };
}

function allEnded(parts: readonly Part[]): Promise<unknown> {
  return Promise.all(parts.map(({ ended }) => ended));
}

/** The preflight check of `announce` webhooks: a connection without a request, as for a `webhook` route. */
async function checkAnnouncements(check: PreflightContext): Promise<Fault[]> {
  const { announce, steps } = check.group;
  const stops = steps?.announce?.onFailure === "wait" ? "this_witness" : "nobody";
  const found = await Promise.all(announce.map((to) => ("url" in to ? checkWebhook(to, check) : [])));
  return found.flat().map(({ code, message }) => ({
    step: "announce",
    site: null,
    stops,
    code: announceCodeOf(code),
    message: `a switch could not be announced: ${message}`,
  }));
}

/**
 * The preflight check of `verify.probe`, at each standby that should pass it before a switch. If there is none, the
 * primary at least shows whether the probe itself is right.
 */
async function checkVerifyProbe(check: PreflightContext): Promise<Fault[]> {
  const { group } = check;
  const { probe } = group.verify;
  const primary = group.sites.find(({ site }) => site === check.primary);
  if (probe === undefined || primary === undefined) return [];
  // Other methods may change something.
  if ("method" in probe && !["GET", "HEAD"].includes(probe.method)) return [];
  const isOpen = !mayStandbyBeClosed(check) && group.route.every(isZoneRoute);
  const standbys = standbysOf(check).filter(
    (at) => isOpen && !isDeepStrictEqual(atNewAddress(probe, at), atNewAddress(probe, primary)),
  );
  const found = (standbys.length > 0 ? standbys : [primary]).map(async (at): Promise<Fault[]> => {
    const { kind, code, message } = await send(probe, at, check);
    if (kind === "done") return [];
    const fault = { step: "verify", code, message: `\`verify.probe\` fails: ${message}` } as const;
    // A primary that is failing must never be a reason against leaving it.
    return [
      at === primary
        ? { ...fault, site: null, stops: "nobody" }
        : { ...fault, site: at.site, stops: "this_witness" },
    ];
  });
  return (await Promise.all(found)).flat();
}

function send(
  probe: VerifyProbe,
  at: GroupSite,
  { cache, maxAgeMs, signal }: PreflightContext,
): Promise<StepOutcome> {
  return cache.recall<StepOutcome>(
    {
      key: ["probe", at.site, atNewAddress(probe, at)],
      lifetime: ONE_ROUND,
      maxAgeMs,
      isFailure: ({ kind }) => kind !== "done",
    },
    () => probeAddress(probe, at, { timeoutMs: EXCHANGE_MS, signal, attempts: 2 }),
  );
}
