/**
 * The dashboard's port: the page's files, and its API (api.ts). docs/operate/dashboard.md describes both for users.
 *
 * All addresses are relative, so that a proxy can serve the page under any path.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { refuse } from "../../core/model/admin.js";
import { DASHBOARD_CONNECTIONS_MAX, DASHBOARD_REQUESTS_MAX } from "../../io/limits/dashboard.js";
import { closeIfBodyIsLong, httpListener, remoteOf } from "../../io/listener/http.js";
import type { AcceptorOptions } from "../../io/tls/acceptor.js";
import { Access } from "./access.js";
import { Api, sendRefusal } from "./api.js";
import { Feed } from "./feed.js";
import { loadPageFiles, type PageFiles } from "./files.js";
import { refusalOfHost } from "./hosts.js";
import type { AskWitness, Settings } from "./messages.js";
import type { Reading } from "./renderer.js";
import type { Copy } from "./thread-copy.js";

const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-store, no-transform",
};

/** A connection that is idle this long is closed; a stream gets data every second. Unit: ms. */
const IDLE_MS = 30_000;

/** The witness is starting or stopping. */
class Unanswered extends Error {}

/** How this thread reaches the witness. */
export interface HttpParts {
  readonly ask: AskWitness;
  /** The call `read` brings it up to date. */
  readonly copy: Copy<Reading>;
  readonly tlsFiles: AcceptorOptions["files"];
}

/** Listens until the thread ends; throws an error with the code `dashboard_listen`. */
export async function serveHttp(settings: Settings, { ask, copy, tlsFiles }: HttpParts): Promise<void> {
  const { version, host, port, hasTls } = settings;
  const files = await loadPageFiles(version);
  const feed = new Feed(async () => {
    const refusal = await ask("read", files.release);
    if (refusal !== null) throw new Unanswered(refusal.message);
    return copy.finish();
  });
  const access = new Access(settings, ask, (request) => listener.proofOf(remoteOf(request)));
  const api = new Api({ ask, feed, access });
  let open = 0;

  async function answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [, path = "", search = ""] = /^([^?]*)\??(.*)$/s.exec(request.url ?? "") ?? [];
    // The page's files hold no data, and with TLS they are needed to log in.
    if (!path.startsWith("/api/") && (hasTls || path !== "/"))
      return sendFile(files, path, request, response);
    if (open - api.streams > DASHBOARD_REQUESTS_MAX)
      return sendRefusal(response, refuse("busy", "the dashboard has too many requests; try again"));
    if (path === "/") {
      const refusal = await refusalOfHost(request, ask);
      return refusal === null ? sendFile(files, path, request, response) : sendRefusal(response, refusal);
    }
    const call = { request, response, query: new URLSearchParams(search) };
    if (!(await api.answer(`${request.method} ${path.slice("/api/".length)}`, call))) notFound(response);
  }

  function onRequest(request: IncomingMessage, response: ServerResponse): void {
    for (const [name, value] of Object.entries(HEADERS)) response.setHeader(name, value);
    closeIfBodyIsLong(response);
    open++;
    void answer(request, response)
      .catch((error: unknown) => {
        if (error instanceof Unanswered) return sendRefusal(response, refuse("not_ready", error.message));
        void ask("log", "error", { err: error }, `a request at the dashboard port failed: ${String(error)}`);
        if (response.headersSent) response.destroy();
        else
          response
            .writeHead(500, { "content-type": "text/plain" })
            .end("internal error; see the witness's log\n");
      })
      .finally(() => open--);
  }

  const listener = httpListener(
    {
      port: "dashboard",
      connectionsMax: DASHBOARD_CONNECTIONS_MAX,
      log: {
        info: (fields, message) => void ask("log", "info", fields, message),
        warn: (fields, message) => void ask("log", "warn", fields, message),
      },
      tlsFiles: hasTls ? tlsFiles : undefined,
      idleMs: IDLE_MS,
    },
    onRequest,
  );
  try {
    await listener.listen({ host, port });
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const message = `cannot listen on the dashboard address ${host}:${port}: ${why}; correct "dashboard" of this witness`;
    throw Object.assign(new Error(message, { cause }), { code: "dashboard_listen" });
  }
}

function sendFile(
  { byPath, release }: PageFiles,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const file = byPath.get(path);
  if (file === undefined || (request.method !== "GET" && request.method !== "HEAD"))
    return notFound(response);
  const etag = `W/"${release}"`;
  response
    .setHeader("etag", etag)
    .setHeader("cache-control", "no-cache")
    .setHeader("vary", "accept-encoding");
  if (request.headers["if-none-match"] === etag) return void response.writeHead(304).end();
  const isGzipped = /\bgzip\b/.test(String(request.headers["accept-encoding"]));
  if (isGzipped) response.setHeader("content-encoding", "gzip");
  response.setHeader("content-type", file.type).end(isGzipped ? file.gzipped : file.plain);
}

function notFound(response: ServerResponse): void {
  response
    .writeHead(404, { "content-type": "text/plain; charset=utf-8" })
    .end("not found: the dashboard is at /\n");
}
