/**
 * The links between places (witnesses, sites, the name server), separately for each direction.
 *
 * Every packet has its own delay, so packets are reordered; a few are very late, and reach a later incarnation of their
 * receiver; a few are duplicated. Faults impose and lift conditions on top of that, and the conditions of a link are
 * cumulative. Each direction has its own random generator.
 */
import { Dice } from "../dice.js";
import type { Agenda } from "./agenda.js";

/** What is wrong with a link. */
export interface Condition {
  /** Nothing passes. */
  readonly cut?: boolean;
  /** Packets are held, and all delivered when this ends. */
  readonly clogged?: boolean;
  /** Share that is lost, 0 to 1. */
  readonly loss?: number;
  /** Share that is duplicated. */
  readonly copies?: number;
  /** Maximum extra delay; drawn for each packet. */
  readonly lateMs?: number;
  /** Limited bandwidth: large packets take longer. */
  readonly bytesPerMs?: number;
}

/** Matches any place. */
export const ANYWHERE = "*";

interface Link {
  readonly dice: Dice;
  readonly conditions: readonly Condition[];
  isCut: boolean;
  loss: number;
  /** The packets held on a clogged link; null while it is not clogged. */
  waiting: (() => void)[] | null;
  /** Incremented when the packets in flight are lost. */
  resets: number;
}

interface Imposed {
  readonly from: string;
  readonly to: string;
  readonly condition: Condition;
}

/** Share of packets that are duplicated even without a fault. */
const COPIES = 0.01;
const STRAY_MS = 2000;

export class Network {
  /** Share of packets that are late by up to `STRAY_MS`. */
  strayShare = 1 / 200;
  /** Share lost on every link, 0 to 1. */
  loss: number;
  /** Packet delay, minimum and maximum. */
  delayMs: readonly [number, number];
  readonly #agenda: Agenda;
  readonly #seed: number;
  readonly #links = new Map<string, Map<string, Link>>();
  #imposed: readonly Imposed[] = [];

  constructor(agenda: Agenda, seed: number, loss: number, delayMs: readonly [number, number]) {
    this.#agenda = agenda;
    this.#seed = seed;
    this.loss = loss;
    this.delayMs = delayMs;
  }

  /**
   * Imposes a condition on the link from `from` to `to` (either may be `ANYWHERE`); returns a function that lifts it.
   */
  impose(from: string, to: string, condition: Condition): () => void {
    const imposed = { from, to, condition };
    this.#change([...this.#imposed, imposed]);
    return () => this.#change(this.#imposed.filter((other) => other !== imposed));
  }

  /** Lifts every condition. */
  heal(): void {
    this.#change([]);
  }

  /** True while neither direction has a condition. */
  isSound(one: string, other: string): boolean {
    return this.#link(one, other).conditions.length + this.#link(other, one).conditions.length === 0;
  }

  /** True while either direction is blocked. */
  isBlocked(one: string, other: string): boolean {
    return [this.#link(one, other), this.#link(other, one)].some(
      ({ isCut, waiting }) => isCut || waiting !== null,
    );
  }

  /** True while the packets from `from` to `to` are held, to be delivered later. */
  isClogged(from: string, to: string): boolean {
    return this.#link(from, to).waiting !== null;
  }

  /** Resets connections: packets in flight from `from` to `to` never arrive. */
  reset(from: string, to: string): void {
    this.#link(from, to).resets++;
  }

  /** The delay of a packet from `from` to `to` that is not retransmitted; null: it is lost. */
  travelMs(from: string, to: string): number | null {
    const link = this.#link(from, to);
    return this.#isLost(link) || link.waiting !== null ? null : this.#delay(link, 0);
  }

  /** Sends: `arrive` is called once, twice or never. Returns false when it is known at once to be lost. */
  send(from: string, to: string, arrive: () => void, bytes = 0): boolean {
    const link = this.#link(from, to);
    if (this.#isLost(link)) return false;
    const { resets } = link;
    const copies = link.dice.chance(sum(link, "copies") + COPIES) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const strayMs = link.dice.chance(this.strayShare) ? link.dice.between(0, STRAY_MS) : 0;
      this.#agenda.in(this.#delay(link, bytes) + strayMs, () => {
        if (link.resets !== resets) return;
        if (link.waiting === null) arrive();
        else link.waiting.push(arrive);
      });
    }
    return true;
  }

  #isLost(link: Link): boolean {
    return link.isCut || link.dice.chance(link.loss + this.loss);
  }

  #delay({ dice, conditions }: Link, bytes: number): number {
    const [least, most] = this.delayMs;
    let delayMs = dice.between(least, most);
    for (const { lateMs, bytesPerMs } of conditions) {
      if (lateMs !== undefined) delayMs += dice.between(0, lateMs);
      if (bytesPerMs !== undefined) delayMs += Math.ceil(bytes / bytesPerMs);
    }
    return delayMs;
  }

  #link(from: string, to: string): Link {
    const links = this.#links.get(from) ?? new Map<string, Link>();
    const known = links.get(to);
    if (known !== undefined) return known;
    const dice = new Dice(this.#seed, `line ${from} > ${to}`);
    const blank = { dice, conditions: [], isCut: false, loss: 0, waiting: null, resets: 0 };
    const link = this.#withConditions(from, to, blank);
    this.#links.set(from, links.set(to, link));
    return link;
  }

  #change(imposed: readonly Imposed[]): void {
    this.#imposed = imposed;
    for (const [from, links] of this.#links)
      for (const [to, link] of links) Object.assign(link, this.#withConditions(from, to, link));
  }

  /** The link under the current conditions. Held packets are released when it is no longer clogged. */
  #withConditions(from: string, to: string, link: Link): Link {
    const conditions = this.#imposed
      .filter(
        (each) => (each.from === from || each.from === ANYWHERE) && (each.to === to || each.to === ANYWHERE),
      )
      .map(({ condition }) => condition);
    const clogged = conditions.some((condition) => condition.clogged === true);
    if (!clogged) for (const arrive of link.waiting ?? []) this.#agenda.in(0, arrive);
    const isCut = conditions.some(({ cut }) => cut === true);
    const waiting = clogged ? (link.waiting ?? []) : null;
    return { ...link, conditions, isCut, loss: sum({ conditions }, "loss"), waiting };
  }
}

function sum({ conditions }: Pick<Link, "conditions">, what: "loss" | "copies"): number {
  return conditions.reduce((total, condition) => total + (condition[what] ?? 0), 0);
}
