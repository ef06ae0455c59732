/**
 * Every program that a configuration runs, and every secret that it sends somewhere.
 *
 * They are found by their shape wherever they occur, so a new section of the configuration is covered as it is. A test
 * fails when a new key might hold a program in another form.
 */

import type { ClusterConfig } from "../../core/model/config.js";
import { lookup } from "../../core/model/group.js";
import { isObject } from "../../core/model/log/shape.js";
import { NOTIFIER_SPECS } from "../../kinds/notifiers/specs.js";
import { ROUTE_SPECS } from "../../kinds/routes/specs.js";

/** The keys whose value is a program with its arguments. */
export const COMMAND_KEYS: readonly string[] = ["command", "rehearse"];

export interface ProgramUse {
  readonly kind: "program";
  readonly command: readonly string[];
}

export interface SecretUse {
  readonly kind: "secret";
  /** The path of a file, `$NAME` for a variable, or the name of credentials that a driver finds by itself. */
  readonly place: string;
  /** `host:port`, or scheme and host of a URL. Empty: the secret is itself the URL. */
  readonly destinations: readonly string[];
  /** The same object that the drivers use to request it. */
  readonly ref: object;
}

export type Use = ProgramUse | SecretUse;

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
    const ambient = specsOf(value).route?.ambientSecret?.(value) ?? null;
    if (ambient !== null)
      uses.push({ kind: "secret", place: ambient, destinations: destinationsOf(value), ref: value });
    const next = "kind" in value ? value : holder;
    for (const [inner, held] of Object.entries(value)) if (typeof held === "object") visit(held, inner, next);
  };
  visit(part, "", {});
  return uses;
}

function placeOf({ kind, path, name }: Record<string, unknown>): string | null {
  return kind === "file" ? String(path) : kind === "env" ? `$${String(name)}` : null;
}

/** What the spec of a route or a notifier says about secrets. */
interface SecretFacts {
  ambientSecret?(holder: object): string | null;
  destinations?(holder: object): readonly string[];
}

/** The specs that an object with this kind may belong to. */
function specsOf({ kind }: Record<string, unknown>): Record<"route" | "notifier", SecretFacts | undefined> {
  return {
    route: lookup<SecretFacts>(ROUTE_SPECS, String(kind)),
    notifier: lookup<SecretFacts>(NOTIFIER_SPECS, String(kind)),
  };
}

function destinationsOf(holder: Record<string, unknown>): readonly string[] {
  const { url } = holder;
  if (typeof url === "string") return [URL.canParse(url) ? new URL(url).origin : "an invalid URL"];
  const { route, notifier } = specsOf(holder);
  // No list can name the last one, so a secret is refused until its spec says where it goes.
  return (route?.destinations ?? notifier?.destinations)?.(holder) ?? ["an unknown destination"];
}
