/**
 * How far a cluster has come, read from the witnesses' logs: asking them would cost them what is to be measured.
 *
 * Every witness logs each record, and again after a restart; the first line about a thing is the one that counts.
 * Times are those of the lines. Unit: ms of the wall clock, which all processes of one machine share.
 */
import { closeSync, openSync, readSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { SERVICES, type SiteName, WITNESSES } from "../../e2e/harness/document.js";

/** What is read of a line. */
export interface LogLine {
  readonly time: string;
  readonly msg: string;
  readonly code?: string;
  readonly event?: string;
  readonly group?: string;
  readonly index?: number;
  readonly epoch?: number;
}

const MAJORITY = (WITNESSES.length >> 1) + 1;
const OBSERVATION = /^site (\S+) of \S+: target (\S+) (seen up|seen down|no longer judged) by (\S+)/;

/** What has happened since the last call of `begin`. */
export class Progress {
  /** Who was elected in the highest term. */
  leader: string | null = null;
  elections = 0;
  /** How often a witness said that it was paused. */
  pauses = 0;
  /** By group: the switches that were decided. */
  readonly moves = new Map<string, number>();
  /** The groups whose latest switch has ended well. */
  readonly arrived = new Set<string>();
  #term = 0;
  readonly #epochs = new Map<string, number>();
  /** By `group site target witness`. */
  readonly #opinions = new Map<string, { readonly index: number; readonly seen: string }>();
  /** By `group site`. */
  readonly #downAt = new Map<string, number>();
  /** By `group site`, then by witness. */
  readonly #routedAt = new Map<string, Map<string, number>>();

  begin(): void {
    this.elections = 0;
    this.pauses = 0;
    for (const map of [this.moves, this.arrived, this.#downAt, this.#routedAt]) map.clear();
  }

  /** Takes the next line of a witness's log. */
  take(witness: string, line: LogLine): void {
    const { event, msg, group = "", epoch = 0 } = line;
    if (line.code === "stalled") this.pauses++;
    else if (event === "observation") this.#observe(line);
    else if (event === "decision" && epoch > (this.#epochs.get(group) ?? 0)) {
      this.#epochs.set(group, epoch);
      this.moves.set(group, (this.moves.get(group) ?? 0) + 1);
      this.arrived.delete(group);
    } else if (event === "plan_done") {
      if (this.moves.has(group) && epoch === this.#epochs.get(group)) this.arrived.add(group);
    } else if (event === "routed") {
      const key = `${group} ${msg.slice(msg.lastIndexOf(" ") + 1)}`;
      const times = this.#routedAt.get(key) ?? new Map<string, number>();
      if (!times.has(witness)) this.#routedAt.set(key, times.set(witness, Date.parse(line.time)));
    } else if (event === "role") {
      const term = Number(/^leader in term (\d+)/.exec(msg)?.[1] ?? 0);
      if (term <= this.#term) return;
      this.#term = term;
      this.leader = witness;
      this.elections++;
    }
  }

  /** When the first witness knew that the group's names point to the site. */
  movedAt(group: string, site: SiteName): number | undefined {
    const times = this.#routedAt.get(`${group} ${site}`);
    return times === undefined ? undefined : Math.min(...times.values());
  }

  /** Whether each of these witnesses knows that. */
  isKnownTo(witnesses: readonly string[], group: string, site: SiteName): boolean {
    return witnesses.every((id) => this.#routedAt.get(`${group} ${site}`)?.has(id));
  }

  /** When the replicated state first had a majority that sees one target of the site down. */
  calledDownAt(group: string, site: SiteName): number | undefined {
    return this.#downAt.get(`${group} ${site}`);
  }

  /** Whether all witnesses see all targets of the site up. */
  isUp(group: string, site: SiteName): boolean {
    return SERVICES.every(
      (target) => this.#count(`${group} ${site} ${target}`, "seen up") === WITNESSES.length,
    );
  }

  #observe({ msg, group, index = 0, time }: LogLine): void {
    const [, site, target, seen, by] = OBSERVATION.exec(msg) ?? [];
    if (seen === undefined) return;
    const at = `${group} ${site}`;
    if (index <= (this.#opinions.get(`${at} ${target} ${by}`)?.index ?? 0)) return;
    this.#opinions.set(`${at} ${target} ${by}`, { index, seen });
    if (!this.#downAt.has(at) && this.#count(`${at} ${target}`, "seen down") >= MAJORITY)
      this.#downAt.set(at, Date.parse(time));
  }

  #count(target: string, seen: string): number {
    return WITNESSES.filter((id) => this.#opinions.get(`${target} ${id}`)?.seen === seen).length;
  }
}

/** Gives a function that tells `progress` what was added to these logs since its last call, in the order of time. */
export function followLogs(
  logs: readonly { readonly id: string; readonly log: string }[],
  progress: Progress,
): () => void {
  const buffer = Buffer.alloc(1 << 20);
  const readers = logs.map((place) => ({ ...place, offset: 0, rest: "", decoder: new StringDecoder() }));
  return () => {
    const lines = readers.flatMap((reader) => {
      const file = openSync(reader.log, "r");
      for (let length = -1; length !== 0; reader.offset += length) {
        length = readSync(file, buffer, 0, buffer.length, reader.offset);
        reader.rest += reader.decoder.write(buffer.subarray(0, length));
      }
      closeSync(file);
      const texts = reader.rest.split("\n");
      reader.rest = texts.pop() ?? "";
      return texts.flatMap(parseLine).map((line) => ({ id: reader.id, line, atMs: Date.parse(line.time) }));
    });
    for (const { id, line } of lines.sort((a, b) => a.atMs - b.atMs)) progress.take(id, line);
  };
}

function parseLine(text: string): LogLine[] {
  try {
    return /"event":"(observation|decision|plan_done|routed|role)"|"code":"stalled"/.test(text)
      ? [JSON.parse(text) as LogLine]
      : [];
  } catch {
    // A witness that is killed may leave half a line.
    return [];
  }
}
