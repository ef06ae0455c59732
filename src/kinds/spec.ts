/**
 * What all specs share. A spec describes how one kind is stored, and the facts about it that need no I/O. Specs are
 * compiled as part of the core, so they are pure.
 */
import { type Fields, text, union } from "../core/model/log/shape.js";

export interface Spec<T> {
  /** The log version that added the kind. Mark later fields with `since`. */
  readonly since: number;
  readonly fields: Fields<T>;
  /** Never set: it only carries the type for `Stored`. */
  readonly stored?: T;
}

/** The stored type of a spec. */
export type Stored<S> = S extends { readonly stored?: infer T } ? NonNullable<T> : never;

/** Where each witness finds a secret. The secret itself is never in the configuration. */
export type SecretRef =
  { readonly kind: "file"; readonly path: string } | { readonly kind: "env"; readonly name: string };

export const secretRef = union<SecretRef>({ file: { path: text }, env: { name: text } });

/** How a secret is written: a TSIG key as base64; an API's token or key, a URL and a password as they are. */
export type SecretForm = "base64" | "text" | "url" | "password";

/** A secret that a check, a route or a notifier needs. */
export interface NeededSecret {
  readonly ref: SecretRef;
  readonly form: SecretForm;
  /** The keys that lead to `secretFile`, from the check, route or receiver on. */
  readonly path: readonly string[];
  /** The TSIG key that the file should hold. */
  readonly key?: { readonly name: string; readonly algorithm: string };
}

/** `host:port`, with brackets around an IPv6 address. */
export function addressText({ host, port }: { readonly host: string; readonly port: number }): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
