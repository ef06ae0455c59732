/**
 * Changes of the configuration that people make through the cluster (`config apply`), and what is kept of them.
 *
 * A file only founds or restores a cluster. A witness then stores its text (`config_adopt`), and from there on only
 * `config apply` changes the configuration: otherwise a forgotten file would undo a change.
 */
import type { ClusterConfig } from "./config.js";
import type { State } from "./state.js";

/** `files`: no text is stored yet, and a leader replicates its own file when that is newer. */
export type ConfigSource = "files" | "cluster";

/** What a person adds to a configuration when applying it. */
export interface ConfigChange {
  readonly by: string;
  readonly reason: string;
  /** The configuration as it was written, compressed by the drivers; the core does not read it. */
  readonly text: string;
  /** The first differences from the version before, one line each. */
  readonly summary: readonly string[];
}

/** One version of the configuration, as `config history` lists it. */
export interface ConfigVersion extends Omit<ConfigChange, "text"> {
  readonly version: number;
  readonly wallMs: number;
  /** Null: it came from a file. */
  readonly text: string | null;
}

/** Replaces the version before `config.version`, and no other. */
export interface ConfigApply {
  readonly kind: "config_apply";
  readonly config: ClusterConfig;
  readonly hash: string;
  readonly change: ConfigChange;
}

/** Changes where the configuration comes from, while `version` is in force. */
export interface ConfigAdopt {
  readonly kind: "config_adopt";
  readonly source: ConfigSource;
  readonly version: number;
  /** The text of that version, as in `ConfigChange`; empty if it is not known, or when returning to files. */
  readonly text: string;
  readonly by: string;
  readonly reason: string;
}

/** How many versions the state keeps. */
export const CONFIG_VERSIONS_MAX = 20;
/** Fewer are kept if the total length of their texts exceeds this. Unit: characters. */
export const CONFIG_TEXTS_MAX = 2 * 1024 * 1024;
/** Maximum number of lines in a summary. */
export const SUMMARY_LINES_MAX = 12;

export function configSourceOf({ configSource }: Pick<State, "configSource">): ConfigSource {
  return configSource ?? "files";
}

/** A witness asks another one to try what is new in a configuration. Sent again until the answer is complete. */
export interface TrialRequest {
  readonly kind: "trial";
  readonly id: string;
  /** Null: it was sent before, and the other witness has said that the trial is running. */
  readonly config: ClusterConfig | null;
  /** In place of `config`: send a test message to these receivers, or to all. From log version 11. */
  readonly test?: { readonly receivers: readonly string[]; readonly by: string };
}

export interface TrialAnswer {
  readonly kind: "trial_answer";
  readonly id: string;
  /** Null: the trial is still running. */
  readonly findings: readonly TrialFinding[] | null;
}

/** `forbidden`: the witness's local file does not allow it, so it was not tried. */
export const TRIAL_OUTCOMES = ["passed", "failed", "forbidden"] as const;

/** What one witness found when it tried one thing. */
export interface TrialFinding {
  /** With a witness's first failure: the secrets that it may not use or cannot read, and the file that allows them. */
  readonly secrets?: readonly string[];
  readonly localFile?: string;
  /** Such as `check shop/a/web`; the same at every witness. */
  readonly subject: string;
  readonly outcome: (typeof TRIAL_OUTCOMES)[number];
  readonly text: string;
}

/** The version that the sender has applied; a question also asks for the receiver's. */
export interface VersionMessage {
  readonly kind: "config_version";
  readonly version: number;
  readonly isQuestion: boolean;
}

/** They decide nothing, so the process sends and answers them without the core. */
export type ConfigMessage = TrialRequest | TrialAnswer | VersionMessage;
