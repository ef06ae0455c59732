/**
 * /metrics, /healthz and /readyz over HTTP, for monitoring systems; and /beat/NAME for heartbeats.
 *
 * healthz only says that the process is alive and responding: restarting it for any other reason prolongs an outage.
 * readyz says whether this witness can do its job now, and if not, gives one reason per line. Both are plain text that
 * is readable with curl. They need no login; /metrics needs the viewer role if the cluster has TLS.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { Histogram } from "../../core/base/histogram.js";
import type { CallerRole } from "../../core/model/access.js";
import {
  type AdminRequest,
  type AdminResponse,
  type ExerciseRequest,
  type Refusal,
  refuse,
  type StatusFilter,
  type StatusReport,
} from "../../core/model/admin.js";
import type { ProbeResult } from "../../core/model/observation.js";
import type { StepKey, StepOutcome } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import type { PublishedEvent } from "../../core/witness/contract.js";
import { withDeadline } from "../../io/deadline.js";
import { METRICS_CONNECTIONS_MAX } from "../../io/limits/tcp-ports.js";
import { closeIfBodyIsLong, httpListener, remoteOf } from "../../io/listener/http.js";
import type { ListenerLog } from "../../io/listener/refusals.js";
import { metricsText, Tally } from "../../io/metrics-text.js";
import { reads } from "../../io/slices.js";
import { type Caller, Logins } from "../../io/tls/logins.js";
import type { TakeBeat } from "../../protocol/admin/beat.js";
import { beatQuery, isRefusal, readQuery } from "../../protocol/admin/requests.js";
import type { PeerFigures } from "../../protocol/transport/statistics.js";
import { messageOf } from "../../runtime/failure.js";
import { whyNotReady } from "../../text/witness-health.js";
import type { DnsServerStats } from "../name-server/server.js";
import { throttled } from "./throttle.js";
import { type DiskFigures, type Figures, witnessFamilies } from "./witness.js";

/** Stable codes; docs/reference/errors.md explains each. */
export const METRICS_CODES = {
  metrics_listen: "the witness cannot listen on its metrics address",
} as const satisfies Record<string, string>;

/** Counts the events that leave no trace in a witness's status. */
export class Tallies {
  readonly probes = new Tally();
  readonly outcomes = new Tally();
  readonly requests = new Tally();
  readonly warnings = new Tally();
  readonly roles = new Tally();
  /** How long each slice of dashboard work blocked the event loop. Unit: seconds. */
  readonly dashboardSlices = new Histogram([0.001, 0.002, 0.003, 0.004, 0.005, 0.01, 0.025, 0.05, 0.1, 1]);
  /** The same, excluding time in which the thread was not scheduled. */
  readonly dashboardSliceCpu = new Histogram(this.dashboardSlices.bounds);

  onProbed(target: string, { kind }: ProbeResult): void {
    this.probes.add({ target, result: kind });
  }

  onOutcome({ group, step }: StepKey, { kind }: StepOutcome): void {
    this.outcomes.add({ group, step, outcome: kind });
  }

  onAnswer({ kind }: AdminRequest | ExerciseRequest, response: AdminResponse): void {
    this.requests.add({ request: kind, code: response.kind === "refused" ? response.code : "ok" });
  }

  onEvent(event: PublishedEvent): void {
    if (event.kind === "role") this.roles.add({ role: event.role });
    if (event.kind === "warning") this.warnings.add({ code: event.code });
  }
}

export interface MetricsOptions {
  readonly host: string;
  readonly port: number;
  readonly version: string;
  /** The status, or why there is none. */
  readonly status: (filter?: StatusFilter) => Promise<AdminResponse>;
  readonly peers: () => readonly PeerFigures[];
  readonly disk: () => DiskFigures;
  /** Statistics of the embedded name server; null if there is none. */
  readonly dns: () => DnsServerStats | null;
  readonly lateness: Histogram;
  readonly tallies: Tallies;
  /** Logs refused connections; if absent, they are not logged. */
  readonly log?: ListenerLog;
  /** Absent: there is no TLS. */
  readonly logins?: Logins;
  /** True: /metrics needs no login, although there is TLS. */
  readonly isOpen?: boolean;
  /** Absent: heartbeats are not accepted. */
  readonly beat?: TakeBeat;
}

/** A running metrics server. */
export interface MetricsServer {
  readonly port: number;
  close(): Promise<void>;
}

/** A witness that cannot produce its status within this time reports that it is not ready. */
const STATUS_TIMEOUT_MS = 2000;
/** The status of all groups may take as long as Prometheus waits by default. */
const GROUPS_TIMEOUT_MS = 10_000;

const PLAIN_TEXT = "text/plain; charset=utf-8";
const BEAT_PATH = "/beat/";
/** The HTTP status of refusals that are not about a missing login. */
const REFUSED_WITH: Partial<Record<Refusal["code"], number>> = {
  not_allowed: 403,
  invalid: 404,
  not_ready: 503,
};

