/**
 * The world outside the witnesses: services, hooks, and a name server.
 *
 * Services fail outright, fall silent, answer wrongly or too late, flap, and may look different from each witness. A
 * hook can hang or fail. The name server changes its record by compare-and-swap, as the prerequisites of a real
 * update require: read first, then write only if nothing has changed since. Orders reach it over the same network as
 * everything else, so they can be late, duplicated, reordered, or carried out although the answer is lost.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import type { GroupConfig, TargetKey } from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import type { Plan, StepKey, StepName, StepOutcome } from "../../src/core/model/state.js";
import type { Fault } from "../../src/core/model/status/readiness.js";

/**
 * `flapping`: alternates between up and refused every `FLAP_MS`. `slow` never answers in time, and `sluggish` answers
 * after `SLUGGISH_MS`.
 */
export type ServiceState = "up" | "refused" | "silent" | "wrong" | "slow" | "sluggish" | "flapping";
/** `hangs`: nothing comes back. `asks_again`: exit code 75. */
export type HookState = "works" | "fails" | "asks_again" | "hangs";

/**
 * One answer of a hostile service. `unjudged`: no witness can evaluate it in time, so it says nothing about the
 * service; `late`: the same, but known only after a long wait. `blind`: it passes, but a failure would give no verdict.
 */
export type Answer = "ok" | "wrong" | "silent" | "unjudged" | "late" | "blind";
/**
 * How a hostile server handles a group's names: it refuses, sends malformed answers, contradicts itself, or answers
 * just before the step's deadline.
 */
export type NamesState = "refuses" | "garbage" | "contradicts" | "late";

/** A prerequisite that one witness lacks: these steps end with this outcome there, and nothing reaches the outside. */
export interface LackedMeans {
  readonly steps: readonly StepName[];
  readonly outcome: StepOutcome;
}

/** What can be wrong at one witness alone, as its drivers report it: its TSIG key, its programs, its link. */
export type Means = "key" | "programs" | "line";

export const LACKED: Readonly<Record<Means, LackedMeans>> = {
  key: { steps: ["route"], outcome: outcome("failed", "dns_badsig", "the signature is wrong", false) },
  programs: {
    steps: ["drain", "fence", "promote", "route"],
    outcome: outcome("failed", "hook_missing", "it is not installed on this witness", true),
  },
  line: {
    steps: ["route", "verify"],
    outcome: outcome("failed", "dns_unreachable", "no route to the name server", true),
  },
};

export interface NameRecord {
  readonly site: SiteId;
  readonly epoch: number;
}

/** The message of an update that does not recognize the records written by an earlier update. */
export const UNKNOWN_RECORDS = "the records are those of no configuration that is known";

/** What is written beside the epoch. */
export interface Content {
  /** As JSON. */
  readonly records: string;
  readonly ttlSeconds: number;
}

/** What an update writes, and whether it recognizes the existing records as its own. */
export interface Contents extends Content {
  isKnown(found: NameRecord & Content): boolean;
}

/** What the group's names should say while that site is primary. */
export function contentOf({ sites, route: [route] }: GroupConfig, site: string): Content {
  const records = JSON.stringify(sites.find((at) => at.site === site)?.records ?? []);
  return { records, ttlSeconds: route !== undefined && "ttlSeconds" in route ? route.ttlSeconds : 0 };
}

const EVERYBODY = "*";

/** The place of the name server on the network. */
export const NAMES = "names";

const FLAP_MS = 700;
const SLUGGISH_MS = 1500;
/** Maximum time that drivers let an answer wait for evaluation. Unit: ms. */
export const EVALUATION_MS = 3000;
/** Maximum untrusted text that the drivers pass on from one answer. Unit: characters. */
const FOREIGN_TEXT = "x".repeat(200);

/** A cycle of answers; each witness gets them starting from the first. */
interface Script {
  readonly answers: readonly Answer[];
  readonly given: Map<string, number>;
}

export class Outside {
  readonly #services = new Map<TargetKey, ServiceState>();
  /** What one witness alone sees of a target: "w-a shop/a/web". */
  readonly #seenBy = new Map<string, ServiceState>();
  /** Hostile services, by the witness that sees them (or `EVERYBODY`) and target. */
  readonly #scripts = new Map<string, Script>();
  readonly #names = new Map<string, NameRecord>();
  readonly #contents = new Map<string, Content>();
  readonly #hostileNames = new Map<string, NamesState>();
  /** The groups whose names somebody has edited by hand. */
  readonly edited = new Set<string>();
  /** The groups whose routes read back a wrong value. */
  readonly misread = new Set<string>();
  /** Further faults that every preflight check of a group finds. */
  readonly faults = new Map<string, readonly Fault[]>();
  /** How many answers were contradictions. */
  #contradictions = 0;
  /** By target and witness: the callback for when an open connection is closed. */
  readonly #kept = new Map<TargetKey, Map<string, () => void>>();
  /** How the hooks of a step end. */
  readonly hooks = new Map<StepName, HookState>();
  /** The same for one group: "shop promote". */
  readonly groupHooks = new Map<string, HookState>();
  /** Their duration, where it is not negligible. Unit: ms. */
  readonly hookMs = new Map<StepName, number>();
  /** By witness: what it alone lacks. */
  readonly lacks = new Map<string, LackedMeans>();
  /** The name server takes no updates. */
  refusesUpdates = false;
  /** Every change of a name, in order. */
  readonly changes: { readonly group: string; readonly record: NameRecord }[] = [];
  /** The number of changes before each deletion by hand. */
  readonly deletions: number[] = [];

