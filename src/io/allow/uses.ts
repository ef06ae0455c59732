/**
 * Every program that a configuration runs, and every secret that it sends somewhere.
 *
 * They are found by their form wherever they stand, so a new section of the configuration is covered as it is. A test
 * fails when a new key might hold a program in another form.
 */
import type { ClusterConfig } from "../../core/model/config.js";
import { isObject } from "../../core/model/shape.js";

/** The keys whose value is a program with its arguments. */
export const COMMAND_KEYS: readonly string[] = ["command", "rehearse"];

export interface ProgramUse {
  readonly kind: "program";
  readonly command: readonly string[];
}

export interface SecretUse {
  readonly kind: "secret";
  /** The path of a file, `$NAME` for a variable, or `AWS_CREDENTIALS`. */
  readonly place: string;
  /** `host:port`, or scheme and host of a URL. Empty: the secret is itself the URL. */
  readonly destinations: readonly string[];
  /** The very object by which the drivers ask for it. */
  readonly ref: object;
}

export type Use = ProgramUse | SecretUse;

/** What the AWS client finds by itself. It signs with them, and sends the token of their session along. */
export const AWS_CREDENTIALS = "the AWS credentials of this machine";
const ROUTE53 = "https://route53.amazonaws.com";

/** Those of a whole configuration, or of any part of one. */
export function usesIn(part: ClusterConfig | object): Use[] {
  const uses: Use[] = [];
  /** `holder`: the nearest object around the value that has a `kind`, such as a route. */
  const visit = (value: unknown, key: string, holder: Record<string, unknown>): void => {
    if (Array.isArray(value)) {
      if (COMMAND_KEYS.includes(key)) uses.push({ kind: "program", command: value });
      else for (const item of value) visit(item, "", holder);
    }
    if (!isObject(value)) return;
    const place = placeOf(value);
    if (place !== null) {
      uses.push({ kind: "secret", place, destinations: destinationsOf(holder), ref: value });
      return;
    }
    if (value["kind"] === "route53" && value["key"] === null)
      uses.push({ kind: "secret", place: AWS_CREDENTIALS, destinations: destinationsOf(value), ref: value });
    const next = "kind" in value ? value : holder;
    for (const [inner, held] of Object.entries(value)) if (typeof held === "object") visit(held, inner, next);
  };
  visit(part, "", {});
  return uses;
}

function placeOf({ kind, path, name }: Record<string, unknown>): string | null {
  return kind === "file" ? String(path) : kind === "env" ? `$${String(name)}` : null;
}

function destinationsOf({ kind, servers, url, host, port }: Record<string, unknown>): readonly string[] {
  if (kind === "rfc2136" && Array.isArray(servers)) return servers;
  if (kind === "mail") return [`${String(host).includes(":") ? `[${host}]` : host}:${port}`];
  if (typeof url === "string") return [URL.canParse(url) ? new URL(url).origin : "an invalid URL"];
  if (url === null && kind === "route53") return [ROUTE53];
  if (url === null && kind === "webhook") return [];
  // No list can name this, so a new kind of holder is refused until it is known here.
  return ["an unknown destination"];
}