/** Starts to listen; throws an error with a code of `METRICS_CODES`. */
export async function startMetricsServer(options: MetricsOptions): Promise<MetricsServer> {
  const { isOpen = false, beat, log = { info: () => {}, warn: () => {} } } = options;
  const logins = options.logins ?? new Logins(null, log);
  const callerOf = (request: IncomingMessage, needed: CallerRole): Caller | Refusal => {
    const { remoteAddress: address = "" } = request.socket;
    const { authorization = "" } = request.headers;
    return logins.check(
      { port: "metrics", address, proof: listener.proofOf(remoteOf(request)), authorization },
      needed,
    );
  };
  const handlers: Handlers = {
    refusalOf: (request) => {
      const found = options.logins === undefined || isOpen ? null : callerOf(request, "viewer");
      return found?.kind === "refused" ? found : null;
    },
    beat: (request, name) => {
      const caller = callerOf(request, "heartbeat");
      if (caller.kind === "refused") return caller;
      const query = readQuery(beatQuery, { name });
      const taken = isRefusal(query)
        ? query
        : (beat?.(name, caller) ?? refuse("invalid", "this witness takes no beats"));
      return isRefusal(taken) ? taken : null;
    },
    status: throttled(() => statusOf(options, NO_GROUPS)),
    metrics: throttled(async () => {
      const status = await statusOf(options);
      return typeof status === "string"
        ? { code: 503, text: `${status}\n` }
        : { code: 200, text: await reads.run(metricsText(witnessFamilies(figuresOf(options, status)))) };
    }),
  };
  const listener = httpListener(
    { port: "metrics", connectionsMax: METRICS_CONNECTIONS_MAX, log, tlsFiles: logins.endpoint?.files },
    (request, response) =>
      void answer(handlers, request, response).catch((error: unknown) =>
        end(response, 500, `internal: ${String(error)}\n`),
      ),
  );
  const { host, port: wanted } = options;
  try {
    const port = await listener.listen({ host, port: wanted });
    return { port, close: () => listener.close() };
  } catch (cause) {
    const message = `cannot listen on the metrics address ${host}:${wanted}: ${messageOf(cause)}; correct "metrics" of this witness`;
    throw Object.assign(new Error(message, { cause }), { code: "metrics_listen" });
  }
}

/** The endpoints' handlers, throttled to a rate that the witness can afford. */
interface Handlers {
  /** Why the request is denied access to the metrics; null if it is allowed. */
  readonly refusalOf: (request: IncomingMessage) => Refusal | null;
  /** Records a heartbeat; returns why it was refused, or null. */
  readonly beat: (request: IncomingMessage, name: string) => Refusal | null;
  /** The status, or a one-line reason why it is unavailable. */
  readonly status: () => Promise<StatusReport | string>;
  readonly metrics: () => Promise<{ readonly code: number; readonly text: string }>;
}

async function answer(handlers: Handlers, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const path = request.url?.split("?")[0];
  if (path?.startsWith(BEAT_PATH)) {
    // A link that somebody opens, or a program that follows links, must not keep a dead job alive.
    if (request.method !== "POST") return end(response, 405, "use POST\n");
    const refusal = handlers.beat(request, path.slice(BEAT_PATH.length));
    if (refusal !== null) return endRefused(response, refusal);
    // The connection stays open: a job that pipes its output into the beat must not see an error.
    return void response.setHeader("content-type", PLAIN_TEXT).end("ok\n");
  }
  if (request.method !== "GET" && request.method !== "HEAD") return end(response, 405, "use GET\n");
  if (path === "/healthz") return end(response, 200, "ok\n");
  if (path !== "/metrics" && path !== "/readyz")
    return end(response, 404, "not found: try /metrics, /healthz or /readyz\n");
  if (path === "/readyz") {
    const status = await handlers.status();
    const reasons =
      typeof status === "string" ? [status] : whyNotReady(status).map((reason) => reason.join(": "));
    return end(response, reasons.length === 0 ? 200 : 503, `${reasons.join("\n") || "ok"}\n`);
  }
  const refusal = handlers.refusalOf(request);
  if (refusal !== null) return endRefused(response, refusal);
  const { code, text } = await handlers.metrics();
  if (code === 200) response.setHeader("content-type", "text/plain; version=0.0.4; charset=utf-8");
  end(response, code, text);
}

function endRefused(response: ServerResponse, { code, message }: Refusal): void {
  const status = REFUSED_WITH[code] ?? 401;
  if (status <= 403) response.setHeader("www-authenticate", "Bearer");
  end(response, status, `${code}: ${message}\n`);
}

function end(response: ServerResponse, code: number, text: string): void {
  response.statusCode = code;
  if (!response.hasHeader("content-type")) response.setHeader("content-type", PLAIN_TEXT);
  closeIfBodyIsLong(response);
  response.end(text);
}

/** The status, or a one-line reason why it is unavailable. */
async function statusOf({ status }: MetricsOptions, filter?: StatusFilter): Promise<StatusReport | string> {
  const timeoutMs = filter === NO_GROUPS ? STATUS_TIMEOUT_MS : GROUPS_TIMEOUT_MS;
  const response = await withDeadline(status(filter), timeoutMs, null);
  if (response?.kind === "status") return response.status;
  return response?.kind === "refused"
    ? `${response.code}: ${response.message}`
    : `not_ready: the witness did not answer within ${timeoutMs} ms`;
}

function figuresOf(
  { version, peers, disk, dns, lateness, tallies, logins }: MetricsOptions,
  status: StatusReport,
): Figures {
  const { user, system } = process.cpuUsage();
  const { rss, heapUsed } = process.memoryUsage();
  return {
    version,
    status,
    peers: peers(),
    disk: disk(),
    dns: dns(),
    lateness,
    tallies,
    refusedLogins: logins?.refused.samples ?? [],
    process: {
      cpuSeconds: (user + system) / 1e6,
      residentBytes: rss,
      heapBytes: heapUsed,
      startSeconds: Math.round(performance.timeOrigin) / 1000,
    },
  };
}
