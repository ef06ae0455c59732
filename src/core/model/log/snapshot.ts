/**
 * The replicated state as bytes: what a snapshot file and a snapshot on the wire consist of.
 *
 * A state may be large (the history carries the output of hooks), and a witness must go on ticking while it
 * is written or sent; so it is encoded as a sequence of parts, lazily. States are replaced, never mutated, hence parts
 * may be taken one by one while the witness keeps running. Each part is a format byte and JSON: the first holds
 * everything but the history and the moves of the groups, the others the history in order, then the moves. Equal states
 * give equal bytes. Whoever stores or sends parts protects them with its own checksums; decoding is total and names
 * what is wrong.
 *
 * The format follows the log version: a release that cannot apply what the log holds must not resume from its state.
 */
import { isCount } from "../../base/ids.js";
import { decodeUtf8, encodeUtf8 } from "../../base/utf8.js";
import { readMove } from "../move.js";
import type { AuditRecord, State } from "../state.js";
import { LOG_VERSION, logVersionOf } from "./log-version.js";
import { isObject } from "./shape.js";

/** The first byte of each part of a state at log version 0; each later version has the next one. */
const FIRST_FORMAT = 1;
export const NEWEST_FORMAT = FIRST_FORMAT + LOG_VERSION;
/** Unit: characters of JSON after which a part is closed. */
const PART_CHARS = 64 * 1024;

/** The parts of `state`, in order; take them one at a time to spread the work. */
export function* encodeState(state: State): Generator<Uint8Array, void, void> {
  const format = FIRST_FORMAT + logVersionOf(state);
  yield part(format, JSON.stringify({ ...withMoves(state, () => []), history: [] }));
  for (const run of runsOf(state.history)) yield part(format, run);
  const groups = [...Object.values(state.groups), ...Object.values(state.retired ?? {})];
  const moves = groups.flatMap(({ id, moves }) => (moves === undefined ? [] : [[id, ...moves]]));
  for (const run of runsOf(moves)) yield part(format, `{"moves":${run}}`);
}

/** The items as JSON lists of about `PART_CHARS` each. */
function* runsOf(items: readonly object[]): Generator<string, void, void> {
  let texts: string[] = [];
  let chars = 0;
  for (const item of items) {
    const text = JSON.stringify(item);
    texts.push(text);
    chars += text.length;
    if (chars < PART_CHARS) continue;
    yield `[${texts.join(",")}]`;
    texts = [];
    chars = 0;
  }
  if (texts.length > 0) yield `[${texts.join(",")}]`;
}

/** The state with the moves replaced in each group that has any. The field keeps its position, so bytes stay equal. */
function withMoves(state: State, movesOf: (id: string) => readonly string[]): State {
  const replaced = (groups: State["groups"]): State["groups"] =>
    Object.fromEntries(
      Object.entries(groups).map(([id, group]) => [
        id,
        group.moves === undefined ? group : { ...group, moves: movesOf(id) },
      ]),
    );
  const { groups, retired } = state;
  return {
    ...state,
    groups: replaced(groups),
    ...(retired === undefined ? {} : { retired: replaced(retired) }),
  };
}

/** The state of `parts`; `{error}` for bytes that no release of ours wrote. */
export function decodeState(parts: Iterable<Uint8Array>): State | { readonly error: string } {
  const decoder = new StateDecoder();
  for (const bytes of parts) {
    const error = decoder.push(bytes);
    if (error !== null) return { error };
  }
  return decoder.finish();
}

/** Decodes parts as they come, so that the work is spread like the encoding. */
export class StateDecoder {
  #head: State | null = null;
  readonly #history: AuditRecord[] = [];
  readonly #moves = new Map<string, readonly string[]>();
  #position = 0;

  /** Takes the next part; null, or what is wrong with it. */
  push(bytes: Uint8Array): string | null {
    this.#position++;
    const value = unpart(bytes);
    if (typeof value === "object" && value !== null && "error" in value && typeof value.error === "string")
      return `part ${this.#position} of the state: ${value.error}`;
    if (this.#head === null) {
      if (!isHead(value)) return "part 1 of the state lacks its place in the log, its members or its groups";
      this.#head = value;
    } else if (isListOfObjects(value))
      for (const record of value as AuditRecord[]) this.#history.push(record);
    else if (isMovesPart(value)) for (const [id, ...moves] of value.moves) this.#moves.set(id, moves);
    else return `part ${this.#position} of the state is not a run of audit records or of moves`;
    return null;
  }

  /** The state of all parts, after the last one. */
  finish(): State | { readonly error: string } {
    if (this.#head === null) return { error: "the state has no parts" };
    return { ...withMoves(this.#head, (id) => this.#moves.get(id) ?? []), history: this.#history };
  }
}

function part(format: number, text: string): Uint8Array {
  const body = encodeUtf8(text);
  const bytes = new Uint8Array(body.length + 1);
  bytes[0] = format;
  bytes.set(body, 1);
  return bytes;
}

function unpart(bytes: Uint8Array): unknown {
  const format = bytes[0];
  if (format === undefined || format < FIRST_FORMAT || format > NEWEST_FORMAT)
    return {
      error: `format ${format ?? "none"} is not from ${FIRST_FORMAT} to ${NEWEST_FORMAT}: written by a newer release?`,
    };
  const text = decodeUtf8(bytes.subarray(1));
  if (text === null) return { error: "not UTF-8" };
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return { error: "not JSON" };
  }
}

function isHead(value: unknown): value is State {
  const head = value as Partial<State> | null;
  return (
    isObject(head) &&
    isCount(head.appliedIndex) &&
    isCount(head.appliedTerm) &&
    isCount(head.clusterTimeMs) &&
    isCount(head.nextNode) &&
    isCount(head.logVersion ?? 0) &&
    (head.config === null || isObject(head.config)) &&
    [head.groups, head.retired ?? {}, head.agentHosts ?? {}, head.witnesses].every(isRecordOfObjects) &&
    (head.access === undefined ||
      (isObject(head.access) &&
        [head.access.tokens, head.access.revocations, head.access.invitations ?? []].every(
          isListOfObjects,
        ))) &&
    (head.notifications === undefined ||
      (isObject(head.notifications) &&
        isListOfObjects(head.notifications.outboxes) &&
        Array.isArray(head.notifications.warned))) &&
    (head.takeover === undefined || (isObject(head.takeover) && isListOfObjects(head.takeover.voters))) &&
    [head.members, head.sessions, head.maintenance ?? []].every(isListOfObjects)
  );
}

/** Lists of the name of a group and its moves. */
function isMovesPart(value: unknown): value is { readonly moves: readonly [string, ...string[]][] } {
  const isGroup = (row: unknown): boolean =>
    Array.isArray(row) &&
    row.length > 0 &&
    row.every((text, at) => typeof text === "string" && (at === 0 || readMove(text) !== null));
  return isObject(value) && Array.isArray(value["moves"]) && value["moves"].every(isGroup);
}

function isRecordOfObjects(value: unknown): boolean {
  return isObject(value) && Object.values(value).every(isObject);
}

function isListOfObjects(value: unknown): value is readonly object[] {
  return Array.isArray(value) && value.every(isObject);
}
