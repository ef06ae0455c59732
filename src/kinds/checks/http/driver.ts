/**
 * HTTP probe: one request on a connection of its own, one budget over lookup, connect, TLS, headers and body.
 *
 * Redirects are evaluated by status and not followed: the probe is about this target. Certificates are
 * verified unless the operator says otherwise; a bad one is the target's answer and definite.
 *
 * An answer that is whole counts, however its connection ends. A body that stops midway is silence if the connection
 * stays (loss can do that), and definite if the target hung up.
 */

import * as plain from "node:http";
import * as https from "node:https";
import { isIP, type LookupFunction, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import type { ProbeResult } from "../../../core/model/observation.js";
import { hasLength } from "../../../io/http/framing.js";
import { INTERIM_ANSWERS_MAX } from "../../../io/limits/http.js";
import { BODY_MAX, BODY_PIECES_MAX } from "../../../io/limits/probes.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";
import { formatHostPort, hostPortOf } from "../../../io/net/host-port.js";
import { httpConnection } from "../../../io/net/http-connection.js";
import { type Attempt, attempt, type ProbeOptions } from "../attempt.js";
import { classify } from "../classify.js";
import type { CheckDriver } from "../driver.js";
import { codingOf } from "./decode.js";
import { evaluateResponse, isExpectedStatus, type ProbeResponse, wrongStatus } from "./response.js";
import type { HttpProbe } from "./spec.js";

/** Defaults that the operator can override. Without the last one, a server may use any compression. */
const HEADERS: readonly (readonly [string, string[]])[] = [
  ["user-agent", ["pointsman"]],
  ["accept", ["*/*"]],
  ["accept-encoding", ["identity"]],
];
const KEEP_ALIVE: readonly [string, string[]] = ["connection", ["keep-alive"]];

type Evaluator = (answer: ProbeResponse) => Promise<ProbeResult>;
type Keep = (socket: Socket) => void;
type ProbeRequest = HttpProbe & {
  readonly evaluate: Evaluator | undefined;
  readonly keep: Keep | undefined;
  readonly onTls: ProbeOptions["onTls"];
};

export class HttpProber {
  readonly #lookup: LookupFunction;
  readonly #onTls: ProbeOptions["onTls"];

  constructor(lookup: LookupFunction, onTls?: ProbeOptions["onTls"]) {
    this.#lookup = lookup;
    this.#onTls = onTls;
  }

  /**
   * Sends one request. Never rejects. `evaluate`: checks the answer instead of `spec.expectBody`. `keep`: is given
   * the connection after a whole answer with the expected status, if the server keeps it alive.
   */
  run(
    spec: HttpProbe,
    timeoutMs: number,
    signal: AbortSignal,
    evaluate?: Evaluator,
    keep?: Keep,
  ): Promise<ProbeResult> {
    let url: URL;
    try {
      url = new URL(spec.url);
    } catch {
      return Promise.resolve({
        kind: "failed",
        text: "the probe's url is not valid: correct it in the configuration",
      });
    }
    const where = formatHostPort(hostPortOf(url));
    const progress = { stage: `no connection to ${where}` };
    const stage = () => progress.stage;
    return attempt({ where, timeoutMs, signal, stage }, (self) => {
      const { caFile, verify } = spec.tls;
      const serverName = serverNameOf(spec, url);
      const connection = httpConnection({ url, caFile, verify, serverName, timeoutMs, lookup: this.#lookup });
      self.onEnd(() => connection.stop());
      const { request } = url.protocol === "https:" ? https : plain;
      const options = { ...connection.options, ...requestOptions(spec, url, keep !== undefined) };
      exchange(self, { ...spec, evaluate, keep, onTls: this.#onTls }, request(options), where, progress);
    });
  }
}

function requestOptions(spec: HttpProbe, url: URL, keepsAlive: boolean): plain.RequestOptions {
  const own = new Map<string, string[]>();
  // node refuses names and values with line breaks when the request is made: no header can smuggle in another.
  for (const [name, value] of spec.headers) {
    const key = name.toLowerCase();
    own.set(key, [...(own.get(key) ?? []), value]);
  }
  return {
    ...hostPortOf(url),
    path: `${url.pathname}${url.search}`,
    method: spec.method,
    headers: joinSingles(new Map([...HEADERS, ...(keepsAlive ? [KEEP_ALIVE] : []), ...own])),
    // Like other clients, accept bare line feeds and similar output from scripts. Strict parsing only protects
    // clients that forward responses or read a second one from the connection.
    insecureHTTPParser: true,
  };
}

/** The name in the certificate. A server that is asked by its address may still serve under a name. */
function serverNameOf(spec: HttpProbe, url: URL): string {
  const name = spec.tls.serverName ?? hostPortOf(url).host;
  const host = spec.headers.find(([header]) => header.toLowerCase() === "host")?.[1];
  return isIP(name) === 0 || host === undefined || host.startsWith("[") ? name : (host.split(":")[0] ?? name);
}

/** A single value is passed as a string: Node joins lists for most headers, but would send `host` twice. */
function joinSingles(headers: ReadonlyMap<string, string[]>): plain.OutgoingHttpHeaders {
  const entries = [...headers].map(([name, values]) => [name, values.length === 1 ? values[0] : values]);
  return Object.fromEntries(entries) as plain.OutgoingHttpHeaders;
}

function exchange(
  self: Attempt,
  spec: ProbeRequest,
  request: plain.ClientRequest,
  where: string,
  progress: { stage: string },
): void {
  let isKept = false;
  self.onEnd(() => isKept || request.destroy());
  let broken: Error | null = null;
  let hasAnswer = false;
  const fail = (error: Error): void => self.end(classify(broken ?? error, where, self.elapsedMs()));
  self.on(request, "error", (error: Error) => {
    // Once a response has begun, it either completes or ends with its own, less specific error.
    if (hasAnswer) broken = error;
    else fail(error);
  });
  self.on(request, "socket", (socket: Socket) => {
    progress.stage = `connected to ${where}, but no ${spec.url.startsWith("https") ? "TLS or HTTP " : ""}answer`;
    self.on(socket, "secureConnect", () => {
      progress.stage = `TLS connection to ${where}, but no HTTP answer`;
      spec.onTls?.(socket as TLSSocket, where);
    });
  });
  let interim = 0;
  self.on(request, "information", () => {
    if (++interim <= INTERIM_ANSWERS_MAX) return;
    const text = `${where} keeps sending interim responses (HTTP 1xx)`;
    self.end({ kind: "definite", rttMs: self.elapsedMs(), text });
  });
  self.on(request, "upgrade", (response: plain.IncomingMessage, socket: Duplex) => {
    // The connection is no longer HTTP and has no body to wait for.
    socket.destroy();
    const status = response.statusCode ?? 0;
    const rttMs = self.elapsedMs();
    self.end(
      isExpectedStatus(spec, status)
        ? { kind: "ok", rttMs, text: `HTTP ${status} from ${where}` }
        : wrongStatus(spec, status, where, rttMs),
    );
  });
  self.on(request, "response", (response: plain.IncomingMessage) => {
    hasAnswer = true;
    self.on(response, "error", fail);
    const { socket } = response;
    if (spec.keep !== undefined)
      self.on(response, "end", () => {
        isKept = !self.ended && request.shouldKeepAlive && !socket.destroyed;
        if (isKept) spec.keep?.(socket);
      });
    onResponse(self, spec, response, where, progress);
  });
  request.end();
}

function onResponse(
  self: Attempt,
  spec: ProbeRequest,
  response: plain.IncomingMessage,
  where: string,
  progress: { stage: string },
): void {
  const status = response.statusCode ?? 0;
  if (!isExpectedStatus(spec, status)) {
    self.end(wrongStatus(spec, status, where, self.elapsedMs()));
    return;
  }
  const coding = codingOf(response.headers);
  const received = new BoundedBytes(BODY_MAX);
  const evaluate = (cut: boolean): void => {
    // The end of a body may still be reported after it was cut.
    if (self.ended) return;
    const answer = {
      status,
      bytes: received.bytes,
      coding,
      cut,
      rttMs: self.elapsedMs(),
      where,
      date: response.headers.date,
    };
    self.end(spec.evaluate?.(answer) ?? evaluateResponse(spec, answer));
  };
  if (spec.expectBody === null && spec.evaluate === undefined && !hasLength(response)) {
    // Only the end of the connection would end the body, and nobody asked for that.
    evaluate(false);
    return;
  }
  progress.stage = `HTTP ${status} from ${where}, but its body did not end`;
  let pieces = 0;
  self.on(response, "data", (chunk: Buffer) => {
    if (self.ended) return;
    if (!received.add(chunk)) evaluate(true);
    else if (++pieces > BODY_PIECES_MAX) {
      const text = `the body from ${where} came in more than ${BODY_PIECES_MAX} pieces and was not checked: check a shorter page`;
      self.end({ kind: "failed", text, ran: true });
    }
  });
  self.on(response, "end", () => evaluate(false));
}

/** How much longer than twice the first request a second one may take beside it. Unit: ms. */
const TRIAL_SLACK_MS = 200;

export const http: CheckDriver<HttpProbe> = {
  async run(check, { timeoutMs, signal, lookup, onTls, target, kept, keepOpen }) {
    kept.close(target);
    const beganMs = performance.now();
    const answersBeside = async (): Promise<boolean> => {
      const withinMs = Math.min(timeoutMs, Math.ceil(2 * (performance.now() - beganMs)) + TRIAL_SLACK_MS);
      return (await new HttpProber(lookup).run(check, withinMs, signal)).kind === "ok";
    };
    const keep =
      keepOpen === undefined || !kept.mayKeep(target)
        ? undefined
        : (socket: Socket) => kept.keep(target, socket, keepOpen, answersBeside);
    const result = await new HttpProber(lookup, onTls).run(check, timeoutMs, signal, undefined, keep);
    if (result.kind !== "ok") kept.doubt(target);
    return result;
  },
  atAddress(check, addressOf) {
    const url = new URL(check.url);
    const { host, hostname } = url;
    const address = addressOf(hostname);
    if (address === null) return check;
    url.hostname = isIP(address) === 6 ? `[${address}]` : address;
    const tls = { ...check.tls, serverName: check.tls.serverName ?? hostname };
    const hasHost = check.headers.some(([name]) => name.toLowerCase() === "host");
    const headers = hasHost ? check.headers : [["host", host] as const, ...check.headers];
    return { ...check, url: url.href, headers, tls };
  },
};