  /** Sets the state of a service; with `witness`, only as seen by that witness, until it is "up" again. */
  set(target: TargetKey, state: ServiceState, witness: string | null = null): void {
    if (witness === null) this.#services.set(target, state);
    else if (state === "up") this.#seenBy.delete(`${witness} ${target}`);
    else this.#seenBy.set(`${witness} ${target}`, state);
    // Any other change closes the service's connections, even a reload that leaves it up.
    if (state === "silent" || state === "slow" || state === "sluggish") return;
    for (const id of witness === null ? (this.#kept.get(target)?.keys() ?? []) : [witness]) {
      this.#kept.get(target)?.get(id)?.();
      this.#kept.get(target)?.delete(id);
    }
  }

  /** The witness has a connection to the target, in place of an earlier one; null: it has none any more. */
  keep(target: TargetKey, witness: string, onClosed: (() => void) | null): void {
    const kept = this.#kept.get(target) ?? new Map<string, () => void>();
    this.#kept.set(target, kept);
    if (onClosed === null) kept.delete(witness);
    else kept.set(witness, onClosed);
  }

  /** The target cycles through these answers, for `witness` alone or for all; returns a function that ends this. */
  setHostile(target: TargetKey, answers: readonly Answer[], witness: string | null): () => void {
    const name = `${witness ?? EVERYBODY} ${target}`;
    const script = { answers, given: new Map() };
    this.#scripts.set(name, script);
    return () => {
      if (this.#scripts.get(name) === script) this.#scripts.delete(name);
    };
  }

  /** The server of the group's names is hostile in that way until the returned function is called. */
  makeNamesHostile(group: string, state: NamesState): () => void {
    this.#hostileNames.set(group, state);
    return () => {
      if (this.#hostileNames.get(group) === state) this.#hostileNames.delete(group);
    };
  }

  /** What is wrong with the server of the group's names; null: nothing. */
  namesState(group: string): NamesState | null {
    return this.#hostileNames.get(group) ?? null;
  }

  /**
   * True if the target is healthy as seen by that witness. An answer that cannot be evaluated is not a fault.
   */
  isUp(target: TargetKey, witness: string): boolean {
    const isFailing = this.#scriptOf(target, witness)?.answers.some(
      (answer) => answer === "wrong" || answer === "silent",
    );
    const state = this.#services.get(target) ?? "up";
    return (
      !isFailing && !this.#seenBy.has(`${witness} ${target}`) && (state === "up" || state === "sluggish")
    );
  }

  /** The answer that the witness gets from the target every time; null if the target is not hostile, or varies. */
  steadyAnswer(target: TargetKey, witness: string): Answer | null {
    const [first = null, ...rest] = this.#scriptOf(target, witness)?.answers ?? [];
    return rest.length === 0 ? first : null;
  }

  /** What a probe meets while the service is stopped on purpose, which is no fault; null while it is not. */
  whileStopped: (target: TargetKey) => ServiceState | null = () => null;

  /** Whether anything listens at `WRONG_PORT`. */
  isWrongPortOpen = true;

  /** The result of a probe that took `rttMs` on the network. */
  probe(target: TargetKey, witness: string, rttMs: number, nowMs: number): ProbeResult {
    const script = this.#scriptOf(target, witness);
    const stopped = this.whileStopped(target);
    if (script !== undefined && stopped === null) return hostileResult(script, witness, rttMs);
    const seen = this.#seenBy.size === 0 ? undefined : this.#seenBy.get(`${witness} ${target}`);
    const state = stopped ?? seen ?? this.#services.get(target) ?? "up";
    const refused = state === "refused" || (state === "flapping" && Math.floor(nowMs / FLAP_MS) % 2 === 0);
    if (refused) return { kind: "definite", rttMs, text: "connection refused" };
    if (state === "wrong") return { kind: "definite", rttMs, text: "status 500" };
    if (state === "silent" || state === "slow") return { kind: "ambiguous", text: "no answer" };
    return { kind: "ok", rttMs: state === "sluggish" ? rttMs + SLUGGISH_MS : rttMs, text: "200" };
  }

  /** The time beyond its timeout taken by the last probe, whose answer could not be evaluated. Unit: ms. */
  evaluationMs(target: TargetKey, witness: string): number {
    const { answers, given } = this.#scriptOf(target, witness) ?? { answers: [], given: new Map() };
    return answers[((given.get(witness) ?? 1) - 1) % answers.length] === "late" ? EVALUATION_MS : 0;
  }

  #scriptOf(target: TargetKey, witness: string): Script | undefined {
    if (this.#scripts.size === 0) return undefined;
    return this.#scripts.get(`${witness} ${target}`) ?? this.#scripts.get(`${EVERYBODY} ${target}`);
  }

  /** Points the group's names at the site, as if set by hand before the cluster started. */
  serve(group: string, site: SiteId): void {
    this.#names.set(group, { site, epoch: 0 });
  }

  /** A person deletes the group's records, as the remedy for a foreign or outdated one says. */
  deleteName(group: string): void {
    this.#names.delete(group);
    this.#contents.delete(group);
    this.deletions.push(this.changes.length);
  }

  name(group: string): NameRecord | undefined {
    return this.#names.get(group);
  }

  /** Undefined: no update has written the group's names. */
  content(group: string): Content | undefined {
    return this.#contents.get(group);
  }

  /** The witness alone lacks that from now on, until the returned function is called. */
  take(witness: string, means: Means): () => void {
    const lacked = LACKED[means];
    this.lacks.set(witness, lacked);
    return () => {
      if (this.lacks.get(witness) === lacked) this.lacks.delete(witness);
    };
  }

  /** The outcome of a step that runs a hook; null: there is none before its time is up. */
  runHook(step: StepName, group = ""): StepOutcome | null {
    switch (this.groupHooks.get(`${group} ${step}`) ?? this.hooks.get(step) ?? "works") {
      case "works":
        return DONE;
      case "fails":
        return outcome("failed", "hook_failed", "ended with exit code 1", true);
      case "asks_again":
        return outcome("unknown", "hook_tempfail", "asks to be run again", true);
      case "hangs":
        return null;
    }
  }

  /**
   * How a witness interprets the answer `result` from a hostile server: a malformed or contradictory answer counts as a
   * disagreement, and the request is repeated until the step's deadline.
   */
  heard({ group, step }: StepKey, result: StepOutcome): StepOutcome {
    const state = this.namesState(group);
    if (state === null || state === "late") return result;
    if (state === "refuses") return outcome("failed", "dns_refused", `refused: ${FOREIGN_TEXT}`, true);
    if (state === "contradicts" && this.#contradictions++ % 2 === 0) return result;
    return step === "verify"
      ? outcome("failed", "dns_not_converged", `some servers do not agree: ${FOREIGN_TEXT}`, true)
      : outcome("unknown", "dns_malformed", `the answer is no valid DNS: ${FOREIGN_TEXT}`, true);
  }

  /** An update arrives that asserts that the record is still `read`. Null: it was changed meanwhile, read again. */
  update(key: StepKey, { to }: Plan, read: NameRecord | undefined, contents?: Contents): StepOutcome | null {
    if (this.refusesUpdates) return outcome("failed", "dns_refused", "the server refuses updates", true);
    if (this.edited.has(key.group))
      return outcome("failed", "foreign_change", "somebody else has changed the name", false);
    if (read !== undefined && read.epoch > key.epoch)
      return outcome(
        "failed",
        "stale_epoch",
        `the record is from a later switch (number ${read.epoch})`,
        false,
      );
    if (this.#names.get(key.group) !== read) return null;
    const found = this.#contents.get(key.group);
    if (read !== undefined && found !== undefined && contents?.isKnown({ ...read, ...found }) === false)
      return outcome("failed", "foreign_change", UNKNOWN_RECORDS, false);
    // As at a real server, the TTL is not compared.
    if (read?.epoch === key.epoch && read.site === to && found?.records === contents?.records) return DONE;
    if (contents !== undefined)
      this.#contents.set(key.group, { records: contents.records, ttlSeconds: contents.ttlSeconds });
    const record = { site: to, epoch: key.epoch };
    this.#names.set(key.group, record);
    this.changes.push({ group: key.group, record });
    return DONE;
  }

  /** Whether the name says what the plan wants. */
  verify({ group }: StepKey, { to }: Plan): StepOutcome {
    const isThere = this.#names.get(group)?.site === to;
    return isThere ? DONE : outcome("failed", "disagree", "another site answers", true);
  }
}

function hostileResult({ answers, given }: Script, witness: string, rttMs: number): ProbeResult {
  const count = given.get(witness) ?? 0;
  given.set(witness, count + 1);
  const text = `${count} ${FOREIGN_TEXT}`;
  switch (answers[count % answers.length] ?? "ok") {
    case "ok":
      return { kind: "ok", rttMs, text };
    case "blind":
      return { kind: "ok", rttMs, text, blind: "a member of `any` gives no opinion" };
    case "wrong":
      return { kind: "definite", rttMs, text };
    case "silent":
      return { kind: "ambiguous", text };
    case "unjudged":
    case "late":
      return { kind: "failed", text };
  }
}

export function outcome(
  kind: StepOutcome["kind"],
  code: string,
  message: string,
  retriable: boolean,
): StepOutcome {
  return { kind, code, message, retriable, detail: "" };
}

const DONE = outcome("done", "ok", "done", false);
