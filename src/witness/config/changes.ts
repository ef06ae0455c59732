/**
 * Serves the configuration RPCs. The witness that receives a change parses it in a child process, has every witness try
 * it, works out what it would do to the services, and only then submits it to the core.
 */

import type { AcceptedConfig, ConfigResult } from "../../config/config.js";
import { differencesOf, summarize } from "../../config/difference.js";
import { withFormerDefaults, withModesInForce, withTlsInForce } from "../../config/inherit.js";
import { parseInChild } from "../../config/load-in-child.js";
import { packText, unpackText, withVersionLine } from "../../config/stored-text.js";
import { assert } from "../../core/base/assert.js";
import { type AdminResponse, type ConfigWrite, type Refusal, refuse } from "../../core/model/admin.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../../core/model/config.js";
import { configSourceOf, SUMMARY_LINES_MAX } from "../../core/model/config-change.js";
import { describeNoSync } from "../../core/model/database/text.js";
import { lookup, runningPlan } from "../../core/model/group.js";
import { LATE_ANSWERS_VERSION, logVersionOf } from "../../core/model/log/log-version.js";
import type { Discovery } from "../../core/model/observation.js";
import { siteToUpdate } from "../../core/model/records.js";
import type { SessionKey } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import { newConfigRefusal } from "../../core/state-machine/apply-config.js";
import { changeRefusal } from "../../core/state-machine/config-versions.js";
import { recall } from "../../core/state-machine/sessions.js";
import { withAwaitedVoters } from "../../core/state-machine/takeover.js";
import { responseOf } from "../../core/witness/requests/pending-requests.js";
import { abortAfter, withDeadline } from "../../io/deadline.js";
import { FRAME_BYTES_MAX, TRIALS_MAX } from "../../io/limits/peers.js";
import { oneLine } from "../../io/log/printable.js";
import { isRefusal } from "../../protocol/admin/requests.js";
import type {
  ConfigBackend,
  ConfigProposal,
  ConfigQuery,
  ConfigReport,
  ConfigTrial,
  ServiceEffect,
} from "../../protocol/admin/wire-config.js";
import { mergeWarnings } from "../../schema/merge-warnings.js";
import { formatPath, formatProblem } from "../../schema/problem.js";
import type { Runtime } from "../runtime.js";
import { affectedGroups, effectsOf, type Transition, unwatchedAgentsFilter } from "./effects.js";
import { type Configured, needsDiscovery, type Outlook, stateUnder } from "./forecast.js";
import type { TrialResults, Trials } from "./trials.js";
import {
  checkSubject,
  interruptionWarnings,
  itemsOf,
  refusalOfEffects,
  refusalOfItems,
  restartSettings,
  runningRefusal,
  switchSubject,
} from "./validate.js";
import type { Versions } from "./versions.js";

export interface ChangesOptions {
  readonly self: string;
  /** This witness's configuration file as it was at the start; null: it has none. */
  readonly own: { readonly config: ClusterConfig; readonly text: string } | null;
  readonly runtime: Pick<Runtime, "request" | "state">;
  readonly versions: Pick<Versions, "ofAll">;
  readonly trials: Pick<Trials, "everywhere">;
  /** Finds out where the group's names point. */
  readonly look: (group: GroupConfig) => Promise<Discovery>;
}

/** A configuration that was parsed as the successor of `baseVersion`. */
interface Prepared {
  readonly document: string;
  readonly baseVersion: number;
  readonly isEdit: boolean;
  readonly read: ConfigResult;
  /** Null: it has not been tried. */
  results: TrialResults | null;
}

/** How long after its trial a configuration can be applied without another one. Unit: ms. */
const PREPARED_MS = 60_000;
/** Space reserved for the rest of the configuration's log entry. Unit: bytes. */
const ENVELOPE_BYTES = 64 * 1024;

