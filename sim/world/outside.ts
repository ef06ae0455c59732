/**
 * The world outside the witnesses: services, hooks, and a name server.
 *
 * Services fail outright, fall silent, answer wrongly or too late, flap, and may look different from each witness. A
 * hook can hang or fail. The name server changes its record by compare-and-swap, as the prerequisites of a real
 * update make it do: read first, then write only if nothing has changed since. Orders reach it over the same network
 * as everything else, so that they can be late, doubled, out of order, and carried out although the answer is lost.
 */
import type { SiteId } from "../../src/core/base/ids.js";
import type { GroupConfig, TargetKey } from "../../src/core/model/config.js";
import type { ProbeResult } from "../../src/core/model/observation.js";
import type { Plan, StepKey, StepName, StepOutcome } from "../../src/core/model/state.js";

/** `flapping`: up and refused by turns of `FLAP_MS`. */
export type ServiceState = "up" | "refused" | "silent" | "wrong" | "slow" | "flapping";
/** `hangs`: nothing comes back. `asks_again`: exit code 75. */
export type HookState = "works" | "fails" | "asks_again" | "hangs";

/**
 * One answer of a hostile service. `unjudged`: no witness can judge it in time, so it says nothing of the service;
 * `late`: and that is known only when it has waited for long.
 */
export type Answer = "ok" | "wrong" | "silent" | "unjudged" | "late";
/**
 * What a hostile server makes of a group's names: it refuses, gives what is no answer, contradicts itself, or answers
 * just before the step's time is up.
 */
export type NamesState = "refuses" | "garbage" | "contradicts" | "late";

/** What one witness lacks: these steps end so for it, and nothing reaches the outside. */
export interface LackedMeans {
  readonly steps: readonly StepName[];
  readonly outcome: StepOutcome;
}

/** What can be wrong at one witness alone, as its drivers tell it: its TSIG key, its programs, its line. */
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

/** What an update says of records that an earlier update wrote, and that it does not know. */
export const UNKNOWN_RECORDS = "the records are those of no configuration that is known";

/** What is written beside the epoch. */
export interface Content {
  /** As JSON. */
  readonly records: string;
  readonly ttlSeconds: number;
}

/** What an update writes, and whether it takes what stands there for its own. */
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
/** Drivers let an answer wait for so long until it is judged. Unit: ms. */
const JUDGE_MS = 3000;
/** As much foreign text as the drivers hand on of one answer. Unit: characters. */
const FOREIGN_TEXT = "x".repeat(200);

/** Answers by turns, to each witness from the first on. */
interface Script {
  readonly answers: readonly Answer[];
  readonly given: Map<string, number>;
}

export class Outside {
  readonly #services = new Map<TargetKey, ServiceState>();
  /** What one witness alone sees of a target: "w-a shop/a/web". */
  readonly #seenBy = new Map<string, ServiceState>();
  /** Hostile services, by who sees them so, or `EVERYBODY`, and target. */
  readonly #scripts = new Map<string, Script>();
  readonly #names = new Map<string, NameRecord>();
  readonly #contents = new Map<string, Content>();
  readonly #spoilt = new Map<string, NamesState>();
  /** The groups whose names somebody has edited by hand. */
  readonly edited = new Set<string>();
  /** How many answers were contradictions. */
  #contradictions = 0;
  /** By target and witness: who hears that an open connection was closed. */
  readonly #kept = new Map<TargetKey, Map<string, () => void>>();
  /** How the hooks of a step end. */
  readonly hooks = new Map<StepName, HookState>();
  /** The same for one group: "shop promote". */
  readonly groupHooks = new Map<string, HookState>();
  /** How long they take, where that is not next to nothing. Unit: ms. */
  readonly hookMs = new Map<StepName, number>();
  /** By witness: what it alone lacks. */
  readonly lacks = new Map<string, LackedMeans>();
  /** The name server takes no updates. */
  refusesUpdates = false;
  /** Every change of a name, in order. */
  readonly changes: { readonly group: string; readonly record: NameRecord }[] = [];

