/** The keys of a group of services. */
import { z } from "zod";
import { always, byName, exactlyOne, listOf, named, oneOrMore, shortOr } from "../schema/combine.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional, profileDefault } from "../schema/describe.js";
import {
  duration,
  flag,
  hostPort,
  httpUrl,
  id,
  integer,
  leaf,
  Malformed,
  Refused,
  recordName,
  Suspicious,
  scalarText,
  siteName,
  TEXT,
  text,
  timeLimit,
  word,
} from "../schema/values.js";
import { dataSchema } from "./data.js";
import { probeKinds } from "./probe-schema.js";
import { routeSchema } from "./route-schema.js";
import {
  type AnnounceSection,
  announceSchema,
  fenceSchema,
  hookSchema,
  retryShape,
  stepSchema,
} from "./step-schema.js";
import { clientSchema, targetSchema } from "./target-schema.js";
import { NO_ZONE, NOT_A_WINDOW, readWindow, resolveZone, UNKNOWN_ZONE } from "./window.js";
import { zonesMeantBy } from "./zone-abbreviations.js";

const recordValues = oneOrMore(text("a value"));

/** Record sets by name, then type; values are validated in build.ts, where the type is known. */
export const recordsSchema = byName(
  z.strictObject({
    A: optional(recordValues, "IPv4 addresses."),
    AAAA: optional(recordValues, "IPv6 addresses, in quotes."),
    CNAME: optional(recordValues, "The domain name that this name is an alias of."),
    TXT: optional(recordValues, "Texts of at most 255 bytes each."),
  }),
  recordName,
);

const window = leaf(
  "a window such as Sat 02:00-05:00 Europe/Paris",
  (value) => {
    const read = typeof value === "string" ? readWindow(value) : NOT_A_WINDOW;
    const zone = scalarText(value).trim().split(/\s/).at(-1) ?? "";
    const readAs = resolveZone(zone);
    const meant = zonesMeantBy(zone, readAs).join(" or ");
    const remedy =
      "Write days, hours and a time zone: Sat 02:00-05:00 Europe/Paris, or Mon-Fri 22:00-06:00 UTC.";
    const inFull = `Instead of ${zone}, write the zone's full name, such as ${meant}.`;
    if (read === NOT_A_WINDOW || read === NO_ZONE) return new Malformed(read, remedy);
    if (typeof read === "string") return new Refused(read, read === UNKNOWN_ZONE && meant ? inFull : remedy);
    if (meant === "") return read.text;
    const reading = readAs?.includes("/") ? `, which is read as ${readAs}` : "";
    return new Suspicious(read.text, `has a time zone abbreviation${reading}`, inFull);
  },
  TEXT,
);

