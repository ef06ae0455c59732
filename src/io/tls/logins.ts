/**
 * Authenticates callers at the admin, metrics and dashboard ports, and checks that their role allows the request.
 *
 * Refusals go to this witness's own log and a counter, never into the replicated log, which unauthenticated clients
 * could fill.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import { CALLER_PREFIX, type CallerRole, isAllowed, type TlsReport } from "../../core/model/access.js";
import { type Refusal, refuse } from "../../core/model/admin.js";
import { UNPROVEN_CALLERS_MAX } from "../limits/tcp-ports.js";
import { type ListenerLog, SourceLog } from "../listener/refusals.js";
import { Tally } from "../metrics-text.js";
import { type Proof, refusalOfIdentity, type TlsEndpoint } from "./certificate-policy.js";
import { People } from "./people.js";
import { DAY_MS, formatDate, isMachine } from "./verify.js";

/** The credentials and origin of a request. */
export interface Presented {
  readonly port: "admin" | "metrics" | "dashboard";
  /** The caller's IP address. */
  readonly address: string;
  /** Null: the connection has closed. */
  readonly proof: Proof | null;
  /** The header of that name, or empty. */
  readonly authorization: string;
}

export interface Caller {
  readonly kind: "caller";
  /** As the history shows it: `operator/anna`, `token ci`, `local at w-a` or `unproven from 10.0.0.9`. */
  readonly name: string;
  readonly role: CallerRole;
}

const HOW = {
  admin: "give --identity or --token-file, or use `sudo pointsman` on the machine of a witness",
  metrics: "use https with the token or the certificate of a viewer, or for a beat with its token",
  dashboard: "open the page with https",
};

const WHO = { admin: "a client", metrics: "a scraper", dashboard: "a browser" };

/** What the cluster stores for a token. A slow hash would add nothing to 256 random bits. */
export function hashToken(token: string): string {
  return createHash("sha256").update(token).digest("hex");
}

export class Logins {
  /** Null: the cluster has no TLS, and everybody may do everything. */
  readonly endpoint: TlsEndpoint | null;
  /** Refused requests, by port and code. */
  readonly refused = new Tally();
  readonly people: People;
  readonly #log: SourceLog;
  /** When each was last seen, the oldest first. Unit: ms, monotonic. */
  readonly #unproven = new Map<string, number>();

  constructor(endpoint: TlsEndpoint | null, log: ListenerLog, people: People = new People()) {
    this.people = people;
    this.endpoint = endpoint;
    this.#log = new SourceLog(
      log,
      () => performance.now(),
      (count) =>
        log.warn(
          { code: "no_identity", requests: count },
          `${count} more requests failed the login check since the last such message`,
        ),
    );
  }

  /** The caller, if it has the role `needed` at this moment. */
  check(presented: Presented, needed: CallerRole): Caller | Refusal {
    const found = this.#identify(presented);
    if (found.kind === "caller" && isAllowed(found.role, needed)) return found;
    const refusal =
      found.kind === "refused"
        ? found
        : refuse(
            "not_allowed",
            `this needs the role ${needed}, and ${found.name} has the role ${found.role}`,
          );
    return this.reject(presented, refusal);
  }

  /** Counts and logs a refusal, and returns it. */
  reject({ port, address }: Pick<Presented, "port" | "address">, refusal: Refusal): Refusal {
    this.refused.add({ port, code: refusal.code });
    this.#log.write(
      address,
      "warn",
      { code: refusal.code, port, remote: address },
      `a request from ${address} at the ${port} port was refused: ${refusal.message}`,
    );
    return refusal;
  }

  /** Who was let in without a login during the last two days, so that nightly jobs are among them. */
  get unproven(): TlsReport["unproven"] {
    const all = [...this.#unproven].map(([who, atMs]) => ({ who, ageMs: performance.now() - atMs }));
    return all.filter(({ ageMs }) => ageMs < 2 * DAY_MS);
  }

  #identify(presented: Presented): Caller | Refusal {
    const { endpoint } = this;
    const { port, proof, authorization } = presented;
    // Other forms of the header may come from a proxy, and are not ours.
    const token = /^bearer +(pm_\S*)/i.exec(authorization)?.[1];
    if (proof === null) return refuse("no_identity", "the connection has closed");
    if (token !== undefined && proof.kind === "plain")
      return refuse(
        "tls_required",
        "the token was sent without TLS, so others may have read it: revoke it, and use TLS with a new one",
      );
    if (endpoint === null) return unprovenCaller(presented);
    if (token !== undefined) return callerOfToken(endpoint, token);
    if (proof.kind === "invalid")
      return refuse("no_identity", `${proof.what}: use one from \`pointsman tls issue\``);
    if (proof.kind === "verified") {
      const { kind, name } = proof.identity;
      const refusal = refusalOfIdentity(endpoint, proof.identity);
      if (refusal !== null)
        return refuse(
          "no_identity",
          `${refusal.what}: get a new one, or use \`sudo pointsman\` on the machine of a witness`,
        );
      if (!isMachine(kind)) this.people.onSeen(proof.identity);
      return isMachine(kind)
        ? refuse("not_allowed", `${name} is a machine and has no role: use the certificate of a person`)
        : { kind: "caller", name, role: kind };
    }
    if (endpoint.mode === "require") {
      if (proof.kind === "plain") return refuse("tls_required", `this port wants TLS: ${HOW[port]}`);
      return port === "dashboard"
        ? refuse("no_identity", "this dashboard needs a token")
        : refuse("no_identity", `neither a certificate nor a token was presented: ${HOW[port]}`);
    }
    this.#remember(presented);
    return unprovenCaller(presented);
  }

  #remember({ port, address }: Presented): void {
    const who = `${WHO[port]} at ${address}`;
    this.#unproven.delete(who);
    this.#unproven.set(who, performance.now());
    const [oldest = ""] = this.#unproven.keys();
    if (this.#unproven.size > UNPROVEN_CALLERS_MAX) this.#unproven.delete(oldest);
  }
}

function unprovenCaller({ address }: Presented): Caller {
  return { kind: "caller", name: CALLER_PREFIX.unproven + address, role: "admin" };
}

function callerOfToken({ access, expired }: TlsEndpoint, text: string): Caller | Refusal {
  const hash = Buffer.from(hashToken(text));
  const token = access().tokens.find(({ sha256 }) => {
    const known = Buffer.from(sha256);
    return known.length === hash.length && timingSafeEqual(known, hash);
  });
  const remedy = "get a new one with `pointsman access grant`";
  if (token === undefined) return refuse("no_identity", `the token is not known, or was revoked: ${remedy}`);
  // As with the certificates of machines, a date must not take a site down.
  const isKept = token.role === "heartbeat" && expired === "accept";
  if (Date.now() > token.expiresWallMs && !isKept)
    return refuse(
      "no_identity",
      `token ${token.name} expired on ${formatDate(token.expiresWallMs)}: ${remedy}`,
    );
  return { kind: "caller", name: CALLER_PREFIX.token + token.name, role: token.role };
}
