/**
 * Estimates the current loss on a path from the other targets of the same host.
 *
 * A path's history (silence.ts) lags behind: when a link turns bad, six silences in a row occur long before the history
 * reflects it. But if other targets of the host answered while this one was silent, the host is alive, and the fraction
 * of their probes that went unanswered is the current loss. That becomes a lower bound for every h.
 *
 * Only probes sent since this target fell silent count, up to the last one that was answered: after that the host may
 * have died, and a dead host's silence says nothing about the path. If no other target answered, there is no lower
 * bound. So this delays neither the detection of a hung service next to healthy ones nor that of a dead host; it only
 * affects a path that loses some probes but not all.
 */
import type { TargetKey } from "../model/config.js";
import { upperShare } from "./silence.js";

/** How many results of a host are kept. */
const KEPT = 64;

/** The latest results of all targets of one host. */
export class SameHostTargets {
  readonly #results: { readonly target: TargetKey; readonly sentMs: number; readonly silent: boolean }[] = [];

  /** A probe of `target`, sent at `sentMs`, was answered or stayed silent. */
  note(target: TargetKey, sentMs: number, silent: boolean): void {
    this.#results.push({ target, sentMs, silent });
    if (this.#results.length > KEPT) this.#results.shift();
  }

  /**
   * An upper estimate of the current loss, from the host's other targets since `target` fell silent at `sinceMs`; 0 if
   * none answered.
   */
  floor(target: TargetKey, sinceMs: number): number {
    let silent = 0;
    let silentBeforeAnswer = 0;
    let answered = 0;
    for (const result of this.#results) {
      if (result.target === target || result.sentMs < sinceMs) continue;
      if (result.silent) silent++;
      else {
        answered++;
        silentBeforeAnswer = silent;
      }
    }
    if (answered === 0 || silentBeforeAnswer === 0) return 0;
    return upperShare(silentBeforeAnswer, silentBeforeAnswer + answered, 0.08, 2).bound;
  }
}
