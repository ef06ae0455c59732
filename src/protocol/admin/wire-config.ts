/** Requests and responses of the configuration calls, and their messages in admin.proto. */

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
  missingIfEmpty,
  nullable,
  optional,
  string,
  wireObject,
} from "../protobuf/codec.js";
import { openEnum, openRefusalCode } from "./open-sets.js";
import { AUTHOR_FIELDS } from "./requests.js";

export interface ConfigQuery {
  /** The version whose text to return; null: the active version. */
  readonly version: number | null;
  readonly withDocument: boolean;
  /** As for a status. */
  readonly linearizable: boolean;
}

export interface ConfigReport {
  /** The responding witness. */
  readonly witness: string;
  /** The active version. */
  readonly version: number;
  readonly source: ConfigSource;
  /** Oldest first. */
  readonly versions: readonly (Omit<ConfigVersion, "text"> & { readonly hasDocument: boolean })[];
  /** The version that each voter last reported having applied; null: it has not been heard from. */
  readonly witnesses: readonly { readonly witness: string; readonly version: number | null }[];
  /** Groups whose changed records are being written, and why that has failed so far. */
  readonly outdated: readonly { readonly group: string; readonly problem: string | null }[];
  /** The text as written. Null: not requested, or not retained. */
  readonly document: string | null;
  /** The active version with all defaults filled in, as `ClusterConfig` JSON. Null: not requested. */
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
  /** The proposal is refused unless this version is active; null: any version. */
  readonly baseVersion: number | null;
  /** Apply it even if the trial finds failures. Anything that a witness forbids is still refused. */
  readonly despiteTrial: boolean;
  /** Apply it even if an effect `interrupts`. Absent: it is applied, with a warning. */
  readonly allowInterruption?: boolean;
  /** The document is a stored one with changes, so a `tls` or `fence` that it lacks keeps its stored meaning. */
  readonly isEdit?: boolean;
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

/** One thing that a configuration would do to a service. */
export interface ServiceEffect extends Difference {
  /** `stops`, `pauses`, `moves`, `first_primary` or `stays`; a newer release may have more. Pauses are not refused. */
  readonly kind: string;
  /** The sites that serve before and after; null: none, or not known. */
  readonly from: string | null;
  readonly to: string | null;
  /** It interrupts the service, or promotes a site without fencing the one that serves. */
  readonly interrupts: boolean;
}

/** What would happen if a configuration were applied. */
export interface ConfigTrial {
  /** The version with which it was compared. */
  readonly baseVersion: number;
  /** If there are any, all following fields except `refusal` are empty. */
  readonly errors: readonly DocumentProblem[];
  readonly warnings: readonly DocumentProblem[];
  readonly differences: readonly Difference[];
  /** The text is identical to the active configuration, including comments. */
  readonly unchanged: boolean;
  /** Failures come first. If many items passed, only the first are listed. */
  readonly items: readonly TrialItem[];
  /** Witnesses that did not respond, and so tested nothing. */
  readonly silent: readonly string[];
  /** Settings that take effect only when a witness restarts. */
  readonly needsRestart: readonly string[];
  /** Interruptions first. Absent: it was refused before that was worked out. */
  readonly effects?: readonly ServiceEffect[];
  /** Why it would be refused; null: it would be applied. */
  readonly refusal: { readonly code: RefusalCode; readonly message: string } | null;
}

/** Serves these calls. `signal` aborts when the caller stops waiting. */
export interface ConfigBackend {
  get(query: ConfigQuery, signal: AbortSignal): Promise<ConfigReport | Refusal>;
  try(proposal: ConfigProposal, signal: AbortSignal): Promise<ConfigTrial | Refusal>;
  apply(proposal: ConfigProposal, signal: AbortSignal): Promise<AdminResponse>;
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

/** The first message of a stream, without its piece of the configuration text. */
export const configProposal = message<Omit<ConfigProposal, "document">>({
  baseVersion: nullable(count),
  despiteTrial: flag,
  allowInterruption: optional(flag),
  isEdit: optional(flag),
  ...AUTHOR_FIELDS,
});

/** Any message of the stream. */
export const documentPiece = message<{ readonly document: Uint8Array | undefined }>({
  document: optional(bytes()),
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

const effects = list(
  message<ServiceEffect>({
    group: nullable(string),
    kind: string,
    from: nullable(string),
    to: nullable(string),
    interrupts: flag,
    text: string,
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
          secrets: missingIfEmpty(list(string)),
          localFile: optional(string),
        }),
      ),
    }),
  ),
  silent: list(string),
  needsRestart: list(string),
  // A list cannot be absent, but a message that wraps it can.
  effects: optional<readonly ServiceEffect[]>({
    encode: (value) => ({ list: effects.encode(value) }),
    decode: (wire) => effects.decode(wireObject(wire)["list"]),
  }),
  refusal: nullable(message<NonNullable<ConfigTrial["refusal"]>>({ code: openRefusalCode, message: string })),
});