/** The time for looking up the names of all groups. Together with the trial, it has to fit into one call. Unit: ms. */
const LOOK_MS = 10_000;
const CONCURRENT_LOOKUPS = 8;
/** Maximum wait for the leader to store the founding file. Unit: ms. */
const STORE_MS = 5000;

export class ConfigChanges implements ConfigBackend {
  readonly #options: ChangesOptions;
  #prepared: Prepared | null = null;
  #forget: NodeJS.Timeout | undefined;
  #preparing = 0;

  constructor(options: ChangesOptions) {
    this.#options = options;
  }

  async get(
    { version, withDocument, linearizable }: ConfigQuery,
    signal: AbortSignal,
  ): Promise<ConfigReport | Refusal> {
    const state = await this.#stateNow(linearizable, signal);
    if (isRefusal(state)) return state;
    const { config, configVersions = [] } = state;
    const { self, versions } = this.#options;
    return {
      witness: self,
      version: config.version,
      source: configSourceOf(state),
      versions: configVersions.map(({ text, ...rest }) => ({ ...rest, hasDocument: Boolean(text) })),
      witnesses: await versions.ofAll(),
      outdated: Object.values(state.groups)
        .filter((group) => siteToUpdate(group) !== null)
        .map(({ id, outdated }) => ({ group: id, problem: outdated?.problem?.message ?? null })),
      document: withDocument ? this.#documentOf(state, version ?? config.version) : null,
      settings: withDocument ? JSON.stringify(withAwaitedVoters(state, config)) : null,
    };
  }

  async try(proposal: ConfigProposal, signal: AbortSignal): Promise<ConfigTrial | Refusal> {
    const state = await this.#stateNow(true, signal);
    if (isRefusal(state)) return state;
    // What was wrong may have been repaired since.
    if (this.#prepared !== null) this.#prepared.results = null;
    const evaluated = await this.#evaluate(state, proposal, signal);
    if (isRefusal(evaluated)) return evaluated;
    const { trial } = evaluated;
    if (proposal.allowInterruption !== undefined) return trial;
    return { ...trial, differences: [...interruptionWarnings(trial.effects), ...trial.differences] };
  }

  async apply(proposal: ConfigProposal, signal: AbortSignal): Promise<AdminResponse> {
    const { document, by, reason, session } = proposal;
    const state = await this.#stateNow(true, signal);
    if (isRefusal(state)) return state;
    const early =
      this.#answerOf(session) ?? this.#changeRefusal(state, proposal.baseVersion ?? state.config.version);
    if (early !== null) return early;
    const evaluated = await this.#evaluate(state, proposal, signal);
    if (isRefusal(evaluated)) return evaluated;
    const { trial, read } = evaluated;
    if (trial.refusal !== null || read.kind === "refused")
      return (
        this.#answerOf(session) ?? refuse(trial.refusal?.code ?? "invalid", trial.refusal?.message ?? "")
      );
    const warnings = interruptionWarnings(trial.effects);
    const summary = summarize([...warnings, ...trial.differences], SUMMARY_LINES_MAX).map((line) =>
      oneLine(line, 300),
    );
    const change = { by, reason, text: packText(document), summary };
    if (
      Buffer.byteLength(JSON.stringify(read.config)) + change.text.length >
      FRAME_BYTES_MAX - ENVELOPE_BYTES
    )
      return refuse(
        "invalid",
        "the configuration is too large, counting both its text and its settings: split the groups between clusters",
      );
    if (configSourceOf(state) === "files") await this.#store(state, signal);
    const answer = await this.#write(
      { kind: "config_apply", config: read.config, hash: read.hash, change },
      session,
      signal,
    );
    // A program may apply a configuration without ever asking for its trial.
    return answer.kind === "accepted"
      ? { ...answer, message: [answer.message, ...summarize(warnings, 3)].join("; ") }
      : answer;
  }

