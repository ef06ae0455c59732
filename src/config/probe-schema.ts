/** The shape of each kind of check, as an operator writes it; probe-build.ts fills in the defaults. */
import { isIP } from "node:net";
import { z } from "zod";
import { QUESTION_TYPES } from "../core/model/config.js";
import { COMBINED_PARTS_MAX, PART_HERE_MAX } from "../io/limits/probes.js";
import { readHostPort } from "../io/net/host-port.js";
import { isSecretName, withoutSecrets } from "../io/secrets/detect.js";
import { parseJsonPath } from "../kinds/checks/http/json-path.js";
import { always, exactlyOne, oneOrMore, report, shortOr } from "../schema/combine.js";
import {
  command,
  Doubted,
  dnsName,
  duration,
  filePath,
  flag,
  hostPort,
  httpUrl,
  id,
  integer,
  leaf,
  Refused,
  scalarText,
  TEXT,
  text,
  word,
} from "../schema/values.js";

const statusRange = leaf(
  "a status code such as 200 or 200-299",
  (value): readonly [number, number] | Refused => {
    const match = /^(\d{3})(?:-(\d{3}))?$/.exec(scalarText(value));
    const from = Number(match?.[1]);
    const to = match?.[2] === undefined ? from : Number(match[2]);
    if (match !== null && from >= 100 && to <= 599 && from <= to) return [from, to];
    return new Refused(
      "is not a status code",
      "Write 200, a range such as 200-299, or a list of them; 100 to 599.",
    );
  },
  { anyOf: [{ type: "integer" }, TEXT] },
);

const pattern = leaf(
  "a regular expression",
  (value) => {
    if (typeof value !== "string" || value === "")
      return new Refused("is not a regular expression", "Write it in quotes.");
    try {
      new RegExp(value, "u");
      if (!/^\/.+\/[imsu]{0,4}$/.test(value)) return value;
      const remedy = "Write it without the slashes: 'ok'. If the page has them, write the first as [/].";
      return new Doubted(value, "stands between slashes, which would have to be in the page", remedy);
    } catch {
      return new Refused(
        "is not a regular expression",
        "Write one of JavaScript's form, without slashes, in single quotes.",
      );
    }
  },
  TEXT,
);

