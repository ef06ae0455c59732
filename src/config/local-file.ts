/**
 * The local file of a witness: what concerns one machine alone, and what a replicated configuration may do there.
 * docs/operate/changes.md explains its use.
 */
import { z } from "zod";
import type { AllowLists } from "../io/allow/allowance.js";
import { AWS_CREDENTIALS } from "../kinds/routes/route53/spec.js";
import { always, exactlyOne, listOf, oneOrMore } from "../schema/combine.js";
import { describe, optional } from "../schema/describe.js";
import { parseSection } from "../schema/finding.js";
import { type ConfigProblem, inOrder } from "../schema/problem.js";
import { envName, filePath, hostPort, httpUrl, id, leaf, Malformed } from "../schema/values.js";
import { readDocument } from "./document.js";

/** Absent values come from the command line or the configuration. */
export interface LocalConfig {
  readonly cluster?: string | undefined;
  readonly witness?: string | undefined;
  /** Where to listen, if not at the addresses by which the others reach this witness. */
  readonly listen?: LocalFile["listen"];
  readonly tls?: { readonly directory: string } | undefined;
  readonly allow: AllowLists | null;
}

export type LocalConfigResult =
  | { readonly kind: "accepted"; readonly config: LocalConfig }
  /** In the order of the file. */
  | { readonly kind: "refused"; readonly errors: readonly ConfigProblem[] };

const destination = leaf("host:port, or a URL without a path", (value) => {
  const isUrl = typeof value === "string" && value.includes("://");
  const read = (isUrl ? httpUrl : hostPort(53)).safeParse(value);
  if (read.success && !isUrl) return read.data;
  if (read.success && new URL(read.data).pathname === "/") return new URL(read.data).origin;
  const remedy =
    "Write a server such as 10.0.0.53:53, or a URL without a path such as https://api.example.com.";
  return new Malformed("is not a destination", remedy, { hide: true });
});

const AS_CONFIGURED = { defaultText: "as in the configuration" };

export const localFileSchema = z.strictObject({
  cluster: optional(id, "The cluster's name. Needed only if the witness starts without `--config`."),
  witness: optional(id, "This witness's name. Needed only if the witness starts without `--witness`."),
  listen: optional(
    z.strictObject({
      peer: optional(oneOrMore(hostPort()), "For other witnesses and for agents.", AS_CONFIGURED),
      admin: optional(hostPort(), "For the admin API.", AS_CONFIGURED),
      dns: optional(hostPort(53), "For the embedded name server.", AS_CONFIGURED),
      metrics: optional(hostPort(), "For monitoring.", AS_CONFIGURED),
      dashboard: optional(hostPort(), "For the dashboard.", AS_CONFIGURED),
    }),
    "Where to listen, if not at the addresses in the configuration.",
  ),
  tls: optional(
    z.strictObject({ directory: describe(filePath, "The directory with this machine's certificates.") }),
    "This machine's own TLS settings.",
    AS_CONFIGURED,
  ),
  allow: optional(
    z.strictObject({
      programs: optional(
        oneOrMore(filePath),
        "Directories. Any program in or below them may be run with any arguments, so do not list a directory that contains a shell. Symbolic links are followed.",
      ),
      secrets: optional(
        listOf(
          z
            .strictObject({
              secretFile: optional(filePath, "A file with a secret, as named in the configuration."),
              secretEnv: optional(
                envName,
                "An environment variable with a secret, as named in the configuration.",
              ),
              awsCredentials: optional(
                z.literal(true),
                "The machine's own AWS credentials, which Route 53 updates use if you configure no key.",
              ),
              to: optional(
                oneOrMore(destination),
                "Where the secret may be sent. Omit it for a secret that is itself a webhook's URL.",
              ),
            })
            .superRefine(exactlyOne(["secretFile", "secretEnv", "awsCredentials"]), always),
        ),
        "The secrets that may be used. Each entry has exactly one of `secretFile`, `secretEnv` and `awsCredentials`.",
      ),
    }),
    "What a replicated configuration [may do on this machine](operate/changes.md#the-local-file), beyond what the witness's own `--config` file does.",
  ),
});

type LocalFile = z.output<typeof localFileSchema>;

/** Validates the text of a local file. `file` is only a name for messages. Never throws. */
export function parseLocalConfig(text: string, file: string): LocalConfigResult {
  const document = readDocument(text, file);
  if ("problems" in document) return { kind: "refused", errors: inOrder(document.problems) };
  const findings = [...document.warnings];
  const read = parseSection(localFileSchema, document.value, [], findings);
  if (read === null || findings.length > 0)
    return { kind: "refused", errors: inOrder(findings.map(document.locate)) };
  const { allow, ...rest } = read;
  const secrets = (allow?.secrets ?? []).map(({ secretFile, secretEnv, to = [] }) => ({
    place: secretFile ?? (secretEnv === undefined ? AWS_CREDENTIALS : `$${secretEnv}`),
    to,
  }));
  const lists = allow === undefined ? null : { programs: allow.programs ?? [], secrets };
  return { kind: "accepted", config: { ...rest, allow: lists } };
}