  /**
   * Has the cluster store this witness's file, if that is the one that founded it. Every witness calls this until one
   * has succeeded, because the leader's file may have been edited since.
   */
  async storeFoundingFile(): Promise<void> {
    const { runtime, own } = this.#options;
    const { config, ...state } = runtime.state();
    if (config === null || configSourceOf(state) === "cluster" || own?.config.version !== config.version)
      return;
    if (this.#documentOf({ ...state, config }, config.version) !== null)
      await this.#store({ ...state, config }, abortAfter(STORE_MS));
  }

  /** Ends the founding, with the text in force if this witness has it. A refusal shows in what follows. */
  async #store(state: Configured, signal: AbortSignal): Promise<void> {
    const { version } = state.config;
    const document = this.#documentOf(state, version);
    const text = document === null ? "" : packText(document);
    const author = { by: this.#options.self, reason: "its file is stored" };
    await this.#ask({ kind: "config_adopt", source: "cluster", version, text, ...author }, signal);
  }

  /** Like `changeRefusal`, but `apply` ends the founding itself, unless a restored cluster still awaits its file. */
  #changeRefusal(state: Configured, base: number): Refusal | null {
    const { self, own } = this.#options;
    const version = own?.config.version ?? 0;
    if (configSourceOf(state) === "cluster" || version <= state.config.version)
      return changeRefusal({ ...state, configSource: "cluster" }, base);
    return refuse(
      "config_in_files",
      `the file of ${self}, version ${version}, is not in force yet: \`pointsman status\` says why`,
    );
  }

