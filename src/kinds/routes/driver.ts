/** How a kind of route moves traffic. Its methods reject only with `SecretError`, unless they say otherwise. */
import type { DnsRecordSet, GroupConfig, GroupSite } from "../../core/model/config.js";
import type { StepOutcome } from "../../core/model/state.js";
import type { TsigKey } from "../../io/dns/tsig.js";
import type { Budget } from "../../io/http/error.js";
import type { Secrets } from "../../io/secrets/secret.js";
import type { AskBalancer } from "../balancers/contract.js";
import type { StepContext } from "../step-context.js";
import type { CompletedRoutes } from "./completed-routes.js";
import type { PreflightContext, RouteResult } from "./preflight-context.js";
import type { DnsRouteRequest } from "./rfc2136/update.js";
import type { EpochMark } from "./zone/epoch.js";
import type { Throttle } from "./zone/provider-route.js";
import type { NameState, Switch } from "./zone/switch.js";
import type { ExpectedSet } from "./zone/verify.js";

export interface RouteDriver<R> {
  /** The route's display name. */
  label(route: R): string;
  /** Points the route at `target`. It may be repeated, and must refuse an older epoch where the server lets it. */
  move(route: R, target: GroupSite, context: StepContext, tools: RouteTools): Promise<StepOutcome>;
  /** The harmless form of `move`. May reject with any error that `findingOf` knows. */
  preflight?(route: R, context: PreflightContext): Promise<RouteResult>;
  /** Stops new sessions to the old site, and waits for the open ones. Called if the route has `drain`. */
  drain?(route: R, context: StepContext, tools: RouteTools): Promise<StepOutcome>;
  /** Waits until the move is in force. Zones are verified by asking their name servers instead. */
  verify?(route: R, context: StepContext, tools: RouteTools): Promise<StepOutcome>;
  /** Repeats the last switch where it was lost, and gives a log line for each repair. For kinds that `canForget`. */
  repair?(route: R, context: StepContext, tools: RouteTools): Promise<string[]>;
  /** Loads modules that only this kind needs. */
  load?(): Promise<unknown>;
  /** For a route that changes a zone at a server. */
  readonly zone?: ZoneDriver<R>;
}

/** What the steps that all zones share need to know about one kind. */
export interface ZoneDriver<R> {
  /** Reads the names of `order`. Rejects with the error of the server or the secret. */
  read(route: R, order: Switch, secrets: Secrets, budget: Budget): Promise<readonly NameState[]>;
  /** The name servers that it updates. Absent: the provider's servers are found through resolvers. */
  primaries?(route: R): readonly string[];
  /** The key that signs queries for the zone. */
  key?(route: R, secrets: Secrets): Promise<TsigKey | null>;
  /** False if the provider answers with its own addresses. Absent: true. */
  isVisible?(route: R): boolean;
  /** Whether only resolvers in the provider's network answer for the zone. Never rejects for external failures. */
  isPrivate?(route: R, secrets: Secrets, signal: AbortSignal): Promise<boolean>;
  /** What name servers may answer for these records. Absent: exactly the records. */
  expect?(records: readonly DnsRecordSet[], mark: EpochMark): readonly ExpectedSet[];
  /** Why secondaries will not follow a change, with the remedy; null if no obstacle is known. */
  findSecondariesFault?(
    route: R,
    group: GroupConfig,
    secrets: Secrets,
    budget: Budget,
  ): Promise<string | null>;
}

/** The update of one zone: `routeDns` of rfc2136/update.ts. */
export type RouteDns = (request: DnsRouteRequest, signal: AbortSignal) => Promise<StepOutcome>;

/** What the routes work with. */
export interface RouteTools {
  readonly routeDns: RouteDns;
  readonly secrets: Secrets;
  readonly completed: CompletedRoutes;
  /** By kind of route and URL. */
  readonly throttles: Map<string, Throttle>;
  /** Absent: no agent can be reached. */
  readonly askBalancer?: AskBalancer | undefined;
  /** Called with an error that no route should raise. */
  readonly onBug: (error: unknown) => void;
}
