/**
 * A hash of a run's trace: every effect of the witnesses and everything done to them, in order. Two runs with equal
 * digests are the same run. (Serializing every effect would cost more than running the witnesses.)
 */
import type { Effect } from "../src/core/witness/contract.js";

export class Digest {
  #a = 0x9e3779b9;
  #b = 0x85ebca6b;

  add(value: number): void {
    const low = value >>> 0;
    this.#a = Math.imul(this.#a ^ low, 0x01000193);
    this.#b = Math.imul(
      (this.#b << 5) ^ (this.#b >>> 27) ^ low ^ Math.floor(value / 0x1_0000_0000),
      0x5bd1e995,
    );
  }

  text(text: string): void {
    this.add(numberOf(text));
  }

  bytes(bytes: Uint8Array): void {
    this.add(bytes.length);
    for (const byte of bytes) this.add(byte);
  }

  /** What was added so far, as 16 hexadecimal digits. */
  get hex(): string {
    return [this.#a, this.#b].map((half) => (half >>> 0).toString(16).padStart(8, "0")).join("");
  }

  /** Adds the parts of an effect that can differ between two runs. */
  effect(effect: Effect): void {
    this.text(effect.kind);
    switch (effect.kind) {
      case "persist": {
        const { write, hardState, entries, release } = effect;
        for (const value of [write, hardState?.term ?? 0, hardState?.vote ?? 0, hardState?.commit ?? 0])
          this.add(value);
        for (const { index, term, data } of entries) {
          this.add(index);
          this.add(term);
          this.bytes(data);
        }
        return this.add(release.length);
      }
      case "send": {
        const { to, message } = effect;
        this.text(to);
        this.text(message.kind);
        if (message.kind !== "raft") return;
        const { type, term, index, commit, reject, entries } = message.message;
        this.text(type);
        for (const value of [term, index, commit, Number(reject), entries.length]) this.add(value);
        return;
      }
      case "probe":
        this.text(effect.target);
        return this.add(effect.probe);
      case "actuate":
        this.text(effect.key.step);
        this.add(effect.key.epoch);
        return this.add(effect.key.attempt);
      case "reply":
        this.text(effect.id);
        return this.text(effect.response.kind);
      case "publish":
        return this.text(effect.event.kind === "audit" ? effect.event.record.message : effect.event.kind);
      default:
    }
  }
}

const numbers = new Map<string, number>();
const NUMBERS_MAX = 10_000;

/** FNV-1a over the UTF-16 code units. Cached, because the same few hundred names keep recurring. */
function numberOf(text: string): number {
  const known = numbers.get(text);
  if (known !== undefined) return known;
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  if (numbers.size >= NUMBERS_MAX) numbers.clear();
  numbers.set(text, hash >>> 0);
  return hash >>> 0;
}