  async #stateNow(linearizable: boolean, signal: AbortSignal): Promise<Configured | Refusal> {
    const answer = await this.#ask({ kind: "status", linearizable, filter: NO_GROUPS }, signal);
    if (answer.kind === "refused") return answer;
    const state = this.#options.runtime.state();
    const { config } = state;
    return config === null
      ? refuse("not_ready", "no configuration is replicated yet; try again")
      : { ...state, config };
  }

  /** The outcome of an earlier copy of the write; null if there was none. */
  #answerOf(session: SessionKey | undefined): AdminResponse | null {
    const known = session === undefined ? null : recall(this.#options.runtime.state().sessions, session);
    return known === null ? null : responseOf(known);
  }

  #write(write: ConfigWrite, session: SessionKey | undefined, signal: AbortSignal): Promise<AdminResponse> {
    return this.#ask(session === undefined ? write : { ...write, session }, signal);
  }

  /** The runtime never answers an aborted request, so this supplies the refusal. */
  #ask(request: Parameters<Runtime["request"]>[0], signal: AbortSignal): Promise<AdminResponse> {
    const late = refuse(
      request.kind === "status" ? "no_leader" : "unknown_outcome",
      "the cluster gave no answer in time",
    );
    if (signal.aborted) return Promise.resolve(refuse("busy", "it took too long; nothing was done"));
    return new Promise((resolve) => {
      signal.addEventListener("abort", () => resolve(late), { once: true });
      void this.#options.runtime.request(request, signal).then(resolve);
    });
  }

  /** The text as it was applied, or this witness's own file if that matches the version in force. */
  #documentOf(state: Configured, version: number): string | null {
    const { config, configVersions } = state;
    const kept = unpackText(configVersions?.find((one) => one.version === version)?.text ?? null);
    const { own } = this.#options;
    if (kept !== null || own === null || version !== config.version) return kept;
    const inForce = [config, withAwaitedVoters(state, config)];
    return inForce.some((one) => differencesOf(own.config, one).length === 0) ? own.text : null;
  }

  async #evaluate(
    state: Configured,
    proposal: ConfigProposal,
    signal: AbortSignal,
  ): Promise<{ readonly trial: ConfigTrial; readonly read: ConfigResult } | Refusal> {
    if (this.#preparing >= TRIALS_MAX)
      return refuse("busy", "other configurations are being tried; try again");
    this.#preparing++;
    try {
      const prepared = await this.#prepare(proposal, state);
      const trial = await this.#trialOf(state, prepared, proposal, signal);
      return isRefusal(trial) ? trial : { trial, read: prepared.read };
    } finally {
      this.#preparing--;
    }
  }

  async #prepare({ document, isEdit = false }: ConfigProposal, state: Configured): Promise<Prepared> {
    const { version: baseVersion } = state.config;
    const last = this.#prepared;
    if (last?.document === document && last.baseVersion === baseVersion && last.isEdit === isEdit)
      return last;
    const written = await parseInChild(isEdit ? "edit" : "change", document, "the configuration", {
      version: baseVersion + 1,
    });
    const read = written.kind === "refused" ? written : meaningOf(written, isEdit, state);
    this.#prepared = { document, baseVersion, isEdit, read, results: null };
    this.#keep();
    return this.#prepared;
  }

  #keep(): void {
    clearTimeout(this.#forget);
    this.#forget = setTimeout(() => {
      this.#prepared = null;
    }, PREPARED_MS).unref();
  }

  async #trialOf(
    state: Configured,
    prepared: Prepared,
    proposal: ConfigProposal,
    signal: AbortSignal,
  ): Promise<ConfigTrial | Refusal> {
    const { read, baseVersion, document } = prepared;
    const untried = {
      baseVersion,
      errors: [],
      warnings: [],
      differences: [],
      unchanged: false,
      items: [],
      silent: [],
      needsRestart: [],
    };
    if (read.kind === "refused") {
      const [first] = read.errors;
      const message = first === undefined ? "the configuration has errors" : formatProblem(first);
      return { ...untried, errors: read.errors, refusal: { code: "invalid", message } };
    }
    const { config } = read;
    const differences = differencesOf(state.config, config);
    const plain = (text: string): string => withVersionLine(text, 1) ?? text;
    const described = {
      ...untried,
      warnings: mergeWarnings(read.warnings).map(
        ({ warning: { code, line, path, message, remedy }, more }) => {
          return { code, line, column: 0, path: `${formatPath(path)}${more}`, message, remedy, value: null };
        },
      ),
      differences,
      unchanged:
        differences.length === 0 && plain(document) === plain(this.#documentOf(state, baseVersion) ?? ""),
      needsRestart: restartSettings(state.config, config),
    };
    const conflict =
      newConfigRefusal(state, config) ??
      runningRefusal(state.config, config) ??
      (await this.#lossRefusal(state.config, config, signal));
    if (conflict !== null) return { ...described, refusal: { code: "config_conflict", message: conflict } };
    if (prepared.results === null) {
      prepared.results = differences.length === 0 ? new Map() : await this.#options.trials.everywhere(config);
      this.#keep();
    }
    const { results } = prepared;
    const items = itemsOf(state, config, results);
    // Looking up names sends secrets, which a witness may have just forbidden.
    const isForbidden = refusalOfItems(items, true) !== null;
    const effects = isForbidden ? undefined : await this.#effectsOf(state, config, results, signal);
    if (effects !== undefined && isRefusal(effects)) return effects;
    const refusal =
      refusalOfItems(items, proposal.despiteTrial) ??
      this.#changeRefusal(state, proposal.baseVersion ?? baseVersion) ??
      (proposal.allowInterruption === false ? refusalOfEffects(effects ?? []) : null);
    const silent = [...results].flatMap(([witness, findings]) => (findings === null ? [witness] : []));
    return {
      ...described,
      items,
      silent,
      ...(effects && { effects }),
      refusal: refusal && { code: refusal.code, message: refusal.message },
    };
  }

  /** Only its agents know a group's kind of database. */
  async #lossRefusal(
    before: ClusterConfig,
    after: ClusterConfig,
    signal: AbortSignal,
  ): Promise<string | null> {
    const groups = after.groups
      .filter(({ id, data }) => data?.lossBytes === null && findGroup(before, id)?.data?.lossBytes !== null)
      .map(({ id }) => id);
    if (groups.length === 0) return null;
    const answer = await this.#ask({ kind: "status", linearizable: false, filter: { groups } }, signal);
    const agents = answer.kind === "status" ? answer.status.agents : [];
    for (const { group, whyAsynchronous } of agents.flatMap((one) => one.groups))
      if (whyAsynchronous !== undefined)
        return `groups.${group}.data.loss: ${describeNoSync(whyAsynchronous)}`;
    return null;
  }

  async #effectsOf(
    base: Configured,
    config: ClusterConfig,
    results: TrialResults,
    signal: AbortSignal,
  ): Promise<readonly ServiceEffect[] | Refusal> {
    const filter = unwatchedAgentsFilter(base);
    const answer = await this.#ask({ kind: "status", linearizable: false, filter }, signal);
    if (answer.kind === "refused") return answer;
    assert(answer.kind === "status", "a status is answered with a status");
    const { clusterTimeMs: nowMs, agents } = answer.status;
    // Groups may have moved during the trial. If the configuration has changed too, the leader refuses this one.
    const latest = this.#options.runtime.state();
    const before =
      latest.config?.version === base.config.version ? { ...latest, config: latest.config } : base;
    const after = stateUnder(before, config, nowMs);
    if (typeof after === "string") return refuse("config_conflict", after);
    const looks = await lookUpNames({ before, after }, this.#options.look);
    return effectsOf({ before, after }, { nowMs, agents, looks, ...outlookOfTrial(results) });
  }
}

