/** What the parts of a preflight check work with, and what they report. */

import type { Epoch, SiteId } from "../../core/base/ids.js";
import type { ClusterConfig, GroupConfig, GroupSite } from "../../core/model/config.js";
import type { FormerRecords } from "../../core/model/records.js";
import type { Routed } from "../../core/model/state.js";
import type { Fault } from "../../core/model/status/readiness.js";
import { DnsFormatError } from "../../io/dns/error.js";
import { DriverError } from "../../io/driver-error.js";
import { ProviderError } from "../../io/http/error.js";
import type { Secrets } from "../../io/secrets/secret.js";
import type { AskBalancer } from "../balancers/contract.js";
import type { Pacer } from "./pacer.js";
import type { RequestBudget } from "./request-budget.js";
import type { Lifetime, ResultCache } from "./result-cache.js";
import { routeSpecOf } from "./specs.js";
import type { NameState } from "./zone/switch.js";

/** A group, and the state for which it is checked. */
export interface Subject {
  readonly config: ClusterConfig;
  readonly group: GroupConfig;
  /** The site that a switch would leave. */
  readonly primary: SiteId | null;
  /** The expected records of the group's names. */
  readonly routed: Routed | null;
  /** Other records that they may have, from earlier configurations. */
  readonly formerRecords?: readonly FormerRecords[];
  /** The group's last epoch; the next switch gets the one after it. */
  readonly epoch: Epoch;
}

/** One running preflight check. */
export interface PreflightContext extends Subject {
  readonly witness: string;
  readonly secrets: Secrets;
  readonly cache: ResultCache;
  readonly pacer: Pacer;
  readonly budget: RequestBudget;
  /** Absent: agents do not connect to this process, and their balancers are not checked. */
  readonly askBalancer?: AskBalancer | undefined;
  /** Remembered results count only up to this age; infinite in a routine check. Unit: ms. */
  readonly maxAgeMs: number;
  /** `maxAgeMs` also applies to the test that changes a zone's serial number. */
  readonly mayWrite: boolean;
  /** The witness is stopping. */
  readonly signal: AbortSignal;
}

/** Timeout for one exchange with a server: as long as a step waits before skipping a silent one. Unit: ms. */
export const EXCHANGE_MS = 3000;

/** A result that the groups share, or that is renewed in each round of about 30 s. */
export const ONE_ROUND: Lifetime = { okMs: 20_000, failedMs: 4000 };
/** Records can change while the serial number stays, for example by an edit of the server's database. */
export const UNTIL_SERIAL_CHANGES: Lifetime = { okMs: 600_000, failedMs: 0 };
/** The server may log each proof of the right to write, so it is repeated only in every second round. */
export const PROOF: Lifetime = { okMs: 50_000, failedMs: 30_000 };

/** The sites that the group could move to. */
export function standbysOf({ group, primary }: Subject): readonly GroupSite[] {
  return group.sites.filter(({ site }) => site !== primary);
}

/** Whether a fence may have closed the standby's service, or it may open only through a hook or another group. */
export function mayStandbyBeClosed({ config, group }: Subject): boolean {
  const { id, fence, drain, promote, route, after = [], with: partners = [] } = group;
  const hasOwnRoute = route.some((one) => routeSpecOf(one).isCustom);
  const needsOthers =
    after.length + partners.length > 0 || config.groups.some((other) => other.with?.includes(id));
  return fence.kind !== "none" || drain !== null || promote !== null || hasOwnRoute || needsOthers;
}

/** A failure of a server, a link or a key, as the route step would report it. Throws any other error again. */
export function findingOf(error: unknown, where = ""): Fault {
  if (!(error instanceof DriverError)) throw error;
  const message = where === "" ? error.message : `${where}: ${error.message}`;
  if (error instanceof DnsFormatError)
    return { step: "route", site: null, stops: "any_witness", code: "dns_invalid_request", message };
  // The step waits for a provider that is busy, and has priority over checks there.
  const isThrottled = error instanceof ProviderError && error.code === "api_busy" && !error.isInternal;
  const stops = isThrottled ? "nobody" : "this_witness";
  return { step: "route", site: null, stops, code: error.code, message };
}

/** What the check of one route found. */
export interface RouteResult {
  readonly findings: readonly Fault[];
  /** Null: the names could not be read. */
  readonly states: readonly NameState[] | null;
}