  /** Sets a service; with `witness` only as that one sees it, until it is "up" again. */
  set(target: TargetKey, state: ServiceState, witness: string | null = null): void {
    if (witness === null) this.#services.set(target, state);
    else if (state === "up") this.#seenBy.delete(`${witness} ${target}`);
    else this.#seenBy.set(`${witness} ${target}`, state);
    // Whatever else happens to a service ends its connections, also a reload that leaves it up.
    if (state === "silent" || state === "slow") return;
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

  /** The target gives these answers by turns, to `witness` alone or to everybody; returns what ends that. */
  setHostile(target: TargetKey, answers: readonly Answer[], witness: string | null): () => void {
    const name = `${witness ?? EVERYBODY} ${target}`;
    const script = { answers, given: new Map() };
    this.#scripts.set(name, script);
    return () => {
      if (this.#scripts.get(name) === script) this.#scripts.delete(name);
    };
  }

  /** The server of the group's names is hostile in that way until the returned function is called. */
  spoilNames(group: string, state: NamesState): () => void {
    this.#spoilt.set(group, state);
    return () => {
      if (this.#spoilt.get(group) === state) this.#spoilt.delete(group);
    };
  }

  /** What is wrong with the server of the group's names; null: nothing. */
  namesState(group: string): NamesState | null {
    return this.#spoilt.get(group) ?? null;
  }

  /**
   * True when nothing is wrong with a target, as that witness would see it: an answer that is not judged is no fault.
   */
  isUp(target: TargetKey, witness: string): boolean {
    const isFailing = this.#scriptOf(target, witness)?.answers.some(
      (answer) => answer === "wrong" || answer === "silent",
    );
    return (
      !isFailing && !this.#seenBy.has(`${witness} ${target}`) && (this.#services.get(target) ?? "up") === "up"
    );
  }

  /** Whether somebody answers at `WRONG_PORT`. */
  isWrongPortOpen = true;

  /** What a probe finds that took `rttMs` on the network. */
  probe(target: TargetKey, witness: string, rttMs: number, nowMs: number): ProbeResult {
    const script = this.#scriptOf(target, witness);
    if (script !== undefined) return hostileResult(script, witness, rttMs);
    const seen = this.#seenBy.size === 0 ? undefined : this.#seenBy.get(`${witness} ${target}`);
    const state = seen ?? this.#services.get(target) ?? "up";
    const refused = state === "refused" || (state === "flapping" && Math.floor(nowMs / FLAP_MS) % 2 === 0);
    if (refused) return { kind: "definite", rttMs, text: "connection refused" };
    if (state === "wrong") return { kind: "definite", rttMs, text: "status 500" };
    if (state === "silent" || state === "slow") return { kind: "ambiguous", text: "no answer" };
    return { kind: "ok", rttMs, text: "200" };
  }

  /** How much longer than its timeout the last probe takes, of which nothing could be judged. Unit: ms. */
  judgeMs(target: TargetKey, witness: string): number {
    const { answers, given } = this.#scriptOf(target, witness) ?? { answers: [], given: new Map() };
    return answers[((given.get(witness) ?? 1) - 1) % answers.length] === "late" ? JUDGE_MS : 0;
  }

  #scriptOf(target: TargetKey, witness: string): Script | undefined {
    if (this.#scripts.size === 0) return undefined;
    return this.#scripts.get(`${witness} ${target}`) ?? this.#scripts.get(`${EVERYBODY} ${target}`);
  }

  /** Before anybody was asked, people have pointed the group's names there. */
  serve(group: string, site: SiteId): void {
    this.#names.set(group, { site, epoch: 0 });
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
   * What a witness makes of the answer `result` of a hostile server: whatever is no answer, or contradicts the last
   * one, counts as one that disagrees and is asked for again, until the step's time is up.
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
      return outcome("failed", "stale_epoch", `the record carries epoch ${read.epoch}`, false);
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
