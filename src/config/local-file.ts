/**
 * The local file of a witness: what concerns one machine alone, and what a replicated configuration may do there.
 * docs/changing.md describes each key.
 */
import { z } from "zod";
import type { AllowLists } from "../io/allow/allowance.js";
import { AWS_CREDENTIALS } from "../kinds/routes/route53/spec.js";
import { always, exactlyOne, listOf, oneOrMore } from "../schema/combine.js";
import { parseSection } from "../schema/finding.js";
import { type ConfigProblem, inOrder } from "../schema/problem.js";
import { envName, filePath, hostPort, httpUrl, id, leaf, Refused } from "../schema/values.js";
import { readDocument } from "./document.js";

/** What is absent is as the command line or the configuration has it. */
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
  return new Refused("is not a destination", remedy, { hide: true });
});

const localFileSchema = z.strictObject({
  cluster: id.optional(),
  witness: id.optional(),
  listen: z
    .strictObject({
      peer: oneOrMore(hostPort()).optional(),
      admin: hostPort().optional(),
      dns: hostPort(53).optional(),
      metrics: hostPort().optional(),
      dashboard: hostPort().optional(),
    })
    .optional(),
  tls: z.strictObject({ directory: filePath }).optional(),
  allow: z
    .strictObject({
      programs: oneOrMore(filePath).optional(),
      secrets: listOf(
        z
          .strictObject({
            secretFile: filePath.optional(),
            secretEnv: envName.optional(),
            awsCredentials: z.literal(true).optional(),
            to: oneOrMore(destination).optional(),
          })
          .superRefine(exactlyOne(["secretFile", "secretEnv", "awsCredentials"]), always),
      ).optional(),
    })
    .optional(),
});

type LocalFile = z.output<typeof localFileSchema>;

/** Judges the text of a local file. `file` is only a name for messages. Never throws. */
export function parseLocalConfig(text: string, file: string): LocalConfigResult {
  const document = readDocument(text, file);
  if ("problems" in document) return { kind: "refused", errors: inOrder(document.problems) };
  const findings = [...document.doubts];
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
