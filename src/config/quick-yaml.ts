/**
 * Reads ordinary YAML with `js-yaml`, which takes a fraction of the time and memory of `yaml`.
 *
 * It refuses nothing: whatever is wrong or unusual is left to document.ts, which reports the errors. Property tests
 * compare the values and places of the two. The one known difference: `yaml` refuses some valid texts that have an
 * unindented comment between brackets, and this reads them.
 */
import {
  COLLECTION_STYLE,
  CORE_SCHEMA,
  EVENT_ID,
  type Event,
  getScalarValue,
  type MappingEvent,
  parseEvents,
  SCALAR_STYLE,
  type ScalarEvent,
  type SequenceEvent,
} from "js-yaml";
import { NESTING_MAX } from "../io/limits/files.js";
import type { Path } from "../schema/problem.js";

export interface QuickDocument {
  /** Plain mappings, lists and scalars. */
  readonly value: unknown;
  /** Where the path or its nearest ancestor begins: the key of an entry, the item of a list. Unit: characters. */
  offsetOf(path: Path): number;
}

/** A value's position, and its entries by key or its items by number. */
interface Place {
  readonly offset: number;
  parts?: Map<string, Place>;
}

/** The libraries differ in where they accept tabs, control characters, explicit keys (`? key`), `...` and `---`. */
const UNUSUAL_TEXT = /(?!\r?\n)[\p{Cc}\p{Cs}\u2028\u2029\ufeff]|(?<![^\s[{,:])\?|^\.\.\.|^ +---/mu;
/** YAML allows 1,024 for a key, with its quotes and the spaces before the colon. Unit: characters. */
const KEY_MAX = 1000;
/** Text in typographic quotes gets a warning. */
const UNUSUAL_PLAIN = /^[“”„‘’«]/;

/** Null: the text is not one mapping of ordinary keys and values, without anchors and tags. Never throws. */
export function readQuickly(text: string): QuickDocument | null {
  if (UNUSUAL_TEXT.test(text)) return null;
  try {
    const events = parseEvents(text, { maxDepth: NESTING_MAX / 2 });
    const [document, first] = events;
    if (document?.type !== EVENT_ID.DOCUMENT || first?.type !== EVENT_ID.MAPPING) return null;
    if (document.directives.length > 0) return null;
    const reader = new EventReader(text, events);
    const root: Place = { offset: first.start };
    const value = reader.value(root);
    return reader.isAtEnd ? { value, offsetOf: (path) => offsetIn(root, path) } : null;
  } catch {
    return null;
  }
}

function offsetIn(place: Place, [part, ...rest]: Path): number {
  const inner = part === undefined ? undefined : place.parts?.get(String(part));
  return inner === undefined ? place.offset : offsetIn(inner, rest);
}

/** Builds the values of the first document. Throws at the first thing that is unusual. */
class EventReader {
  readonly #text: string;
  readonly #events: readonly Event[];
  #at = 1;

  constructor(text: string, events: readonly Event[]) {
    this.#text = text;
    this.#events = events;
  }

  /** Only the end of the document is left. */
  get isAtEnd(): boolean {
    return this.#at === this.#events.length - 1;
  }

  /** Reads the next value, and records the positions of its parts in `place`. */
  value(place: Place): unknown {
    const event = this.#events[this.#at++];
    if (event === undefined || !("tagStart" in event) || event.tagStart >= 0 || event.anchorStart >= 0)
      throw new Error("an anchor, an alias or a tag");
    if (event.type === EVENT_ID.SCALAR) return this.#scalar(event);
    place.parts = new Map();
    const value =
      event.type === EVENT_ID.MAPPING ? this.#mapping(event, place.parts) : this.#list(event, place.parts);
    this.#at++;
    return value;
  }

  #mapping({ style, start }: MappingEvent, parts: Map<string, Place>): Record<string, unknown> {
    const column = style === COLLECTION_STYLE.BLOCK ? this.#columnOf(start) : null;
    const mapping: Record<string, unknown> = {};
    for (let place = this.#nextPlace(); place !== null; place = this.#nextPlace()) {
      const key = this.value(place);
      if (typeof key !== "string" || key === "<<" || key === "__proto__" || parts.has(key))
        throw new Error("a key that is refused");
      const { offset } = place;
      if (!this.#text.slice(offset + key.length, offset + KEY_MAX).includes(":"))
        throw new Error("a long key");
      // In `- "a" b: 1`, js-yaml takes `b` for the next key of the mapping around the list.
      if (column !== null && this.#columnOf(offset) !== column) throw new Error("a key out of line");
      parts.set(key, place);
      if (column !== null) this.#requireSameLine();
      mapping[key] = this.value(place);
    }
    return mapping;
  }

  /** After a comment such as `#c`, `yaml` misreads a single value that begins a line of its own. */
  #requireSameLine(): void {
    const event = this.#events[this.#at];
    if (event?.type !== EVENT_ID.SCALAR || event.valueStart < 0) return;
    const before = this.#text.slice(this.#text.lastIndexOf("\n", event.valueStart) + 1, event.valueStart);
    if (/^ *["']?$/.test(before)) throw new Error("a value below its key or hyphen");
  }

  #columnOf(offset: number): number {
    return offset - this.#text.lastIndexOf("\n", offset);
  }

  #list({ style }: SequenceEvent, parts: Map<string, Place>): unknown[] {
    const list: unknown[] = [];
    for (let place = this.#nextPlace(); place !== null; place = this.#nextPlace()) {
      parts.set(String(list.length), place);
      if (style === COLLECTION_STYLE.BLOCK) this.#requireSameLine();
      list.push(this.value(place));
    }
    return list;
  }

  /** Of the next key or item; null at the end of its mapping or list. */
  #nextPlace(): Place | null {
    const event = this.#events[this.#at];
    if (event?.type === EVENT_ID.POP) return null;
    if (event !== undefined && "start" in event) return { offset: event.start };
    if (event?.type !== EVENT_ID.SCALAR || event.valueStart < 0)
      throw new Error("a key or item whose start is not known");
    return { offset: event.style === SCALAR_STYLE.PLAIN ? event.valueStart : event.valueStart - 1 };
  }

  #scalar(event: ScalarEvent): unknown {
    const { style, valueStart, valueEnd } = event;
    const isBlock = style === SCALAR_STYLE.LITERAL_BLOCK || style === SCALAR_STYLE.FOLDED_BLOCK;
    if (isBlock || this.#text.slice(valueStart, valueEnd).includes("\n"))
      throw new Error("a text of several lines");
    const source = getScalarValue(this.#text, event);
    if (style !== SCALAR_STYLE.PLAIN) return source;
    if (UNUSUAL_PLAIN.test(source)) throw new Error("typographic quotes");
    const { value } = CORE_SCHEMA.resolveImplicitScalarTag(source);
    if (Math.abs(Number(value)) === Infinity) throw new Error("a number that is too large");
    return value;
  }
}
