/** How an `http` check is stored. */
import { count, list, orNull, pair, scalar, text, union } from "../../../core/model/log/shape.js";
import { type CheckSpec, hostOfUrl, type ProbeTls, probeTls } from "../spec.js";

export interface HttpProbe {
  readonly kind: "http";
  /** `http:` or `https:`. */
  readonly url: string;
  readonly method: string;
  readonly headers: readonly (readonly [string, string])[];
  /** Inclusive ranges of accepted status codes. */
  readonly expectStatus: readonly (readonly [number, number])[];
  readonly expectBody:
    | null
    | { readonly kind: "contains"; readonly text: string }
    | { readonly kind: "matches"; readonly pattern: string }
    | { readonly kind: "json"; readonly path: string; readonly equals: string | number | boolean | null };
  readonly tls: ProbeTls;
}

export const http: CheckSpec<HttpProbe> = {
  since: 0,
  fields: {
    url: text,
    method: text,
    headers: list(pair(text)),
    expectStatus: list(pair(count)),
    expectBody: orNull(
      union<NonNullable<HttpProbe["expectBody"]>>({
        contains: { text },
        matches: { pattern: text },
        json: { path: text, equals: scalar },
      }),
    ),
    tls: probeTls,
  },
  describe: ({ method, url }) => `${method} ${url}`,
  host: hostOfUrl,
  keepsConnection: true,
  mayOverlap: true,
  startsProcess: false,
};
