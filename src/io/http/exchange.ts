/**
 * One HTTP exchange with the API of a product: JSON in both directions, one deadline for all of it, an answer of
 * bounded length, a connection of its own, through the environment's proxy if there is one.
 *
 * No redirects, TLS verified. An abandoned exchange resets its connection, so that the kernel does not
 * deliver the request after a broken link recovers. Its outcome is then unknown, and the error says so. Reads change
 * nothing, so a slow one is repeated in parallel (`askHedged`).
 */
import { request as httpRequest, type IncomingMessage, type RequestOptions } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";
import { HEADER_BYTES_MAX, INTERIM_ANSWERS_MAX } from "../limits/http.js";
import {
  LIST_BYTES_MAX,
  LIST_INLINE_MAX,
  LIST_MEMORY_MB,
  TEXT_RESPONSE_BYTES_MAX,
} from "../limits/providers.js";
import { BoundedBytes } from "../net/bounded-bytes.js";
import { httpConnection } from "../net/http-connection.js";
import { ProxyError, proxyFor, viaText } from "../net/proxy-settings.js";
import { ProxyRefusal } from "../net/proxy-tunnel.js";
import { CaFileError, isTlsSetupCode } from "../net/trust.js";
import { TaskError, TaskThread } from "../worker/thread.js";
import { type Budget, ProviderError } from "./error.js";
import { hasLength } from "./framing.js";
import { dropSocket } from "./socket.js";

export interface HttpRequest {
  /** The server's description, for messages: "PowerDNS at http://10.0.0.53:8081". */
  readonly product: string;
  readonly method: "GET" | "POST" | "PATCH" | "PUT";
  readonly url: string;
  /** The CA file to trust; default: the system's authorities. */
  readonly caFile?: string | null | undefined;
  readonly headers: Readonly<Record<string, string>>;
  /** Sent as JSON; left out: no body. */
  readonly body?: unknown;
  /** The answer holds a list under that key, and only its items with these names are needed; they are canonical. */
  readonly pick?: { readonly list: string; readonly names: readonly string[] };
  /** Only the status matters: keep at most `bytes` of the body, and wait at most `ms` for it. */
  readonly answerStart?: { readonly bytes: number; readonly ms: number };
}

export interface HttpAnswer {
  readonly status: number;
  /** The body or its beginning; for a long list, only the picked items. */
  readonly text: string;
  /** The body ended with its connection, so a broken link may have cut it short. */
  readonly mayBeCut?: boolean;
  /** How long it asks us to wait before retrying. Unit: ms. */
  readonly retryAfterMs?: number;
  /** Follows the server's name in messages, and names the proxy, whose own answer this may be. */
  readonly via?: string;
}

/** Providers are called in bursts during a switch, with long gaps in between. Unit: ms. */
const IDLE_MS = 5000;
/** Reads long lists: whole zones of tens of thousands of names. */
const thread = new TaskThread({ memoryMb: LIST_MEMORY_MB, idleMs: IDLE_MS });
/** How long to wait for an answer before repeating a read. Unit: ms. */
const HEDGE_AFTER_MS = 800;
/** Maximum number of concurrent copies of a read. */
const COPIES_MAX = 4;
/** A proxy's refusals of a tunnel that a plain request would meet too: a wrong login, or an unreachable server. */
const PROXY_FAULTS: readonly number[] = [401, 407, 500, 502, 503, 504];

