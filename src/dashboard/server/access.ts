/**
 * Authenticates dashboard requests, and decides whether they may change anything.
 *
 * Reading needs the same as `pointsman status`: the viewer role if TLS is required. Acting always needs a login, unlike
 * the admin API of a cluster without TLS, because any web page can make a browser send a request.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { assert } from "../../core/base/assert.js";
import { CALLER_PREFIX, type Role } from "../../core/model/access.js";
import { type Refusal, refuse } from "../../core/model/admin.js";
import { DASHBOARD_SESSION_MS } from "../../io/limits/dashboard.js";
import type { Proof } from "../../io/tls/certificate-policy.js";
import { hashToken } from "../../io/tls/logins.js";
import { refusalOfHost } from "./hosts.js";
import type { AskWitness, Settings } from "./messages.js";
import { Sessions } from "./sessions.js";
import type { Viewer } from "./view.js";

const COOKIE = "__Secure-pointsman";
const TOKEN = /^pm_[\w-]{1,200}$/;
/** No path, so the browser scopes the cookie to `api` under whatever path a proxy serves the page. */
const ATTRIBUTES = "Secure; HttpOnly; SameSite=Strict";

const LOOPBACK_ADDRESS = /^(::1|(::ffff:)?127\.\d+\.\d+\.\d+)$/;
const LOOPBACK_HOST = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])(:\d+)?$/;

export class Access {
  readonly #settings: Settings;
  readonly #ask: AskWitness;
  readonly #sessions = new Sessions();
  readonly #proofOf: (request: IncomingMessage) => Proof | null;

  constructor(settings: Settings, ask: AskWitness, proofOf: (request: IncomingMessage) => Proof | null) {
    this.#settings = settings;
    this.#ask = ask;
    this.#proofOf = proofOf;
  }

  /** Who sent the request, if they have the role `needed` at this moment. */
  async viewerOf(
    request: IncomingMessage,
    needed: Role,
    token = this.#tokenOf(request),
  ): Promise<Viewer | Refusal> {
    const { localName, hasTls: canLogIn } = this.#settings;
    if (localName !== null && token === null && isLocal(request))
      return { name: localName, role: "operator", canLogIn: false, canLogOut: false };
    const proof = this.#proofOf(request);
    const authorization = token === null ? (request.headers.authorization ?? "") : `Bearer ${token}`;
    const address = request.socket.remoteAddress ?? "";
    const caller = await this.#ask(
      "checkLogin",
      { port: "dashboard", address, proof, authorization },
      needed,
    );
    if (caller.kind === "refused")
      return caller.code === "no_identity" && authorization === "" && cookieOf(request) !== ""
        ? refuse("no_identity", "the session has ended, or this witness was restarted: log in again")
        : caller;
    assert(caller.role !== "heartbeat", "a token for beats was let in");
    if (!caller.name.startsWith(CALLER_PREFIX.unproven))
      return { name: caller.name, role: caller.role, canLogIn, canLogOut: token !== null };
    if (needed === "viewer")
      return (
        (await refusalOfHost(request, this.#ask)) ?? {
          name: null,
          role: "viewer",
          canLogIn,
          canLogOut: false,
        }
      );
    const remedy = canLogIn
      ? "log in as an operator"
      : "switch TLS on and log in, or use the `pointsman` command";
    return refuse("no_identity", `the dashboard is read-only without a login: ${remedy}`);
  }

  /** Opens a session for a valid token, and sets its cookie. */
  async logIn(request: IncomingMessage, response: ServerResponse, token: unknown): Promise<Viewer | Refusal> {
    if (typeof token !== "string" || !TOKEN.test(token))
      return refuse(
        "invalid",
        "that is not a token: paste what `pointsman access grant` printed, which begins with pm_",
      );
    const viewer = await this.viewerOf(request, "viewer", token);
    if ("kind" in viewer) return viewer;
    const expiresWallMs = await this.#ask("tokenExpiry", hashToken(token));
    const lifeMs = Math.min(expiresWallMs - Date.now(), DASHBOARD_SESSION_MS);
    this.#sessions.close(cookieOf(request), keyOf(request));
    setCookie(response, cookieName(request), this.#sessions.open(token, keyOf(request)), lifeMs);
    return viewer;
  }

  logOut(request: IncomingMessage, response: ServerResponse): void {
    this.#sessions.close(cookieOf(request), keyOf(request));
    setCookie(response, cookieName(request), "", 0);
  }

  #tokenOf(request: IncomingMessage): string | null {
    if (this.#proofOf(request)?.kind === "plain") return null;
    return this.#sessions.tokenOf(cookieOf(request), keyOf(request));
  }
}

/** Why a request that changes something may have been sent by another web page; null: it comes from ours. */
export function refusalOfOrigin({ headers }: IncomingMessage): Refusal | null {
  if (!/^application\/json\s*(;|$)/i.test(headers["content-type"] ?? ""))
    return refuse("not_allowed", "the content-type is not application/json; nothing was done");
  const site = headers["sec-fetch-site"];
  // Browsers send this header only over HTTPS and to their own machine.
  const isOurs =
    site === undefined
      ? headers.host !== undefined && hostOf(headers.origin) === headers.host
      : site === "same-origin";
  return isOurs
    ? null
    : refuse("not_allowed", "the request does not come from the dashboard's own page; nothing was done");
}

/** With the port, or witnesses that are reached at one host would overwrite each other's cookies. */
function cookieName({ headers: { host = "" } }: IncomingMessage): string {
  return `${COOKIE}-${/:(\d{1,5})$/.exec(host)?.[1] ?? 443}`;
}

function cookieOf(request: IncomingMessage): string {
  const name = cookieName(request);
  const pair = request.headers.cookie?.split(/; */).find((one) => one.startsWith(`${name}=`));
  return pair?.slice(name.length + 1) ?? "";
}

function setCookie(response: ServerResponse, name: string, value: string, lifeMs: number): void {
  response.appendHeader(
    "set-cookie",
    `${name}=${value}; Max-Age=${Math.floor(lifeMs / 1000)}; ${ATTRIBUTES}`,
  );
}

function keyOf({ headers, url = "" }: IncomingMessage): string {
  return String(headers["pointsman-key"] ?? /[?&]key=([\w-]+)/.exec(url)?.[1] ?? "");
}

/** A local proxy also connects from loopback and may send 127.0.0.1 as the host; only the browser sets the origin. */
function isLocal({ socket, headers, method }: IncomingMessage): boolean {
  const { host = "", origin } = headers;
  return (
    LOOPBACK_ADDRESS.test(socket.remoteAddress ?? "") &&
    LOOPBACK_HOST.test(host) &&
    (origin === undefined ? method === "GET" : LOOPBACK_HOST.test(hostOf(origin) ?? "")) &&
    headers.forwarded === undefined &&
    headers["x-forwarded-for"] === undefined
  );
}

function hostOf(origin: string | undefined): string | null {
  return /^https?:\/\/([^/]+)$/.exec(origin ?? "")?.[1] ?? null;
}
