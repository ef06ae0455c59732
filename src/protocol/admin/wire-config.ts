/** The calls about the configuration: what they ask and answer, and how that looks in admin.proto. */

import type { Difference } from "../../config/difference.js";
import type { AdminResponse, Refusal } from "../../core/model/admin.js";
import type { RefusalCode } from "../../core/model/code.js";
import {
  type ConfigSource,
  type ConfigVersion,
  TRIAL_OUTCOMES,
  type TrialFinding,
} from "../../core/model/config-change.js";
import type { SessionKey } from "../../core/model/state.js";
import {
  bytes,
  count,
  flag,
  list,
  message,
  millis,
  nullable,
  oneOf,
  optional,
  string,
} from "../protobuf/codec.js";
import { openEnum, openRefusalCode } from "./open-sets.js";
import { AUTHOR_FIELDS } from "./requests.js";

export interface ConfigQuery {
  /** Whose document is wanted; null: that of the version in force. */
  readonly version: number | null;
  readonly withDocument: boolean;
  /** As for a status. */
  readonly linearizable: boolean;
}

export interface ConfigReport {
  /** The witness that answers. */
  readonly witness: string;
  /** The version in force. */
  readonly version: number;
  readonly source: ConfigSource;
  /** Oldest first. */
  readonly versions: readonly (Omit<ConfigVersion, "text"> & { readonly hasDocument: boolean })[];
  /** The version that each voting witness was last heard to have applied; null: it was not heard. */
  readonly witnesses: readonly { readonly witness: string; readonly version: number | null }[];
  /** Groups whose changed records are being written, and why that has failed so far. */
  readonly outdated: readonly { readonly group: string; readonly problem: string | null }[];
  /** As it was written. Null: it was not asked for, or is not kept. */
  readonly document: string | null;
  /** The version in force with all defaults filled in, as JSON of a `ClusterConfig`. Null: it was not asked for. */
  readonly settings: string | null;
}

interface Author {
  readonly by: string;
  readonly reason: string;
  readonly session?: SessionKey;
}

export interface ConfigProposal extends Author {
  /** YAML or JSON. Its `version` is ignored. */
  readonly document: string;
  /** It is refused unless this version is in force; null: whichever is. */
  readonly baseVersion: number | null;
  /** Also if something fails in the trial. What a witness does not allow is refused all the same. */
  readonly despiteTrial: boolean;
}

export interface ConfigAdoption extends Author {
  readonly source: ConfigSource;
}

/** An error or a warning of `config check`. Line and column count from 1; 0: not known. */
export interface DocumentProblem {
  readonly code: string;
  readonly line: number;
  readonly column: number;
  readonly path: string;
  readonly message: string;
  readonly remedy: string;
  readonly value: string | null;
}

/** One thing that was tried, and what each witness found. */
export interface TrialItem {
  readonly subject: string;
  /** The configuration is refused because of it. */
  readonly blocks: boolean;
  readonly results: readonly ({ readonly witness: string } & Omit<TrialFinding, "subject">)[];
}

/** What would become of a document. */
export interface ConfigTrial {
  /** The version with which it was compared. */
  readonly baseVersion: number;
  /** With any, all that follows is empty but for `refusal`. */
  readonly errors: readonly DocumentProblem[];
  readonly warnings: readonly DocumentProblem[];
  readonly differences: readonly Difference[];
  /** Not even a comment differs from the document in force. */
  readonly unchanged: boolean;
  /** What failed first. Of many things that passed, only the first are listed. */
  readonly items: readonly TrialItem[];
  /** Witnesses that gave no answer, and so have tried nothing. */
  readonly silent: readonly string[];
  /** Settings that a witness takes up only when it starts. */
  readonly needsRestart: readonly string[];
  /** Why it would be refused; null: it would be applied. */
  readonly refusal: { readonly code: RefusalCode; readonly message: string } | null;
}

/** What serves these calls. `signal`: nobody waits for the answer any more. */
export interface ConfigBackend {
  get(query: ConfigQuery, signal: AbortSignal): Promise<ConfigReport | Refusal>;
  try(proposal: ConfigProposal, signal: AbortSignal): Promise<ConfigTrial | Refusal>;
  apply(proposal: ConfigProposal, signal: AbortSignal): Promise<AdminResponse>;
  adopt(adoption: ConfigAdoption, signal: AbortSignal): Promise<AdminResponse>;
}

const SOURCES = ["files", "cluster"] as const;

export const configQuery = message<ConfigQuery>({
  version: nullable(count),
  withDocument: flag,
  linearizable: flag,
});

export const configReport = message<ConfigReport>({
  witness: string,
  version: count,
  source: openEnum(SOURCES, "CONFIG_SOURCE"),
  versions: list(
    message<ConfigReport["versions"][number]>({
      version: count,
      wallMs: millis,
      by: string,
      reason: string,
      summary: list(string),
      hasDocument: flag,
    }),
  ),
  witnesses: list(message<ConfigReport["witnesses"][number]>({ witness: string, version: nullable(count) })),
  outdated: list(message<ConfigReport["outdated"][number]>({ group: string, problem: nullable(string) })),
  document: nullable(string),
  settings: nullable(string),
});

/** The first message of a stream, without its piece of the document. */
export const configProposal = message<Omit<ConfigProposal, "document">>({
  baseVersion: nullable(count),
  despiteTrial: flag,
  ...AUTHOR_FIELDS,
});

/** Any message of the stream. */
export const documentPiece = message<{ readonly document: Uint8Array | undefined }>({
  document: optional(bytes()),
});

export const configAdoption = message<ConfigAdoption>({
  source: oneOf(SOURCES, "CONFIG_SOURCE"),
  ...AUTHOR_FIELDS,
});

const problems = list(
  message<DocumentProblem>({
    code: string,
    line: count,
    column: count,
    path: string,
    message: string,
    remedy: string,
    value: nullable(string),
  }),
);

export const configTrial = message<ConfigTrial>({
  baseVersion: count,
  errors: problems,
  warnings: problems,
  differences: list(message<Difference>({ group: nullable(string), text: string })),
  unchanged: flag,
  items: list(
    message<TrialItem>({
      subject: string,
      blocks: flag,
      results: list(
        message<TrialItem["results"][number]>({
          witness: string,
          outcome: openEnum(TRIAL_OUTCOMES, "TRIAL_OUTCOME"),
          text: string,
        }),
      ),
    }),
  ),
  silent: list(string),
  needsRestart: list(string),
  refusal: nullable(message<NonNullable<ConfigTrial["refusal"]>>({ code: openRefusalCode, message: string })),
});
