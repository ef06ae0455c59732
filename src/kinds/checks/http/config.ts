/** The keys of an `http` check. */
import { z } from "zod";
import { withoutSecrets } from "../../../io/secrets/detect.js";
import { always, exactlyOne, oneOrMore, report, shortOr } from "../../../schema/combine.js";
import { DEFAULTS } from "../../../schema/defaults.js";
import { describe, optional } from "../../../schema/describe.js";
import {
  contradiction,
  httpUrl,
  leaf,
  Malformed,
  type Refused,
  Suspicious,
  scalarText,
  TEXT,
  text,
  word,
} from "../../../schema/values.js";
import type { Long } from "../../config.js";
import { buildTls, type CheckConfig, headersKey, trustSchema } from "../config.js";
import { parseJsonPath } from "./json-path.js";
import type { HttpProbe } from "./spec.js";

const statusRange = leaf(
  "a status code such as 200 or 200-299",
  (value): readonly [number, number] | Refused => {
    const match = /^(\d{3})(?:-(\d{3}))?$/.exec(scalarText(value));
    const from = Number(match?.[1]);
    const to = match?.[2] === undefined ? from : Number(match[2]);
    if (match !== null && from >= 100 && to <= 599 && from <= to) return [from, to];
    return new Malformed(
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
      return new Malformed("is not a regular expression", "Write it in quotes.");
    try {
      new RegExp(value, "u");
      if (!/^\/.+\/[imsu]{0,4}$/.test(value)) return value;
      const remedy = "Write it without the slashes: 'ok'. If the page has them, write the first as [/].";
      return new Suspicious(value, "is enclosed in slashes, which would be matched literally", remedy);
    } catch {
      return new Malformed(
        "is not a regular expression",
        "Use JavaScript syntax, without slashes, in single quotes.",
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
      return new Malformed("is not a valid path", "Write names and positions: status.db, checks[0].state.");
    const isPointer = value.startsWith("/");
    if (!isPointer && (/["']/.test(value) || !/\.\d+(?=$|[.[])/.test(value))) return value;
    const meant = (isPointer ? value.replaceAll("/", ".") : value)
      .replace(/\.(\d+)(?=$|[.[])/g, "[$1]")
      .replace(/^\./, "");
    const message = isPointer
      ? "is a JSON Pointer, and would be treated as a single key"
      : "has a number that would be treated as a key, not as an index";
    const remedy = `Write '${withoutSecrets(meant).slice(0, 200)}'. A key that really has this name goes in brackets and quotes: ["0"].`;
    return new Suspicious(value, message, remedy);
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
    contains: optional(text("the text to look for"), "Text that the body must contain."),
    matches: optional(
      pattern,
      "JavaScript syntax with the `u` flag; use single quotes. If matching takes longer than 200 ms, the probe does not count (warning `slow_pattern`).",
    ),
    json: optional(jsonPath, "The place in a JSON body to compare with `equals`, such as `checks[0].state`."),
    equals: optional(
      scalarOrNull,
      "The value expected at that place: text, a number, `true`, `false` or `null`.",
    ),
  })
  .superRefine(exactlyOne(["contains", "matches", "json"]), always)
  .superRefine((body, context) => {
    if ((body.json === undefined) === (body.equals === undefined)) return;
    const remedy = "Write both: { json: status.db, equals: ok }.";
    report(context, contradiction("has only one of json and equals", remedy));
  });

const schema = describe(
  shortOr(
    httpUrl.transform((url) => ({ url })),
    z.strictObject({
      url: describe(httpUrl, "An `http:` or `https:` URL. Redirects are not followed."),
      method: optional(word(["GET", "HEAD", "OPTIONS", "POST"]), "The request's method.", {
        default: DEFAULTS.http.method,
      }),
      headers: headersKey,
      expectStatus: optional(oneOrMore(statusRange), "The status codes that mean up.", {
        default: DEFAULTS.http.expectStatus[0].join("-"),
      }),
      expectBody: optional(
        bodySchema,
        "What the body must hold: exactly one of `contains`, `matches` and `json`.",
      ),
      tls: optional(trustSchema, "How to check the server's certificate."),
    }),
  ),
  "Up when the [response](reference/checks.md#http) is as expected.",
);

export const http: CheckConfig<HttpProbe, typeof schema> = {
  schema,
  build: (written: Long<typeof schema, "method">) => ({
    kind: "http",
    url: written.url,
    method: written.method ?? DEFAULTS.http.method,
    headers: Object.entries(written.headers ?? {}),
    expectStatus: written.expectStatus ?? DEFAULTS.http.expectStatus,
    expectBody: buildBody(written.expectBody),
    tls: buildTls(written.tls),
  }),
  pattern: ({ expectBody }) =>
    expectBody?.kind === "matches" ? { pattern: expectBody.pattern, path: ["expectBody", "matches"] } : null,
};

function buildBody(body: z.output<typeof bodySchema> | undefined): HttpProbe["expectBody"] {
  if (body === undefined) return null;
  if (body.contains !== undefined) return { kind: "contains", text: body.contains };
  if (body.matches !== undefined) return { kind: "matches", pattern: body.matches };
  return { kind: "json", path: body.json ?? "", equals: body.equals ?? null };
}
