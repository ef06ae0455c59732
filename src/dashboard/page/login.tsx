/** The login form. It replaces the view while the witness requires a login, or after the user has asked for it. */
import { h, type VNode } from "preact";
import type { Viewer } from "../server/view.js";
import { ask, connect, isRefused, isWall, page, stored, update } from "./live.js";
import { Prose } from "./parts.js";

/** A token must never travel in the clear. */
export const isSecure = location.protocol === "https:";

export function openLogin(): void {
  update({ login: { isBusy: false, problem: null } });
}

async function logIn(token: string): Promise<void> {
  update({ login: { isBusy: true, problem: null } });
  const answer = await ask<Viewer>("session", { method: "POST", body: { token } });
  if (answer === null || isRefused(answer))
    return update({ login: { isBusy: false, problem: answer?.message ?? "the witness does not answer" } });
  if (isWall) stored("wall", answer.role === "viewer" ? token : "");
  update({ login: null, denied: null });
  connect();
}

export async function logOut(): Promise<void> {
  stored("wall", "");
  const answer = await ask<object>("session", { method: "DELETE", body: {} });
  const isOut = answer !== null && !isRefused(answer);
  update({
    failure: isOut ? null : "You are still logged in: the witness has not confirmed the logout. Try again.",
  });
  connect();
}

export function LoginPage(): VNode {
  const { denied } = page;
  return (
    <section class="panel login">
      <h1>{denied === null ? "Log in" : "Log in to see the cluster"}</h1>
      {denied !== null && (
        <p class="soft reason">
          <Prose text={`${denied}.`} />
        </p>
      )}
      {isSecure ? (
        <TokenForm />
      ) : (
        <a class="button main" href={location.href.replace(/^http:/, "https:")}>
          Open with HTTPS
        </a>
      )}
      <h2>Where to get a token</h2>
      <p class="soft">
        The guided setup saved one in <code>/etc/pointsman/pointsman-tls/dashboard.token</code> on the first
        witness; your secret store may have a copy. It works even without a leader.
      </p>
      <p class="soft">
        An admin makes a new one with <code>pointsman access grant NAME --role operator</code>, which needs a
        leader. Without either, run <code>sudo pointsman status</code> on any witness.
      </p>
    </section>
  );
}

function focus(input: HTMLInputElement | null): void {
  input?.focus();
}

function TokenForm(): VNode {
  const { isBusy = false, problem = null } = page.login ?? {};
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    const token = new FormData(event.currentTarget as HTMLFormElement).get("token");
    if (!isBusy) void logIn(String(token).trim());
  };
  return (
    <form onSubmit={onSubmit}>
      <label>
        Token
        <input type="password" name="token" required maxLength={500} ref={focus} />
      </label>
      <p class="obstacle reason" role="alert">
        {problem !== null && <Prose text={`${problem}.`} />}
      </p>
      <div class="actions">
        {page.denied === null && (
          <button type="button" class="button" onClick={() => update({ login: null })}>
            Cancel
          </button>
        )}
        <button type="submit" class="button main" disabled={isBusy}>
          {isBusy ? "Waiting for the answer…" : "Log in"}
        </button>
      </div>
    </form>
  );
}
