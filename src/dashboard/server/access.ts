/**
 * Authenticates dashboard requests, and decides whether they may change anything.
 *
 * Reading needs the same as `pointsman status`: the viewer role if TLS is required. Acting always needs a login, unlike
 * the admin API of a cluster without TLS, because any web page can make a browser send a request.
 *
 * The cookie holds the token itself, so there is no session table. It works on every witness, after a restart and
 * without a leader, and revoking the token ends the login.
 */
import type { IncomingMessage } from "node:http";
import { assert } from "../../core/base/assert.js";
import type { Role } from "../../core/model/access.js";
import { type Refusal, refuse } from "../../core/model/admin.js";
import type { Proof } from "../../io/tls/certificate-policy.js";
import { hashToken } from "../../io/tls/logins.js";
import type { AskWitness, Settings } from "./messages.js";
import type { Viewer } from "./view.js";

const COOKIE = "__Secure-pointsman";
const TOKEN = /^pm_[\w-]{1,200}$/;
/** How long the cookie of an operator lasts; a viewer's lasts as long as its token. Unit: s. */
const OPERATOR_SECONDS = 12 * 3600;
/** No path, so the browser scopes the cookie to `api` under whatever path a proxy serves the page. */
const ATTRIBUTES = "Secure; HttpOnly; SameSite=Strict";

const LOOPBACK_ADDRESS = /^(::1|(::ffff:)?127\.\d+\.\d+\.\d+)$/;
const LOOPBACK_HOST = /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])(:\d+)?$/;

/** The value of `set-cookie` that logs out. */
export const LOGGED_OUT = `${COOKIE}=; Max-Age=0; ${ATTRIBUTES}`;

export class Access {
  readonly #settings: Settings;
  readonly #ask: AskWitness;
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
    token = tokenOf(request),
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
    if (caller.kind === "refused") return caller;
    assert(caller.role !== "heartbeat", "a token for beats was let in");
    if (!caller.name.startsWith("unproven "))
      return { name: caller.name, role: caller.role, canLogIn, canLogOut: token !== null };
    if (needed === "viewer") return { name: null, role: "viewer", canLogIn, canLogOut: false };
    const remedy = canLogIn
      ? "log in as an operator"
      : "switch TLS on and log in, or use the `pointsman` command";
    return refuse("no_identity", `the dashboard is read-only without a login: ${remedy}`);
  }

  /** The value of `set-cookie` for a valid token. */
  async logIn(request: IncomingMessage, token: unknown): Promise<string | Refusal> {
    if (typeof token !== "string" || !TOKEN.test(token))
      return refuse(
        "invalid",
        "that is not a token: paste what `pointsman access grant` printed, which begins with pm_",
      );
    const viewer = await this.viewerOf(request, "viewer", token);
    if ("kind" in viewer) return viewer;
    const expiresWallMs = await this.#ask("tokenExpiry", hashToken(token));
    const lifeSeconds = Math.floor((expiresWallMs - Date.now()) / 1000);
    const seconds = viewer.role === "viewer" ? lifeSeconds : Math.min(lifeSeconds, OPERATOR_SECONDS);
    return `${COOKIE}=${token}; Max-Age=${seconds}; ${ATTRIBUTES}`;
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

function tokenOf({ headers: { cookie = "" } }: IncomingMessage): string | null {
  const value = cookie
    .split(/; */)
    .find((pair) => pair.startsWith(`${COOKIE}=`))
    ?.slice(COOKIE.length + 1);
  return value !== undefined && TOKEN.test(value) ? value : null;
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
