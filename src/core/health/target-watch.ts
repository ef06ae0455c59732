/**
 * One witness's opinion of one target, from the results of its probes.
 *
 *   up     after `rise` successes
 *   down   after `fall` definite failures that span `confirm`, or after a run of silences that a healthy target on this
 *          path gives with a chance below `falseAlarm` (silence.ts), and not before `fall` silences
 *          (with a short `confirm`: not before a minimum time, quick-silence.ts)
 *   unknown at the start, after a stall of the witness, when it cannot probe at all, or when checks give no opinion
 *
 * Successes and definite failures reset each other's count. Silence in between neither counts nor resets: on a link
 * that loses half of the probes, a killed service is detected after `fall` delivered refusals, and a recovered one
 * after `rise` delivered answers. Any answer ends a run of silences: a target that refuses is reachable.
 *
 * After a stall the previous opinion is suspended, but one fresh result that agrees with it restores it: a pause of the
 * witness must not cost a standby its stability. Silence never restores it.
 */

import { answerLimitMs, type TargetConfig, type TargetKey } from "../model/config.js";
import type { Evidence, EvidenceKind, Observation, Opinion, ProbeResult } from "../model/observation.js";
import { IDLE_TEXT } from "../model/primary-checks.js";
import { formatMs } from "./evidence-text.js";
import type { HostSilence } from "./host-silence.js";
import { SLOW_MS } from "./late-answers.js";
import { quickSilenceOf, SPEED_UP } from "./quick-silence.js";
import type { SameHostTargets } from "./same-host-targets.js";
import { type PathLoss, RUN_MAX } from "./silence.js";
import type { HeardTimes, Lapse } from "./unheard.js";

/** A lost probe is a lapse too, and must not displace a long one at once. */
const LAPSES_MAX = 8;
/** After a refusal, so many unanswered probes are news. */
const LONG_SILENCE = 10;
/** So many answers in a row make a target slow, and end that. */
const SLOW_AFTER = 5;
const QUICK_AFTER = 15;

/** The network path to a host, shared by all its targets. */
export interface Path {
  readonly loss: PathLoss;
  readonly neighbours: SameHostTargets;
  readonly host: HostSilence;
}

/** The latest conclusion, with the evidence at that time. */
interface Settled {
  readonly opinion: Opinion;
  readonly kind: EvidenceKind;
  readonly text: string;
  readonly count: number;
  readonly falseAlarm: number | null;
}