const jsonPath = leaf(
  "a path such as status.db",
  (value) => {
    const steps = typeof value === "string" && value !== "" ? parseJsonPath(value) : null;
    if (typeof value !== "string" || steps === null)
      return new Refused("is not a valid path", "Write names and positions: status.db, checks[0].state.");
    const isPointer = value.startsWith("/");
    if (!isPointer && (/["']/.test(value) || !/\.\d+(?=$|[.[])/.test(value))) return value;
    const meant = (isPointer ? value.replaceAll("/", ".") : value)
      .replace(/\.(\d+)(?=$|[.[])/g, "[$1]")
      .replace(/^\./, "");
    const message = isPointer
      ? "is a JSON Pointer, and would be looked for as one key"
      : "has a number that would be looked for as a key, not as a position";
    const remedy = `Write '${withoutSecrets(meant).slice(0, 200)}'. A key that is really called so goes in brackets and quotes: ["0"].`;
    return new Doubted(value, message, remedy);
  },
  TEXT,
);

const scalarOrNull = z.custom<string | number | boolean | null>(
  (value) => value === null || ["string", "number", "boolean"].includes(typeof value),
  {
    message: "is not a single value",
    params: { code: "invalid", remedy: "Write text, a number, true, false, or null.", hide: false },
  },
);

const bodySchema = z
  .strictObject({
    contains: text("the text to look for").optional(),
    matches: pattern.optional(),
    json: jsonPath.optional(),
    equals: scalarOrNull.optional(),
  })
  .superRefine(exactlyOne(["contains", "matches", "json"]), always)
  .superRefine((body, context) => {
    if ((body.json === undefined) === (body.equals === undefined)) return;
    const remedy = "Write both: { json: status.db, equals: ok }.";
    report(context, body, new Refused("has only one of json and equals", remedy, { code: "contradiction" }));
  });

const headersSchema = z.record(z.string(), text("the header's value")).superRefine((headers, context) => {
  for (const [name, value] of Object.entries(headers)) {
    if (isSecretName(name)) {
      const remedy =
        "The configuration is replicated and shown, so it must not hold secrets: open the health path for the witnesses' addresses, or use an exec probe that reads its own secret.";
      report(
        context,
        value,
        new Refused("is a secret in the configuration", remedy, { code: "literal_secret", hide: true }),
        [name],
      );
    } else if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(name) || !/^[\t\x20-\x7e]*$/.test(value)) {
      report(
        context,
        value,
        new Refused("is not a valid HTTP header", "Use printable ASCII, no spaces in the name."),
        [name],
      );
    }
  }
});

const trustSchema = z.strictObject({
  verify: flag.optional(),
  caFile: filePath.optional(),
  serverName: dnsName.optional(),
});

/** Where no URL says whether TLS is used. */
const tlsSchema = shortOr(flag, trustSchema, "{ caFile: /etc/ssl/ca.pem }");

const httpSchema = shortOr(
  httpUrl.transform((url) => ({ url })),
  z.strictObject({
    url: httpUrl,
    method: word(["GET", "HEAD", "OPTIONS", "POST"]).optional(),
    headers: headersSchema.optional(),
    expectStatus: oneOrMore(statusRange).optional(),
    expectBody: bodySchema.optional(),
    tls: trustSchema.optional(),
  }),
);

const execProbeSchema = shortOr(
  command.transform((parts) => ({ command: parts })),
  z.strictObject({ command, expectExit: oneOrMore(integer(0, 255)).optional() }),
);

/** What is sent or expected on a TCP connection. `flaw`: what else may speak against it. */
function wireText(what: string, lengthMax: number, flaw?: (value: string) => Refused | null) {
  return text(what).superRefine((value, context) => {
    const tooLong = new Refused("is too long", `Write at most ${lengthMax} characters.`, {
      code: "out_of_range",
    });
    const unquoted = new Refused(
      "has \\r or \\n outside double quotes",
      'Use double quotes: "PING\\r\\nQUIT".',
    );
    const refused =
      flaw?.(value) ?? (value.length > lengthMax ? tooLong : /\\[rn]/.test(value) ? unquoted : null);
    if (refused !== null) report(context, value, refused);
  });
}

function flawOfSend(value: string): Refused | null {
  if (/^\s*(PASS|(HELLO \d )?AUTH|\S+ LOGIN) /im.test(value)) {
    const remedy =
      "The configuration is replicated and shown, so it must not hold secrets: expect the answer that needs no login, or use an exec probe that reads its own secret.";
    return new Refused("is a login", remedy, { code: "literal_secret", hide: true });
  }
  return /^[A-Z]+ \S+ HTTP\/1/.test(value) && !/\n\r?\n/.test(value)
    ? new Refused("is an HTTP request without the empty line that ends it", "Use an http check instead.")
    : null;
}

const SEND_MAX = 1000;

const tcpSchema = shortOr(
  hostPort().transform((address) => ({ address })),
  z
    .strictObject({
      address: hostPort(),
      send: wireText("the text to send, such as PING", SEND_MAX, flawOfSend).optional(),
      expect: wireText("the text to wait for, such as PONG", PART_HERE_MAX).optional(),
      tls: tlsSchema.optional(),
    })
    .superRefine(({ send, expect }, context) => {
      if (send === undefined || expect !== undefined) return;
      const remedy = "Add the text to wait for: { send: PING, expect: PONG }.";
      report(context, send, new Refused("needs expect", remedy, { code: "contradiction" }), ["send"]);
    }),
);

const grpcSchema = shortOr(
  hostPort().transform((address) => ({ address })),
  z.strictObject({
    address: hostPort(),
    service: leaf(
      "the name of a service, such as shop.v1.Orders",
      (value) => (typeof value === "string" ? value : new Refused("is not text", "Put it in quotes.")),
      TEXT,
    ).optional(),
    tls: tlsSchema.optional(),
  }),
);

const dnsSchema = z
  .strictObject({
    server: hostPort(53),
    name: leaf(
      "a domain name such as www.example.com",
      (value) =>
        value === "."
          ? value
          : (dnsName.safeParse(value).data ??
            new Refused(
              "is not a domain name",
              'Write a full name such as www.example.com, or "." for the root.',
            )),
      TEXT,
    ),
    type: word(QUESTION_TYPES).optional(),
    expect: oneOrMore(text("a value of the record")).optional(),
  })
  .superRefine(({ type = "A", expect = [] }, context) => {
    for (const [at, value] of expect.entries()) {
      const remedy = impossibleAnswer(type, value);
      if (remedy !== null)
        report(context, value, new Refused(`cannot be an answer of type ${type}`, remedy), ["expect", at]);
    }
  });

/** The remedy for a value that no answer of that type can hold, or null. */
function impossibleAnswer(type: (typeof QUESTION_TYPES)[number], value: string): string | null {
  switch (type) {
    case "A":
      return isIP(value) === 4 ? null : "Write an IPv4 address such as 192.0.2.10, or give another `type`.";
    case "AAAA":
      return isIP(value) === 6 && !value.includes("%") ? null : 'Write an address such as "2001:db8::10".';
    case "CNAME":
    case "NS":
      return dnsName.safeParse(value).success ? null : "Write a full domain name such as a.example.net.";
    case "SOA":
      return "Leave `expect` out: an SOA record changes with every update of its zone.";
    case "TXT":
      return null;
  }
}

const hostSchema = leaf(
  "an address or a host name, such as 10.1.0.1",
  (value) => {
    const written = typeof value === "string" ? value : "";
    const found = readHostPort(isIP(written) === 6 ? `[${written}]:1` : `${written}:1`);
    if (typeof found !== "string") return found.host;
    return new Refused("is not a host", "Write an address or a name, without a port.");
  },
  TEXT,
);

const monitorShape = {
  url: httpUrl.superRefine((url, context) => {
    if (!/[?#]|\/api\/v[12](\/|$)/.test(url)) return;
    const remedy = "Write it without /api/… and without parameters, such as http://10.1.0.9:9090.";
    report(context, url, new Refused("is not the root of the server", remedy));
  }),
  headers: headersSchema.optional(),
  tls: trustSchema.optional(),
};

const threshold = leaf(
  "a number such as 0.05",
  (value) =>
    typeof value === "number" && Number.isFinite(value)
      ? value
      : new Refused("is not a number", "Write it in the unit of the query: 0.05 for a ratio of 5 %."),
  { anyOf: [{ type: "number" }, TEXT] },
);

const prometheusSchema = z
  .strictObject({
    ...monitorShape,
    query: text("a PromQL expression"),
    above: threshold.optional(),
    below: threshold.optional(),
    for: duration({ minMs: 0, maxMs: 3_600_000 }).optional(),
  })
  .superRefine((section, context) => {
    const { above, below } = section;
    const remedy = "Write the limit apart from the query: { query: error_rate, above: 0.05 }.";
    if (/([=!<>]=|[<>])\s*-?[\d.]+\s*$/.test(section.query)) {
      const refused = new Refused("ends with a comparison, which gives no data while it is false", remedy);
      report(context, section.query, refused, ["query"]);
    } else if (above === undefined && below === undefined) {
      report(context, section, new Refused("has neither above nor below", remedy, { code: "missing" }));
    } else if (above !== undefined && below !== undefined && below > above) {
      const swap = "The check fails above `above` and below `below`, so it could never pass: swap them.";
      report(context, below, new Refused("is greater than above", swap, { code: "contradiction" }), [
        "below",
      ]);
    }
  });

const labelName = leaf(
  "the name of a label",
  (value) =>
    typeof value === "string" && /^[A-Za-z_]\w*$/.test(value)
      ? value
      : new Refused("is not the name of a label", "Use letters, digits and underscores."),
  TEXT,
);

const alertmanagerSchema = z.strictObject({
  ...monitorShape,
  alert: text("the name of an alert"),
  labels: z.record(labelName as z.ZodType<string, string>, text("the label's value")).optional(),
});

const singleKinds = {
  http: httpSchema.optional(),
  tcp: tcpSchema.optional(),
  exec: execProbeSchema.optional(),
  grpc: grpcSchema.optional(),
  dns: dnsSchema.optional(),
  icmp: hostSchema.optional(),
  prometheus: prometheusSchema.optional(),
  alertmanager: alertmanagerSchema.optional(),
};

function partsOf<Part extends object>(part: z.ZodType<Part, unknown>) {
  const checked = part.superRefine(exactlyOne(Object.keys(singleKinds)), always);
  return oneOrMore(checked).superRefine((parts, context) => {
    if (parts.length <= COMBINED_PARTS_MAX) return;
    const remedy = `Write at most ${COMBINED_PARTS_MAX}, or several targets.`;
    report(
      context,
      parts,
      new Refused(`has ${parts.length} checks`, remedy, { code: "out_of_range", hide: true }),
    );
  });
}

const plainParts = partsOf(z.strictObject(singleKinds));

/** A target has exactly one of these keys. */
export const probeKinds = {
  ...singleKinds,
  heartbeat: z.strictObject({ name: id, every: duration({ minMs: 100, maxMs: 86_400_000 }) }).optional(),
  any: plainParts.optional(),
  all: plainParts.optional(),
  of: partsOf(z.strictObject({ ...singleKinds, weight: integer(1, 255).optional() })).optional(),
};

/** What goes with `of`. */
export const atLeastSchema = integer(1, 10_000);

/** Refuses `atLeast` without `of`, `of` without it, and more than all checks together can give. */
export function checkAtLeast({ of, atLeast }: ProbeSection, context: z.core.$RefinementCtx): void {
  const remedy = "Write both: { atLeast: 2, of: [{ tcp: … }, { tcp: … }, { tcp: … }] }.";
  if (of === undefined || atLeast === undefined) {
    const [given, lacking] = of === undefined ? (["atLeast", "of"] as const) : (["of", "atLeast"] as const);
    if (of !== atLeast)
      report(
        context,
        of ?? atLeast,
        new Refused(`needs ${lacking}`, remedy, { code: "missing", hide: true }),
        [given],
      );
    return;
  }
  const total = of.reduce((sum, { weight = 1 }) => sum + weight, 0);
  if (atLeast <= total) return;
  const refused = new Refused("is more than the total weight of all checks", `Write at most ${total}.`, {
    code: "contradiction",
  });
  report(context, atLeast, refused, ["atLeast"]);
}

export type SingleSection = z.output<z.ZodObject<typeof singleKinds>>;
export type ProbeSection = z.output<z.ZodObject<typeof probeKinds>> & {
  readonly atLeast?: number | undefined;
};
export type TlsSection = z.output<typeof tlsSchema>;
