/**
 * Reads a configuration: text in, `ClusterConfig` out, or everything that is wrong with it at once.
 *
 * document.ts reads YAML, schema.ts checks each section's shape, build.ts fills in defaults, check.ts keeps the parts
 * consistent, advise.ts warns about valid but unwise settings. Nothing here throws on any text.
 */
import type { z } from "zod";
import type { ClusterConfig, EmbeddedDnsConfig, GroupConfig } from "../core/model/config.js";
import { isObject } from "../core/model/log/shape.js";
import { hostsOf, isLoopback } from "../io/tls/warnings.js";
import type { Advice } from "../schema/advice-codes.js";
import { PROFILES } from "../schema/defaults.js";
import { parseSection, withPlacesOfKeys } from "../schema/finding.js";
import {
  type ConfigProblem,
  type ConfigUse,
  type Finding,
  inOrder,
  isError,
  type ProblemCode,
} from "../schema/problem.js";
import { adviseConfig } from "./advise.js";
import { buildDns, buildGroup, buildSites, buildTimings, buildWitnesses } from "./build.js";
import { checkDraft, checkReplicatedSize } from "./check.js";
import { readDocument } from "./document.js";
import { groupSchema } from "./group-schema.js";
import { hashConfig } from "./hash.js";
import { readNotify } from "./notify.js";
import { readConfigText } from "./read-file.js";
import {
  dnsSchema,
  groupsSchema,
  leadersSchema,
  rootSchema,
  sitesSchema,
  timingsSchema,
  tlsSchema,
  witnessesSchema,
} from "./schema.js";
import { probesSchema } from "./target-schema.js";

/** A warning with the line it refers to. At startup, also used for what `config check` rejects. */
export interface ConfigWarning extends Omit<Advice, "code"> {
  readonly code: Advice["code"] | ProblemCode;
  readonly file: string;
  readonly line: number;
}

export interface AcceptedConfig {
  readonly kind: "accepted";
  readonly config: ClusterConfig;
  /** SHA-256 of the canonical JSON of `config`, in hex: equal for files that mean the same. */
  readonly hash: string;
  readonly warnings: readonly ConfigWarning[];
  /** False: the text has no `tls`, so `config` has the default. */
  readonly statesTls: boolean;
}

/** The result of loading a file. */
export type ConfigResult =
  | AcceptedConfig
  /** In the order of the file. */
  | { readonly kind: "refused"; readonly errors: readonly ConfigProblem[] };

/** A cluster that already runs on such a text keeps doing so, without a fence. */
const NO_FENCE = {
  code: "missing",
  message: "is missing, so a site that is cut off would keep serving",
  remedy:
    "Write `fence: agent`, or a hook as in `fence: { exec: [...] }`, or `fence: none` if the service stores nothing.",
  value: null,
  wasAccepted: true,
} as const;

/** Reads and validates the file. A file that cannot be read is an error like any other; never rejects. */
export async function loadConfig(path: string, use: ConfigUse = "check"): Promise<ConfigResult> {
  const text = await readConfigText(path);
  return typeof text === "string" ? parseConfig(text, path, use) : { kind: "refused", errors: [text] };
}

/** Validates configuration text. `file` is only a name for messages; `version` overrides the text's. Never throws. */
export function parseConfig(
  text: string,
  file: string,
  use: ConfigUse = "check",
  version?: number,
): ConfigResult {
  const numbered = (value: unknown): unknown =>
    version !== undefined && isObject(value) ? { ...value, version } : value;
  const document = readDocument(text, file, (value) => readConfig(numbered(value), []));
  if ("problems" in document) return { kind: "refused", errors: inOrder(document.problems) };
  const findings = [...document.warnings];
  const config = readConfig(numbered(document.value), findings);
  if (config !== null) findings.push(...checkReplicatedSize(config));
  if (config === null || findings.some((finding) => isError(finding, use)))
    return { kind: "refused", errors: inOrder(withPlacesOfKeys(findings, rootSchema).map(document.locate)) };
  const warnings = [...findings, ...adviseConfig(config)].map(({ code, path, message, remedy, ...rest }) => ({
    code,
    path,
    message,
    remedy,
    file,
    line: document.lineOf(path, "offset" in rest ? rest.offset : undefined),
  }));
  warnings.sort((a, b) => a.line - b.line);
  const statesTls = isObject(document.value) && document.value["tls"] !== undefined;
  return { kind: "accepted", config, hash: hashConfig(config), warnings, statesTls };
}

/** Reads each section on its own, so that all mistakes show at once. Null when there are errors at a start. */
function readConfig(raw: unknown, findings: Finding[]): ClusterConfig | null {
  const root = parseSection(rootSchema, raw, [], findings);
  if (!isObject(raw)) return null;
  const read = <T>(key: string, schema: z.ZodType<T, unknown>, ifOmitted?: object): T | null =>
    parseSection(schema, raw[key] === undefined ? ifOmitted : raw[key], [key], findings);
  const witnesses = read("witnesses", witnessesSchema);
  const sites = read("sites", sitesSchema);
  const leaders = raw["leaders"] === undefined ? undefined : read("leaders", leadersSchema);
  const timings = read("timings", timingsSchema, {});
  const probes = read("probes", probesSchema, {});
  const dns = raw["dns"] === undefined ? ("absent" as const) : readDns(raw["dns"], findings);
  const tls = read("tls", tlsSchema, {});
  // If the profile is unreadable, any profile will do: the configuration is rejected anyway.
  const defaults = { profile: PROFILES[timings?.profile ?? "wan"], probes: probes ?? {} };
  const groups: GroupConfig[] = [];
  const written = read("groups", groupsSchema) ?? {};
  for (const [id, group] of Object.entries(written)) {
    const path = ["groups", id];
    const section = parseSection(groupSchema, group, path, findings);
    if (section === null) continue;
    if (section.fence === undefined) findings.push({ ...NO_FENCE, path: [...path, "fence"] });
    groups.push(buildGroup(id, section, defaults, path, findings));
  }
  const notify =
    raw["notify"] === undefined ? null : readNotify(raw["notify"], Object.keys(written), findings);
  const draft = {
    witnesses: witnesses === null ? null : buildWitnesses(witnesses),
    sites,
    leaders: leaders ?? [],
    timings: timings === null ? null : buildTimings(timings),
    dns,
    groups,
    groupNames: Object.keys(written),
  };
  for (const finding of checkDraft(draft)) findings.push(finding);
  if (root === null || findings.some((finding) => isError(finding, "start"))) return null;
  if (draft.witnesses === null || draft.timings === null || sites === null) return null;
  const isLocal = raw["tls"] === undefined && draft.witnesses.flatMap(hostsOf).every(isLoopback);
  return {
    cluster: root.cluster,
    version: root.version,
    witnesses: draft.witnesses,
    sites: buildSites(sites),
    ...(leaders === undefined ? {} : { leaders: draft.leaders }),
    groups,
    timings: draft.timings,
    dns: dns === "absent" ? null : dns,
    ...(tls === null || tls === "off" || isLocal ? {} : { tls }),
    ...(notify === null ? {} : { notify }),
  };
}

function readDns(value: unknown, findings: Finding[]): EmbeddedDnsConfig | null {
  const section = parseSection(dnsSchema, value, ["dns"], findings);
  return section === null ? null : buildDns(section, findings);
}