export class TargetWatch {
  readonly key: TargetKey;
  path: Path;
  config: TargetConfig;
  #settled: Settled = {
    opinion: "unknown",
    kind: "start",
    text: "not probed yet",
    count: 0,
    falseAlarm: null,
  };
  /** The opinion that a stall suspended; null when none, or when a fresh result contradicted it. */
  #suspended: Opinion | null = null;
  /** Had a result since the start or the last stall. */
  #fresh = false;
  #successes = 0;
  #definites = 0;
  /** When the first of the definite failures came. */
  #refusedSinceMs = 0;
  #silences = 0;
  #failures = 0;
  /** When the first silent probe of the run was sent. */
  #silentSinceMs = 0;
  /** When the next probe of the run is due, if they follow close together. */
  #nextInRunMs = 0;
  /** The length of the run when the target was declared dead; null until then. */
  #declaredDeadAt: number | null = null;
  lastText = "";
  /** False where the witness itself could not probe. */
  #lastRan = false;
  #rttMs: number | null = null;
  /** When the last successful probe was sent. */
  #answeredMs: number | null = null;
  /** The same, unless the target was still down after it. */
  #wellMs: number | null = null;
  #passingSinceMs: number | null = null;
  #lapses: readonly Lapse[] | undefined;
  /** When the first failed probe since the target was last healthy was sent; null if none has failed. */
  #failingSinceMs: number | null = null;
  /** How many results in a row gave no verdict, or showed that a failure would give none. */
  #inconclusive = 0;
  /** Why the check cannot be relied on, as a phrase to follow its name. It keeps its wording while that lasts. */
  whyNoVerdict: string | null = null;

  /** Its answers keep coming late, and count only because no `timeout` is stated. */
  isSlow = false;
  /** How many answers in a row have contradicted `isSlow`. */
  #otherPace = 0;

  /** Only with `required: primary`: the epoch under which it is probed; null while it is not. */
  readonly epoch: number | null | undefined;

  constructor(key: TargetKey, config: TargetConfig, path: Path, epoch: number | null = null) {
    this.epoch = config.atPrimary ? epoch : undefined;
    if (this.epoch === null) this.#settle("unknown", "start", IDLE_TEXT, 0);
    this.key = key;
    this.config = config;
    this.path = path;
  }

  get opinion(): Opinion {
    return this.#settled.opinion;
  }

  /** This witness has not yet reached any conclusion about the target. */
  get isNew(): boolean {
    return this.#settled.kind === "start";
  }

  get fresh(): boolean {
    return this.#fresh;
  }

  /** At least the last probe went unanswered. */
  get silent(): boolean {
    return this.#silences > 0;
  }

  /** How many definite failures it has had since its last good answer. */
  get refusals(): number {
    return this.#definites;
  }

  /** It has passed before, so its failures are not those of a mistyped check. */
  get hasBegunToRefuse(): boolean {
    return this.#definites > 0 && this.#answeredMs !== null;
  }

  /** When the next probe to confirm the failures is due; null if there is nothing to confirm, or no hurry. */
  get confirmAtMs(): number | null {
    const { confirmMs, fall } = this.config;
    if (confirmMs === undefined || this.#definites === 0 || this.#isRefusing) return null;
    return this.#refusedSinceMs + confirmMs * Math.min(1, this.#definites / (fall - 1));
  }

  /** Whether a probe is due to confirm its silence, even while others are under way. */
  isDueInRun(nowMs: number): boolean {
    const isOpen = this.#silences > 0 && this.#declaredDeadAt === null;
    return isOpen && nowMs >= this.#nextInRunMs && quickSilenceOf(this.config) !== null;
  }

  /** A probe was sent while it is silent. */
  onSentInRun(nowMs: number): void {
    const quick = quickSilenceOf(this.config);
    if (quick === null) return;
    // Ticks round each wait up; this keeps the average step length, without a burst after a late tick.
    const nextMs = Math.max(this.#nextInRunMs + quick.stepMs, nowMs + quick.stepMs / 2);
    const enoughMs = this.#silentSinceMs + quick.leastMs;
    this.#nextInRunMs = nowMs < enoughMs ? Math.min(nextMs, enoughMs) : nextMs;
  }

  /** The target is down because of definite failures, not silence. */
  get #isRefusing(): boolean {
    return this.opinion === "down" && this.#definites >= this.config.fall;
  }

  /** See `HeardTimes`. */
  get times(): HeardTimes {
    return {
      isDown: this.opinion === "down",
      // With a long `confirm` the target stays up long after it begins to refuse, but must not receive a failover.
      answeredMs: this.config.confirmMs !== undefined && this.#definites > 0 ? null : this.#answeredMs,
      failingSinceMs: this.#failingSinceMs,
      ...(this.#wellMs !== null && { wellMs: this.#wellMs }),
      ...(this.#passingSinceMs !== null && { passingSinceMs: this.#passingSinceMs }),
      ...(this.#lapses && { lapses: this.#lapses }),
    };
  }

  /** Records the result of a probe sent at `sentMs`. Returns true if the opinion changed. */
  onResult(result: ProbeResult, sentMs: number, nowMs: number): boolean {
    const before = this.opinion;
    this.#fresh = true;
    this.lastText = result.text;
    this.#lastRan = result.kind !== "failed" || result.ran === true;
    if (result.kind !== "failed") this.path.neighbours.note(this.key, sentMs, result.kind === "ambiguous");
    this.#noteInconclusive(result);
    if (result.kind === "failed") this.#onFailed();
    else if (result.kind === "ambiguous") this.#onSilence(sentMs, nowMs);
    else this.#onAnswer(result, sentMs, nowMs);
    this.#passingSinceMs = result.kind === "ok" ? (this.#passingSinceMs ?? sentMs) : null;
    if (result.kind === "ok") {
      this.#answeredMs = sentMs;
      if (this.opinion !== "down") this.#onWell(sentMs);
    } else if (result.kind !== "failed") this.#failingSinceMs ??= sentMs;
    return this.opinion !== before;
  }

  #onWell(sentMs: number): void {
    if (this.#failingSinceMs !== null) {
      const lapse = { fromMs: this.#wellMs ?? -Infinity, untilMs: sentMs };
      this.#lapses = [...(this.#lapses ?? []), lapse].slice(-LAPSES_MAX);
    }
    this.#failingSinceMs = null;
    this.#wellMs = sentMs;
  }

  /** The witness itself was paused for `gapMs`, which says nothing about the target. True if the opinion changed. */
  onStall(gapMs: number): boolean {
    const before = this.opinion;
    if (before !== "unknown") this.#suspended = before;
    this.#fresh = false;
    this.#failingSinceMs = null;
    this.#forget();
    this.#settle("unknown", "stall", `this witness was paused for ${formatMs(gapMs)}`, 0);
    return before !== "unknown";
  }

  /** The opinion with its evidence. `remark` is added to evidence of silence. */
  observation(remark = ""): Observation {
    const { opinion, kind, text, count, falseAlarm } = this.#settled;
    const evidence: Evidence = {
      kind,
      text: `${text}${kind === "ambiguous" ? remark : ""}${this.#meanwhile()}`,
      count,
      falseAlarm,
      rttMs: this.#rttMs,
      loss: this.path.loss.loss,
      ...(this.epoch != null && { epoch: this.epoch }),
    };
    return { target: this.key, opinion, evidence };
  }

  /** The observation while the witness abstains: unknown, whatever results have arrived so far. */
  abstention(): Observation {
    const text = "this witness was paused, and has no opinion until it has probed every target again";
    const { evidence } = this.observation();
    return {
      target: this.key,
      opinion: "unknown",
      evidence: { ...evidence, kind: "stall", text, count: 0, falseAlarm: null },
    };
  }

  #onAnswer(result: Extract<ProbeResult, { kind: "ok" | "definite" }>, sentMs: number, nowMs: number): void {
    this.#learn(result.kind === "ok", sentMs);
    this.path.host.onAnswer(result.kind === "ok");
    this.#silences = 0;
    this.#declaredDeadAt = null;
    this.#failures = 0;
    const { fall, rise, confirmMs } = this.config;
    if (result.kind === "ok") {
      this.#rttMs = this.#rttMs === null ? result.rttMs : this.#rttMs + (result.rttMs - this.#rttMs) / 8;
      this.#notePace(result.rttMs);
      this.#successes++;
      this.#definites = 0;
      const known = this.#agrees("up");
      if (this.#successes >= rise || known) this.#settle("up", "ok", result.text, this.#successes);
    } else {
      // Measured from the answer, because the service may have been healthy when the probe was sent.
      if (this.#definites === 0) this.#refusedSinceMs = nowMs;
      this.#definites++;
      this.#successes = 0;
      const known = this.#agrees("down");
      const hasLasted = !confirmMs || sentMs - this.#refusedSinceMs >= confirmMs;
      if ((this.#definites >= fall && hasLasted) || known) {
        this.#settle("down", "definite", result.text, this.#definites);
      }
    }
  }

  /** Each change is a write to the log, so the warning ends more slowly than it begins. */
  #notePace(rttMs: number): void {
    const isSlow = this.config.lateMs !== undefined && rttMs > SLOW_MS;
    this.#otherPace = isSlow === this.isSlow ? 0 : this.#otherPace + 1;
    if (this.#otherPace >= (isSlow ? SLOW_AFTER : QUICK_AFTER)) [this.isSlow, this.#otherPace] = [isSlow, 0];
  }

  /** Adds the run that ended with the answer to a probe sent at `sentMs` to the path's history. */
  #learn(isOk: boolean, sentMs: number): void {
    // The silence of a service that is starting is not packet loss.
    if (this.config.atPrimary && this.#answeredMs === null) return;
    const quick = this.#silences === 0 ? null : quickSilenceOf(this.config);
    // The second probe of a run was sent when the first had timed out.
    const restMs = sentMs - this.#silentSinceMs - answerLimitMs(this.config);
    const run = Math.max(this.#silences, quick === null ? 0 : 1 + Math.round(restMs / quick.stepMs));
    if (this.#declaredDeadAt === null) this.path.loss.learn(Math.min(run, RUN_MAX));
    else if (isOk)
      this.path.loss.learnAlarm(run, this.#declaredDeadAt * (quick === null ? 1 : SPEED_UP), this.key);
  }

  #onSilence(sentMs: number, nowMs: number): void {
    this.#failures = 0;
    if (this.#silences === 0) [this.#silentSinceMs, this.#nextInRunMs] = [sentMs, nowMs];
    this.#silences++;
    // A target already declared dead (it may be hung) gives no further evidence about its host.
    if (this.#declaredDeadAt === null) this.path.host.onSilence();
    const { fall, falseAlarm } = this.config;
    if (this.#silences < fall) return;
    const quick = quickSilenceOf(this.config);
    if (quick !== null && sentMs - this.#silentSinceMs < quick.leastMs) return;
    const alone = this.path.loss.chance(this.#silences, this.#floor());
    // Probes of several targets within one step of time are lost together.
    const together = quick === null ? this.path.host.chance(this.#silences, falseAlarm) : 1;
    const chance = Math.min(alone, together);
    if (chance >= falseAlarm && this.#silences < RUN_MAX && this.#declaredDeadAt === null) return;
    this.#declaredDeadAt ??= this.#silences;
    this.path.host.onDeclaredDead();
    // Successes from before the silence do not count towards `rise`.
    this.#successes = 0;
    // An answer is stronger evidence than silence: a definite "down" keeps its evidence.
    if (this.#isRefusing) return;
    this.#settle("down", "ambiguous", this.lastText, this.#silences, chance);
  }

  #noteInconclusive(result: ProbeResult): void {
    // Silence may be a lost packet, which says nothing about the check.
    if (result.kind === "ambiguous" && this.opinion !== "down") return;
    const blind = result.kind === "ok" ? result.blind : undefined;
    this.#inconclusive = result.kind === "failed" || blind !== undefined ? this.#inconclusive + 1 : 0;
    if (this.#inconclusive < this.config.fall) this.whyNoVerdict = null;
    else
      this.whyNoVerdict ??=
        blind === undefined
          ? `gives no verdict: ${result.text}`
          : `would give no verdict on a failure: ${blind}`;
  }

  #onFailed(): void {
    this.#failures++;
    if (this.#failures < this.config.fall) return;
    if (this.opinion !== "unknown") this.#suspended = this.opinion;
    const failures = this.#failures;
    this.#forget();
    this.#failures = failures;
    const what = this.#lastRan ? "the check gave no opinion" : "this witness cannot probe";
    this.#settle("unknown", "stall", `${what}: ${this.lastText}`, failures);
  }

  #settle(opinion: Opinion, kind: EvidenceKind, text: string, count: number, chance?: number): void {
    if (opinion !== "unknown") this.#suspended = null;
    this.#settled = { opinion, kind, text, count, falseAlarm: chance ?? null };
  }

  /** Whether a suspended opinion is confirmed; one that is contradicted is dropped. */
  #agrees(opinion: Opinion): boolean {
    const agrees = this.#suspended === opinion;
    this.#suspended = null;
    return agrees;
  }

  /** The loss that the host's other targets have seen since this target fell silent. */
  #floor(): number {
    return this.path.neighbours.floor(this.key, this.#silentSinceMs);
  }

  #forget(): void {
    this.#successes = 0;
    this.#definites = 0;
    this.#silences = 0;
    this.#failures = 0;
    this.#declaredDeadAt = null;
  }

  /** Describes the results since the latest conclusion that have not (yet) changed the opinion. */
  #meanwhile(): string {
    const { opinion, kind } = this.#settled;
    if (opinion === "down")
      return kind === "definite" && this.#silences >= LONG_SILENCE ? ", then no answer" : "";
    const parts: string[] = [];
    const { fall, rise, falseAlarm, confirmMs = 0 } = this.config;
    if (this.#successes > 0 && opinion !== "up")
      parts.push(`${this.#successes} of the ${rise} successes needed to mark it up`);
    if (this.#definites >= fall)
      parts.push(`failing (${this.lastText}); down if that lasts ${formatMs(confirmMs)}`);
    else if (this.#definites > 0)
      parts.push(`${this.#definites} of the ${fall} failures needed to mark it down (${this.lastText})`);
    if (this.#silences > 0 && kind !== "ambiguous") {
      const needed = Math.max(fall, this.path.loss.requiredRun(falseAlarm, this.#floor()));
      const of = this.#silences >= needed ? "" : ` of ${needed} needed to mark it down`;
      parts.push(
        `${this.#silences} unanswered ${this.#silences === 1 ? "probe" : "probes in a row"}${of} (${this.lastText})`,
      );
    }
    if (this.#failures > 0 && kind !== "stall")
      parts.push(`the last probe was inconclusive (${this.lastText})`);
    return parts.length === 0 ? "" : `; since then ${parts.join(", ")}`;
  }
}
