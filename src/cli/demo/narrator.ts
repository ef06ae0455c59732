/**
 * Prints a condensed view of the audit records for the demo. The observations of one log entry share a line, unless
 * something is down, which is printed in full. A step is printed when it ends; its start is printed only if it is slow.
 */

import { fieldsOf } from "../../core/model/old-records.js";
import { isNote } from "../../core/model/record.js";
import type { AuditRecord } from "../../core/model/state.js";
import { wrap } from "../../text/table.js";
import { type Paint, printable } from "../../text/terminal.js";

const FLUSH_MS = 100;
/** A step that has not ended after this time is printed as begun. Unit: ms. */
const SLOW_STEP_MS = 400;
/** Width of "+12.3s  ": the column at which a message and its continuation lines begin. */
const MARGIN = 9;

export class Narrator {
  readonly #say: (line: string) => void;
  readonly #paint: Paint;
  readonly #startedAtMs: number;
  readonly #width: () => number;
  #waiting: AuditRecord[] = [];
  #timer: NodeJS.Timeout | null = null;
  #slowStep: NodeJS.Timeout | null = null;

  /** `width` returns the current width of the terminal. */
  constructor(say: (line: string) => void, paint: Paint, startedAtMs: number, width: () => number) {
    this.#say = say;
    this.#paint = paint;
    this.#startedAtMs = startedAtMs;
    this.#width = width;
  }

  onRecord(record: AuditRecord): void {
    if (this.#waiting[0] !== undefined && this.#waiting[0].index !== record.index) this.flush();
    if (isQuiet(record)) {
      this.#waiting.push(record);
      this.#timer ??= setTimeout(() => this.flush(), FLUSH_MS);
      return;
    }
    this.flush();
    if (this.#slowStep !== null) clearTimeout(this.#slowStep);
    this.#slowStep = null;
    if (record.kind === "step_begun") {
      this.#slowStep = setTimeout(() => this.#print(record), SLOW_STEP_MS);
      return;
    }
    this.#print(record);
  }

  /** Prints the pending records. */
  flush(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const [first, ...more] = this.#waiting;
    this.#waiting = [];
    if (first === undefined) return;
    this.#print(first, more.length === 0 ? "" : ` and ${more.length} more`);
  }

  /** Prints the pending records, and stops the timers. */
  end(): void {
    this.flush();
    if (this.#slowStep !== null) clearTimeout(this.#slowStep);
    this.#slowStep = null;
  }

  #print(record: AuditRecord, more = ""): void {
    const at = `+${((record.wallMs - this.#startedAtMs) / 1000).toFixed(1)}s`.padStart(MARGIN - 2);
    const colour = colourOf(record, this.#paint);
    const [first = "", ...rest] = wrap(sentence(record) + more, this.#width() - MARGIN);
    this.#say(`${this.#paint.dim(at)}  ${colour(first)}`);
    for (const line of rest) this.#say(`${" ".repeat(MARGIN)}${colour(line)}`);
  }
}

/** Steps are indented below their plan. */
function sentence(record: AuditRecord): string {
  const text = printable(record.message);
  if (record.kind !== "step_begun" && record.kind !== "step_finished") return text;
  return `  ${text}`;
}

/** Observations of up or unknown targets arrive in bursts. */
function isQuiet(record: AuditRecord): boolean {
  return record.kind === "observation" && fieldsOf(record).result !== "down";
}

function colourOf(record: AuditRecord, paint: Paint): (text: string) => string {
  switch (record.kind) {
    case "decision":
      return paint.bold;
    case "grant":
    case "plan_done":
      return paint.green;
    case "plan_failed":
    case "plan_rolled_back":
      return paint.red;
    case "observation":
      return isQuiet(record) ? String : paint.red;
    case "hold":
      return paint.yellow;
    default:
      return isNote(record) ? paint.yellow : String;
  }
}