/** Sends it once. Rejects with `ProviderError`: `api_unreachable`, `api_timeout`, `api_broken`, `api_tls`. */
export function exchangeHttp(request: HttpRequest, budget: Budget): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const { product, method } = request;
    const startedAt = performance.now();
    const url = new URL(request.url);
    const isTls = url.protocol === "https:";
    const proxy = proxyFor(url);
    const via = viaText(proxy);
    // Most proxies allow tunnels only to port 443, so a plain request is handed over whole.
    const forwarder = isTls || proxy instanceof ProxyError ? null : proxy;
    let raw: Socket | null = null;
    let isConnected = false;
    let isAnswered = false;
    let statusDecides = false;
    let isOver = false;
    const end = (): boolean => {
      if (isOver) return false;
      isOver = true;
      clearTimeout(timer);
      connection.stop();
      budget.signal.removeEventListener("abort", onAbort);
      return true;
    };
    const fail = (code: string, what: string, retriable = true): void => {
      if (!end()) return;
      // Order matters: destroying the request first would close the connection without a reset.
      if (raw !== null) dropSocket(raw);
      // After a reset, TLS closes synchronously. Inside one of the request's events, Node would then free its parser
      // twice, and crash when two later connections share it.
      process.nextTick(() => sent.destroy());
      const maybeDone = isConnected && method !== "GET";
      reject(new ProviderError(code, `${product}${via} ${what}`, { maybeDone, retriable, isSilent: true }));
    };
    const onAbort = (): void => fail("cancelled", "had not answered when the step was stopped");
    const timer = setTimeout(() => {
      const what = isConnected ? "did not answer" : "could not be reached";
      fail("api_timeout", `${what} in time`);
    }, budget.timeoutMs);
    const payload = request.body === undefined ? null : Buffer.from(JSON.stringify(request.body));
    const connection = httpConnection({
      url,
      proxy,
      caFile: request.caFile ?? null,
      timeoutMs: budget.timeoutMs,
      onTcp: (socket) => {
        raw = socket;
        isConnected = !isTls;
      },
    });
    const options: RequestOptions = {
      ...connection.options,
      ...(forwarder === null ? {} : { path: `${url.origin}${url.pathname}${url.search}` }),
      method,
      maxHeaderSize: HEADER_BYTES_MAX,
      headers: {
        accept: "application/json",
        "user-agent": "pointsman",
        connection: "close",
        ...(payload === null ? {} : { "content-type": "application/json", "content-length": payload.length }),
        ...request.headers,
        ...forwarder?.headers,
      },
    };
    const sent = (isTls ? httpsRequest : httpRequest)(url, options);
    sent.on("socket", (socket) => {
      socket.once("secureConnect", () => {
        isConnected = true;
      });
    });
    sent.on("response", (response) => {
      isAnswered = true;
      const status = response.statusCode ?? 0;
      const isSuccess = status >= 200 && status < 300;
      // A successful read needs its whole body, which a reset may cut short without any other sign.
      statusDecides = method !== "GET" || !isSuccess;
      if (forwarder !== null && status === 407) {
        isConnected = false;
        fail(...describeFailure(new ProxyRefusal(forwarder, status), false));
        return;
      }
      const retryAfterMs = readRetryAfter(response.headers["retry-after"]);
      const { answerStart } = request;
      if (answerStart !== undefined) {
        clearTimeout(timer);
        void readStart(response, answerStart).then((text) => {
          if (!end()) return;
          sent.destroy();
          resolve({ status, text, retryAfterMs, via });
        });
        return;
      }
      const mayBeCut = !hasLength(response);
      const pick = isSuccess ? request.pick : undefined;
      readUpTo(pick === undefined ? TEXT_RESPONSE_BYTES_MAX : LIST_BYTES_MAX, response).then(
        ({ bytes, isAll }) => {
          if (pick !== undefined && !isAll) {
            fail(
              "api_rejected",
              `sent a list of more than ${LIST_BYTES_MAX / 1024 / 1024} MiB, which is too long`,
              false,
            );
            return;
          }
          if (!end()) return;
          sent.destroy();
          if (pick === undefined || bytes.length <= LIST_INLINE_MAX) {
            resolve({ status, text: bytes.toString("utf8"), mayBeCut, retryAfterMs, via });
            return;
          }
          const timeMs = startedAt + budget.timeoutMs - performance.now();
          resolve(filterList(product, bytes, pick, timeMs).then((text) => ({ status, text, mayBeCut })));
        },
        (error: Error) => fail("api_broken", `broke the connection during its answer (${error.message})`),
      );
    });
    let interim = 0;
    sent.on("information", () => {
      if (++interim > INTERIM_ANSWERS_MAX) fail("api_broken", "sent too many interim answers (HTTP 1xx)");
    });
    sent.on("error", (error: NodeJS.ErrnoException) => {
      // A server that answers without reading the whole request resets the connection. The body then ends by itself.
      if (!statusDecides) fail(...describeFailure(error, isConnected));
    });
    // It changed the protocol, or just closed: then there is neither an answer nor an error.
    sent.on("close", () => {
      if (!isAnswered) fail("api_broken", "closed the connection without an answer");
    });
    budget.signal.addEventListener("abort", onAbort, { once: true });
    if (budget.signal.aborted) onAbort();
    else sent.end(payload ?? undefined);
  });
}

/** The code of a failed connection, the rest of a sentence about the product, and whether it is retriable. */
function describeFailure(error: NodeJS.ErrnoException, isConnected: boolean): [string, string, boolean] {
  const code = error.code ?? "unknown error";
  if (error instanceof CaFileError) return ["api_tls", `was not asked: this witness ${error.message}`, false];
  if (error instanceof ProxyError) return ["api_unreachable", `could not be reached: ${error.message}`, true];
  if (isTlsSetupCode(code))
    return ["api_tls", `has no valid certificate (${code}): renew it, or correct the host in the URL`, false];
  if (isConnected) return ["api_broken", `closed the connection without a valid answer (${code})`, true];
  return ["api_unreachable", `could not be reached (${code})`, true];
}