export const groupSchema = z.strictObject({
  mode: describe(
    word(["automatic", "approve", "hold", "observe"]).default("automatic"),
    "`observe`: a new group [changes nothing](operate/modes.md#observe-first) until you enable it; after that, this value keeps the mode that you chose. `approve`: [a person decides](operate/modes.md#a-person-decides). `hold`: a new group [starts on hold](operate/modes.md#hold-a-group), and becomes automatic once you resume it.",
  ),
  approveWithin: optional(
    duration({ minMs: 10_000 }),
    "In mode `approve`: after this time without an answer, the switch is proposed again.",
    durationDefault(DEFAULTS.approveWithinMs),
  ),
  priority: optional(
    integer(-1_000_000, 1_000_000),
    "When groups [wait for a server](reference/routes.md#many-groups-on-one-server), the highest priority moves first.",
    { default: 0 },
  ),
  after: optional(
    oneOrMore(id),
    "Like `with`, but the group moves to the new site only after these groups are serving there.",
  ),
  with: optional(
    oneOrMore(id),
    "The group has the same primary as these groups, and [moves together](guides/linked-groups.md) with them.",
  ),
  sites: describe(
    named(
      "site",
      z.strictObject({
        agents: optional(
          shortOr(
            oneOrMore(id),
            z.strictObject({
              any: describe(
                oneOrMore(id),
                "Agents of which one is enough for the site to serve, as with a [VRRP pair](guides/keepalived.md).",
              ),
            }),
          ),
          "With `fence: agent`: the site's agents. The site counts as primary only when all of them serve, and as stopped only when all have stopped. One agent may belong to several groups.",
          { defaultText: "one, named after the site" },
        ),
        targets: describe(
          named("target", targetSchema),
          "The site's [health checks](guides/checks.md). Each has exactly one kind, such as `http` or `tcp`. At least one target must be `required`. Timing keys that a target omits come from `probes`.",
        ),
        records: optional(
          recordsSchema,
          "The group's [DNS records](guides/dns.md) while this site is primary, by domain name. All sites must list the same names.",
        ),
      }),
      siteName,
    ),
    "The sites that can serve, in order of priority.",
  ),
  client: optional(
    clientSchema,
    "A check of [the name or address that clients use](guides/checks.md#what-clients-see), of exactly one kind. If it keeps failing, the group is reported as NOT SERVED. It never causes a failover.",
  ),
  stability: optional(
    duration({ minMs: 0 }),
    "A standby may take over only after it has been up for this long.",
    profileDefault(({ stabilityMs }) => stabilityMs),
  ),
  holdDown: optional(
    duration({ minMs: 0 }),
    "For this long after a successful switch, the group does not switch automatically, except that it may fail over right after a planned move. Time without a leader does not count.",
    profileDefault(({ holdDownMs }) => holdDownMs),
  ),
  budget: optional(
    z.strictObject({
      switches: describe(
        integer(1, 100),
        "After this many automatic switches within the period, the group stays put.",
      ),
      within: describe(duration({ minMs: 1000 }), "The length of the period."),
    }),
    "[Limits the number](concepts/detection.md#flapping) of automatic switches. Without a budget, only `holdDown` limits how often the group moves.",
  ),
  failback: optional(
    shortOr(
      word(["manual"]),
      z.strictObject({
        automatic: describe(
          duration(),
          "The group returns to a higher-priority site once that site has been up for this long.",
        ),
        within: optional(
          oneOrMore(window),
          "An automatic failback begins only [in these hours](operate/moves.md#fail-back).",
          { defaultText: "at any time" },
        ),
      }),
      "{ automatic: 1h }",
    ),
    "Whether the group returns to a higher-priority site by itself.",
    { default: "manual" },
  ),
  fence: optional(
    fenceSchema,
    "Keeps the old site from serving, with [agents](guides/agents.md) or a [hook](guides/hooks.md). With `none` the group is `unfenced`: an isolated site keeps serving, which suits only a service that stores nothing.",
    { defaultText: "none: it must be stated" },
  ),
  data: optional(
    dataSchema,
    "With `fence: agent`: the agents manage the group's [database](guides/databases.md).",
  ),
  failsafe: optional(
    word(["standbys", "always", "off"]),
    "With `fence: agent`: what keeps the primary serving [without a leader](concepts/fencing.md#the-failsafe). `standbys`: the promises of the other sites' agents. `always`: it needs nobody, but a silent primary is replaced only once its hosts are powered off. `off`: it stops.",
    { default: "standbys" },
  ),
  powerOff: optional(
    hookSchema,
    "With `fence: agent`: a hook that [powers off the primary's hosts](guides/two-locations.md#power-fencing) when their agents are silent and may still be serving on the failsafe.",
  ),
  drain: optional(
    hookSchema,
    "A [hook](guides/hooks.md) that asks the old site to finish its work before a switchover or failback. It runs after the load balancers have drained.",
  ),
  promote: optional(
    hookSchema,
    "A [hook](guides/hooks.md) that prepares the new site to serve, typically by promoting its database.",
  ),
  route: optional(
    listOf(routeSchema),
    "How clients are [sent to the primary](reference/routes.md). Each entry has exactly one kind, such as `rfc2136` or `haproxy`.",
  ),
  adoptRecords: optional(
    flag,
    "[Replace](guides/dns.md#existing-dns-records) records that existed before Pointsman first wrote the group's names. Otherwise such records stop the switch.",
    { default: false },
  ),
  verify: optional(
    z.strictObject({
      servers: optional(oneOrMore(hostPort(53)), "Authoritative servers that must return the new records.", {
        defaultText:
          "the route's servers and those in the zone's NS records; for an embedded zone, every witness",
      }),
      resolvers: optional(
        oneOrMore(hostPort(53)),
        "Resolvers that must return the new records; list those that your clients use.",
      ),
      timeout: optional(
        timeLimit,
        "The time limit of the step. If you list `resolvers`, make it longer than the TTL of the records.",
        durationDefault(DEFAULTS.verifyTimeoutMs),
      ),
      probe: optional(
        z
          .strictObject({ http: probeKinds.http, tcp: probeKinds.tcp })
          .superRefine(exactlyOne(["http", "tcp"]), always),
        "Also checks the service itself, with either `http` or `tcp`. The probe looks up the group's names in the new site's `records`, not in DNS.",
      ),
    }),
    "How to [check](reference/switches.md#verify) that clients are sent to the new primary.",
  ),
  announce: optional(
    listOf(
      shortOr(
        httpUrl.transform((webhook): AnnounceSection => ({ webhook })),
        announceSchema,
      ),
    ),
    "Whom to [notify](reference/switches.md#announce) at the end of a switch. A URL alone is a `webhook`.",
  ),
  retry: optional(
    z.strictObject(retryShape),
    "How many times each step is [tried](reference/switches.md#retries).",
  ),
  steps: optional(
    z.strictObject({
      precheck: describe(stepSchema, "The step that checks the new site before anything changes."),
      drain: describe(stepSchema, "The step that lets the old site finish its work."),
      fence: describe(stepSchema, "The step that keeps the old site from serving."),
      promote: describe(stepSchema, "The step that prepares the new site to serve."),
      route: describe(stepSchema, "The step that sends clients to the new site."),
      verify: describe(stepSchema, "The step that checks that clients are sent there."),
      announce: describe(stepSchema, "The step that reports the switch."),
    }),
    "Overrides for [individual steps](reference/switches.md#when-a-step-fails).",
  ),
  onFailure: describe(
    word(["next", "wait"]).default("wait"),
    "If a failover step fails permanently, `next` tries the next site and `wait` puts the group on hold. A failed `fence` step always means `wait`.",
  ),
});

export type GroupSection = z.output<typeof groupSchema>;
export type RetrySection = NonNullable<GroupSection["retry"]>;
export type RecordsSection = z.output<typeof recordsSchema>;
