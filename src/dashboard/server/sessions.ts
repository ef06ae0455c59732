/**
 * The dashboard's logins. They are random and live only in this thread, so nothing that is stored or replicated can
 * forge one, and they work without a leader.
 *
 * Browsers send a cookie to every port of its host. So a session also needs the key that the page sent with its login,
 * which the browser keeps for the page's origin alone. A client that sent no key needs none.
 */
import { randomBytes } from "node:crypto";
import { DASHBOARD_SESSION_MS, DASHBOARD_SESSIONS_MAX } from "../../io/limits/dashboard.js";
import { hashToken } from "../../io/tls/logins.js";

export class Sessions {
  /** By the hash of cookie and key, the oldest first. */
  readonly #open = new Map<string, { readonly token: string; readonly endsWallMs: number }>();

  /** Returns the value of the cookie. */
  open(token: string, key: string): string {
    let kept = 0;
    for (const [id, one] of [...this.#open].reverse())
      if (one.endsWallMs <= Date.now() || (one.token === token && ++kept >= DASHBOARD_SESSIONS_MAX))
        this.#open.delete(id);
    const cookie = randomBytes(32).toString("hex");
    this.#open.set(idOf(cookie, key), { token, endsWallMs: Date.now() + DASHBOARD_SESSION_MS });
    return cookie;
  }

  /** The token of the login, which may have been revoked since; null: there is no such session, or it has ended. */
  tokenOf(cookie: string, key: string): string | null {
    const session = this.#open.get(idOf(cookie, key));
    return session !== undefined && Date.now() < session.endsWallMs ? session.token : null;
  }

  close(cookie: string, key: string): void {
    this.#open.delete(idOf(cookie, key));
  }
}

function idOf(cookie: string, key: string): string {
  return hashToken(`${cookie};${key}`);
}
