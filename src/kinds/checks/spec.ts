/** What the core needs to know about a kind of check. */
import { flag, list, optional, orNull, pair, shape, since, text } from "../../core/model/log/shape.js";
import { type NeededSecret, type SecretRef, type Spec, secretRef } from "../spec.js";

export interface CheckSpec<C> extends Spec<C> {
  /** A short description, such as `tcp 10.1.0.10:80`. */
  describe(check: C): string;
  /** The host that it asks, in lower case; checks of one host share their loss statistics. Absent: no single one. */
  host?(check: C): string;
  /** The host of the monitoring server that it asks instead of the target. */
  monitor?(check: C): string;
  /** The secret that it logs in with. */
  secret?(check: C): NeededSecret | null;
  /** The operator's command that it runs. */
  command?(check: C): readonly string[];
  /** Whether runs may overlap to confirm silence sooner. Not for programs, or where silence is not the target's. */
  readonly mayOverlap: boolean;
  /** Whether each run starts a process. */
  readonly startsProcess: boolean;
  /** It can keep its connection open, to notice at once when the target closes it. */
  readonly keepsConnection?: true;
  /** The service answers on UDP too, so an agent must fence both. */
  readonly usesUdp?: true;
}

/** How a probe checks the certificate of its target. */
export interface ProbeTls {
  readonly verify: boolean;
  readonly caFile: string | null;
  readonly serverName: string | null;
}

export const probeTls = shape<ProbeTls>({ verify: flag, caFile: orNull(text), serverName: orNull(text) });

/** A monitoring server that is asked about the target. */
export interface Monitor {
  /** Its root, without `/api`. */
  readonly url: string;
  readonly headers: readonly (readonly [string, string])[];
  readonly tls: ProbeTls;
  readonly login?: Login;
}

/** With a user the secret is a password; without one, a bearer token. */
interface Login {
  readonly user: string | null;
  readonly secret: SecretRef;
}

export const monitorFields = {
  url: text,
  headers: list(pair(text)),
  tls: probeTls,
  login: since(11, optional(shape<Login>({ user: orNull(text), secret: secretRef }))),
};

export function secretOfMonitor({ login }: Monitor): NeededSecret | null {
  return login === undefined
    ? null
    : { ref: login.secret, form: login.user === null ? "text" : "password", path: [] };
}

/** In lower case, and without brackets. */
export function hostOfUrl({ url }: { readonly url: string }): string {
  const host = /^[a-z]+:\/\/(?:[^/?#@]*@)?(\[[^\]]*\]|[^:/?#]*)/i.exec(url)?.[1] ?? url;
  return host.replace(/^\[|\]$/g, "").toLowerCase();
}
