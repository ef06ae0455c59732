/** How a kind of route is read from the configuration, and the parts that several kinds share. */
import { z } from "zod";
import type { ClusterConfig, GroupConfig } from "../../core/model/config.js";
import { DEFAULT_CONCURRENCY } from "../../core/model/route.js";
import type { Warn } from "../../schema/advice-codes.js";
import { shortOr } from "../../schema/combine.js";
import type { Profile } from "../../schema/defaults.js";
import { describe, durationDefault, optional, profileDefault } from "../../schema/describe.js";
import type { Draft, Find } from "../../schema/draft.js";
import type { Path } from "../../schema/problem.js";
import { httpUrl, integer, leaf, Malformed, TEXT, timeLimit, ttl } from "../../schema/values.js";
import type { SecretRef } from "../spec.js";
import type { Drain, LimitedRoute } from "./spec.js";

/** One route in a configuration. */
export interface RouteUse<R> {
  readonly route: R;
  readonly group: GroupConfig;
  /** Leads to the kind's key. */
  readonly path: Path;
}

export interface RouteKindConfig<R, Schema extends z.ZodType = z.ZodType> {
  readonly schema: Schema;
  /** Fills in the defaults. Keys that older releases do not know must stay absent unless they were written. */
  build(written: z.output<Schema>, profile: Profile): R;
  /** Reports errors in all routes of the kind. `findNew`: for errors that an earlier release accepted. */
  check?(uses: readonly RouteUse<R>[], find: Find, findNew: Find, draft: Draft): void;
  /** Warns of what is legal but unwise. */
  advise?(use: RouteUse<R>, warn: Warn, config: ClusterConfig): void;
  /** It passes the sites' records on, although it has no zone. */
  readonly passesRecords?: true;
}

/** The `ttl` key of a DNS route whose default comes from the profile. */
export const ttlKey = optional(
  ttl,
  "How long caches may keep the old answer, in whole seconds.",
  profileDefault(({ ttlSeconds }) => ttlSeconds * 1000),
);

/** The keys `timeout` and `concurrency`. `timeoutText` describes what the timeout covers for this kind. */
export function limitKeys(timeoutText: string, defaultTimeoutMs: number) {
  return {
    timeout: optional(timeLimit, timeoutText, durationDefault(defaultTimeoutMs)),
    concurrency: optional(
      integer(1, 10_000),
      "How many groups may [change their route at this server](reference/routes.md#many-groups-on-one-server) at once.",
      { default: DEFAULT_CONCURRENCY },
    ),
  };
}

export function buildLimits(
  { timeout, concurrency }: z.output<z.ZodObject<ReturnType<typeof limitKeys>>>,
  defaultTimeoutMs: number,
): LimitedRoute {
  return { timeoutMs: timeout ?? defaultTimeoutMs, ...(concurrency === undefined ? {} : { concurrency }) };
}

export const drain = optional(
  shortOr(
    timeLimit.transform((limit) => ({ timeout: limit })),
    z.strictObject({
      timeout: describe(timeLimit, "The longest wait."),
      sessions: optional(integer(0, 1_000_000), "Stop waiting when at most this many sessions remain.", {
        default: 0,
      }),
    }),
  ),
  "Before a switchover or failback: how long to wait for the old site's sessions to end. That site gets no new sessions meanwhile.",
);

export function buildDrain(
  written: { readonly timeout: number; readonly sessions?: number | undefined } | undefined,
): Drain | null {
  return written === undefined ? null : { timeoutMs: written.timeout, sessions: written.sessions ?? 0 };
}

/** Strips trailing slashes with a loop, because a regular expression could take quadratic time. */
export const url = httpUrl.transform((text) => {
  let end = text.length;
  while (text[end - 1] === "/") end--;
  return text.slice(0, end);
});

export const zoneId = leaf(
  "the zone's id",
  (value) => {
    // The AWS CLI prints it with a `/hostedzone/` prefix.
    const found = typeof value === "string" ? /^(?:\/?hostedzone\/)?([A-Za-z0-9]{1,32})$/.exec(value) : null;
    return (
      found?.[1] ??
      new Malformed("is not a zone id", "Copy it from the zone's page at the provider: letters and digits.")
    );
  },
  TEXT,
);

/** Reports a mapping whose keys are not exactly the group's sites. `what`: what each site needs. */
export function checkSites(
  entries: readonly { readonly site: string }[],
  group: GroupConfig,
  path: Path,
  what: string,
  find: Find,
): void {
  const sites: readonly string[] = group.sites.map(({ site }) => site);
  for (const { site } of entries) {
    if (sites.includes(site)) continue;
    const remedy = `Name the sites of the group: ${sites.join(", ")}.`;
    find("unknown_reference", [...path, site], "is not a site of this group", remedy, site);
  }
  const missing = sites.filter((site) => !entries.some((one) => one.site === site));
  if (missing.length > 0)
    find("contradiction", path, `lacks site ${missing.join(", ")}`, `Every site of the group needs ${what}.`);
}

export function adviseClearText(
  { route, path }: RouteUse<{ readonly url: string; readonly secret: SecretRef | null }>,
  warn: Warn,
): void {
  if (route.secret === null || !route.url.startsWith("http:")) return;
  warn(
    "key_clear_text",
    [...path, "url"],
    "the key is sent over http",
    "Use https, or make sure that the network is private.",
  );
}

/** For a target that cannot compare epochs. With a fence, a late order causes a short outage, never two primaries. */
export function adviseStaleRequest({ group, path }: RouteUse<unknown>, warn: Warn): void {
  if (group.fence.kind !== "none") return;
  const message =
    "a request from a former leader that is still in flight can win over the newer one (docs/reference/routes.md says for how long)";
  warn("cannot_compare", path, message, "Fence the old site, or accept it for stateless services.");
}