function meaningOf(read: AcceptedConfig, isEdit: boolean, state: Configured): AcceptedConfig {
  const { config, groups, retired = {} } = state;
  const modeOf = (id: string): GroupConfig["mode"] | undefined => {
    // A removed group returns with its primary, unless it has left.
    const removed = lookup(retired, id);
    if (removed?.ticket.site != null && removed.leave === undefined) return removed.mode;
    // A group that began on hold was never enabled.
    const current = lookup(groups, id);
    const isNew = current?.ticket.site === null && runningPlan(current) === null;
    return isNew && findGroup(config, id)?.mode === "hold" ? "observe" : undefined;
  };
  const storable = logVersionOf(state) < LATE_ANSWERS_VERSION ? withFormerDefaults(read) : read;
  return withModesInForce(isEdit ? withTlsInForce(storable, config) : storable, config, modeOf);
}

function outlookOfTrial(results: TrialResults): Pick<Outlook, "tried" | "canSwitch"> {
  const opinions = new Map<string, "up" | "down">();
  for (const [witness, findings] of results)
    for (const { subject, outcome } of findings ?? [])
      opinions.set(`${witness} ${subject}`, outcome === "passed" ? "up" : "down");
  return {
    tried: (witness, check) => opinions.get(`${witness} ${checkSubject(check)}`),
    canSwitch: (witness, group) => opinions.get(`${witness} ${switchSubject(group)}`) === "up",
  };
}

/** Looks up the names of the affected groups that have no primary now. Those that take too long are left out. */
export async function lookUpNames(
  transition: Transition,
  look: (group: GroupConfig) => Promise<Discovery>,
): Promise<ReadonlyMap<string, Discovery>> {
  const { before, after } = transition;
  const queue = affectedGroups(transition)
    .flatMap((id) => findGroup(after.config, id) ?? [])
    .filter((group) => lookup(before.groups, group.id)?.ticket.site == null && needsDiscovery(group));
  const looks = new Map<string, Discovery>();
  const work = async (): Promise<void> => {
    for (let group = queue.shift(); group !== undefined; group = queue.shift())
      looks.set(group.id, await look(group));
  };
  await withDeadline(Promise.all(Array.from({ length: CONCURRENT_LOOKUPS }, work)), LOOK_MS, null);
  queue.length = 0;
  return looks;
}