/** Connects as `exchangeHttp` does, verifies the certificate, and sends no request. Rejects with `ProviderError`. */
export function connectHttp(
  { product, url, caFile = null }: Pick<HttpRequest, "product" | "url" | "caFile">,
  { timeoutMs, signal }: Budget,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const to = new URL(url);
    const proxy = proxyFor(to);
    const connection = httpConnection({ url: to, caFile, timeoutMs, proxy, alwaysTunnel: true });
    let opened: Socket | null = null;
    const end = (failure: [string, string, boolean] | null): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", onLate);
      connection.stop();
      opened?.destroy();
      if (failure === null) resolve();
      else {
        const [code, what, retriable] = failure;
        reject(
          new ProviderError(code, `${product}${viaText(proxy)} ${what}`, {
            maybeDone: false,
            retriable,
            isSilent: true,
          }),
        );
      }
    };
    const onLate = (): void => end(["api_timeout", "could not be reached in time", true]);
    const onError = (error: Error): void => {
      const bansOnlyTunnel =
        to.protocol === "http:" && error instanceof ProxyRefusal && !PROXY_FAULTS.includes(error.status);
      end(bansOnlyTunnel ? null : describeFailure(error, false));
    };
    const timer = setTimeout(onLate, timeoutMs);
    signal.addEventListener("abort", onLate);
    connection.open().then((socket) => {
      opened = socket.on("error", onError);
      if (to.protocol === "https:") socket.once("secureConnect", () => end(null));
      else end(null);
    }, onError);
  });
}

/** What a `Retry-After` header asks for (RFC 9110 section 10.2.3): seconds, or a date. 0: nothing. Unit: ms. */
export function readRetryAfter(header: string | undefined): number {
  if (header === undefined) return 0;
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return ms > 0 ? Math.min(ms, Number.MAX_SAFE_INTEGER) : 0;
}

async function readUpTo(
  max: number,
  response: IncomingMessage,
): Promise<{ readonly bytes: Buffer; readonly isAll: boolean }> {
  const received = new BoundedBytes(max);
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (!received.add(chunk)) return { bytes: received.bytes, isAll: false };
  }
  return { bytes: received.bytes, isAll: true };
}

/** The beginning of an answer, or what came of it in time; how it ends does not matter. */
async function readStart(
  response: IncomingMessage,
  { bytes, ms }: NonNullable<HttpRequest["answerStart"]>,
): Promise<string> {
  const received = new BoundedBytes(bytes);
  const timer = setTimeout(() => response.destroy(), ms);
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) if (!received.add(chunk)) break;
  } catch {
    // The status has arrived, and nothing more is needed.
  }
  clearTimeout(timer);
  return received.bytes.toString("utf8");
}

/** The text of the answer with the items that are needed. Rejects with `ProviderError`. */
async function filterList(
  product: string,
  bytes: Buffer,
  { list, names }: NonNullable<HttpRequest["pick"]>,
  timeMs: number,
): Promise<string> {
  const error = (code: string, why: string, retriable: boolean): ProviderError =>
    new ProviderError(code, `${product} ${why}`, { maybeDone: false, retriable });
  let text: string | null;
  try {
    const budget = { timeMs: Math.max(1, timeMs), waitMs: Math.max(1, timeMs) };
    text = await thread.run("itemsNamed", [bytes, list, names], budget);
  } catch (failure) {
    if (!(failure instanceof TaskError)) throw failure;
    const what = `sent a list of ${bytes.length} bytes that cannot be read: ${failure.message}`;
    const isLate = failure.why === "late" || failure.why === "waited";
    throw error(isLate ? "api_timeout" : "api_rejected", what, isLate);
  }
  if (text !== null && text.length > TEXT_RESPONSE_BYTES_MAX)
    throw error("api_rejected", "has too many records at the names that are moved", false);
  // An empty string, which is not valid JSON.
  return text ?? "";
}

/**
 * Sends a read, and repeats it in parallel if no answer comes, so that a lost packet costs less than a retransmission
 * timeout. The first answer wins. Rejects when all copies have failed.
 */
export function askHedged<T>(ask: (budget: Budget) => Promise<T>, budget: Budget): Promise<T> {
  return new Promise((resolve, reject) => {
    const enough = new AbortController();
    const signal = AbortSignal.any([budget.signal, enough.signal]);
    const endAt = performance.now() + budget.timeoutMs;
    let asked = 0;
    let open = 0;
    const end = (conclude: () => void): void => {
      clearInterval(timer);
      conclude();
      enough.abort();
    };
    const start = (): void => {
      const timeoutMs = Math.max(1, endAt - performance.now());
      // The first copy is always sent, so that its timeout settles the whole call.
      if (asked === COPIES_MAX || (asked > 0 && timeoutMs === 1)) return;
      asked++;
      open++;
      ask({ timeoutMs, signal }).then(
        (answer) => end(() => resolve(answer)),
        (error: unknown) => {
          open--;
          if (open === 0 || !(error instanceof ProviderError) || !error.retriable) end(() => reject(error));
        },
      );
    };
    const timer = setInterval(start, HEDGE_AFTER_MS);
    start();
  });
}
