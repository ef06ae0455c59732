/**
 * The lines between places (witnesses, sites, the name server), each direction for itself.
 *
 * Every packet takes its own time, so later ones overtake; a few are very late, and reach their receiver in another
 * incarnation; a few come twice. On top lie conditions, which faults impose and lift: they add up, and a line is as bad
 * as all of its conditions together. Each direction has its own dice.
 */
import { Dice } from "../dice.js";
import type { Agenda } from "./agenda.js";

/** What is wrong with a line. */
export interface Condition {
  /** Nothing passes. */
  readonly cut?: boolean;
  /** Nothing passes now, and all of it when this ends. */
  readonly clogged?: boolean;
  /** Share that is lost, 0 to 1. */
  readonly loss?: number;
  /** Share that comes twice. */
  readonly copies?: number;
  /** So much later at most; each packet differs. */
  readonly lateMs?: number;
  /** Large packets take their time. */
  readonly bytesPerMs?: number;
}

/** Matches any place. */
export const ANYWHERE = "*";

interface Line {
  readonly dice: Dice;
  readonly conditions: readonly Condition[];
  isCut: boolean;
  loss: number;
  /** What waits for the line to flow again; null while it flows. */
  waiting: (() => void)[] | null;
  /** Grows when what is on its way is lost. */
  resets: number;
}

interface Imposed {
  readonly from: string;
  readonly to: string;
  readonly condition: Condition;
}

/** Share of packets that come twice although nothing is wrong. */
const COPIES = 0.01;
/** One packet in so many is late by up to `STRAY_MS`. */
const STRAY_SHARE = 1 / 200;
const STRAY_MS = 2000;

export class Network {
  /** Share lost on every line, 0 to 1. */
  loss: number;
  /** How long a packet takes, from and to. */
  delayMs: readonly [number, number];
  readonly #agenda: Agenda;
  readonly #seed: number;
  readonly #lines = new Map<string, Map<string, Line>>();
  #imposed: readonly Imposed[] = [];

  constructor(agenda: Agenda, seed: number, loss: number, delayMs: readonly [number, number]) {
    this.#agenda = agenda;
    this.#seed = seed;
    this.loss = loss;
    this.delayMs = delayMs;
  }

  /** Imposes a condition on the way from `from` to `to`, either of them `ANYWHERE`; returns what lifts it. */
  impose(from: string, to: string, condition: Condition): () => void {
    const imposed = { from, to, condition };
    this.#change([...this.#imposed, imposed]);
    return () => this.#change(this.#imposed.filter((other) => other !== imposed));
  }

  /** Lifts every condition. */
  heal(): void {
    this.#change([]);
  }

  /** True while no condition lies on the way there or back. */
  isSound(one: string, other: string): boolean {
    return this.#line(one, other).conditions.length + this.#line(other, one).conditions.length === 0;
  }

  /** True while nothing passes on the way there or on the way back. */
  isBlocked(one: string, other: string): boolean {
    return [this.#line(one, other), this.#line(other, one)].some(
      ({ isCut, waiting }) => isCut || waiting !== null,
    );
  }

  /** Connections break: what is on its way from `from` to `to` never arrives. */
  reset(from: string, to: string): void {
    this.#line(from, to).resets++;
  }

  /** How long a packet takes from `from` to `to` that nobody sends again; null: it is lost. */
  travelMs(from: string, to: string): number | null {
    const line = this.#line(from, to);
    return this.#isLost(line) || line.waiting !== null ? null : this.#delay(line, 0);
  }

  /** Sends: `arrive` is called once, twice or never. Returns false when it is known at once to be lost. */
  send(from: string, to: string, arrive: () => void, bytes = 0): boolean {
    const line = this.#line(from, to);
    if (this.#isLost(line)) return false;
    const { resets } = line;
    const copies = line.dice.chance(sum(line, "copies") + COPIES) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const strayMs = line.dice.chance(STRAY_SHARE) ? line.dice.between(0, STRAY_MS) : 0;
      this.#agenda.in(this.#delay(line, bytes) + strayMs, () => {
        if (line.resets !== resets) return;
        if (line.waiting === null) arrive();
        else line.waiting.push(arrive);
      });
    }
    return true;
  }

  #isLost(line: Line): boolean {
    return line.isCut || line.dice.chance(line.loss + this.loss);
  }

  #delay({ dice, conditions }: Line, bytes: number): number {
    const [least, most] = this.delayMs;
    let delayMs = dice.between(least, most);
    for (const { lateMs, bytesPerMs } of conditions) {
      if (lateMs !== undefined) delayMs += dice.between(0, lateMs);
      if (bytesPerMs !== undefined) delayMs += Math.ceil(bytes / bytesPerMs);
    }
    return delayMs;
  }

  #line(from: string, to: string): Line {
    const lines = this.#lines.get(from) ?? new Map<string, Line>();
    const known = lines.get(to);
    if (known !== undefined) return known;
    const dice = new Dice(this.#seed, `line ${from} > ${to}`);
    const blank = { dice, conditions: [], isCut: false, loss: 0, waiting: null, resets: 0 };
    const line = this.#judged(from, to, blank);
    this.#lines.set(from, lines.set(to, line));
    return line;
  }

  #change(imposed: readonly Imposed[]): void {
    this.#imposed = imposed;
    for (const [from, lines] of this.#lines)
      for (const [to, line] of lines) Object.assign(line, this.#judged(from, to, line));
  }

  /** The line under the conditions that are in force. What waited is let go when it flows again. */
  #judged(from: string, to: string, line: Line): Line {
    const conditions = this.#imposed
      .filter(
        (each) => (each.from === from || each.from === ANYWHERE) && (each.to === to || each.to === ANYWHERE),
      )
      .map(({ condition }) => condition);
    const clogged = conditions.some((condition) => condition.clogged === true);
    if (!clogged) for (const arrive of line.waiting ?? []) this.#agenda.in(0, arrive);
    const isCut = conditions.some(({ cut }) => cut === true);
    const waiting = clogged ? (line.waiting ?? []) : null;
    return { ...line, conditions, isCut, loss: sum({ conditions }, "loss"), waiting };
  }
}

function sum({ conditions }: Pick<Line, "conditions">, what: "loss" | "copies"): number {
  return conditions.reduce((total, condition) => total + (condition[what] ?? 0), 0);
}
