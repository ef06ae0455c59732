/**
 * The codecs of admin requests, shared by the client that encodes them and the witness that decodes them.
 *
 * Protobuf only guarantees "a string", and anyone who can reach the port can put anything in it: a megabyte-long name,
 * a reason whose line breaks forge a log line, or text that reverses the writing direction on a terminal. Accepted
 * values end up in the replicated log and on every operator's screen, so decoding validates them and refuses bad ones
 * with the code `invalid`. Encoding does not validate; that is left to the witness.
 */

import { siteId } from "../../core/base/ids.js";
import { IDENTITY_KINDS } from "../../core/model/access.js";
import {
  type AdminRequest,
  type ConfigWrite,
  type Refusal,
  refuse,
  type StatusFilter,
} from "../../core/model/admin.js";
import { RECEIVERS_MAX } from "../../core/model/notify.js";
import type { SessionKey } from "../../core/model/state.js";
import { STATUS_PATTERNS_MAX } from "../../io/limits/tcp-ports.js";
import { formatHostPort, readHostPort } from "../../io/net/host-port.js";
import {
  branded,
  type Codec,
  checked,
  count,
  FieldError,
  flag,
  inline,
  list,
  type MessageCodec,
  message,
  nullable,
  optional,
  show,
  string,
  type WireObject,
  zeroIfMissing,
} from "../protobuf/codec.js";
import { type WriteTables, writeTables } from "../protobuf/writes.js";
import { takeoverConfirmation } from "./wire-takeover.js";

/** Maximum length of a group, site or witness name. */
export const NAME_MAX = 63;
/** Maximum length of `by` and `reason`, in UTF-16 code units. */
export const TEXT_MAX = 500;
/** Maximum number of records in one history response. */
export const HISTORY_LIMIT_MAX = 2000;
const HISTORY_LIMIT_DEFAULT = 100;
/** Maximum number of peer addresses per witness. */
const PEERS_MAX = 16;

/** The syntax of a name. */
export const NAME_PATTERN = /^[A-Za-z0-9][A-Za-z0-9._-]*$/;
/** Whether the text is a name or a glob pattern: `*` matches any characters, `?` matches one. */
export function isGlob(text: string): boolean {
  return text.length <= NAME_MAX && /^[A-Za-z0-9*?][A-Za-z0-9._*?-]*$/.test(text);
}

/** The syntax of a session ID: long enough that two clients do not pick the same one. */
const SESSION_PATTERN = /^[A-Za-z0-9_-]{16,64}$/;
/** Control characters, line and paragraph separators, and the marks that reorder text on a screen. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069\ufffd]|\p{Cs}/u;

/** A position in the audit history, up to which everything has been seen. A null `seq` covers all of `index`. */
export interface Place {
  readonly index: number;
  readonly seq: number | null;
}

export interface HistoryQuery {
  /** Null: all records, including those without a group. */
  readonly group: string | null;
  readonly since: Place | null;
  readonly limit: number;
}

export interface WatchQuery {
  readonly group: string | null;
  readonly since: Place | null;
}

/** Encoded unchanged, and validated by `read` when decoded. */
function strict(read: (value: string) => string): Codec<string> {
  return { encode: string.encode, decode: (wire) => read(string.decode(wire)) };
}

export const name = strict((value) => {
  if (value.length <= NAME_MAX && NAME_PATTERN.test(value)) return value;
  throw new FieldError(
    `is ${show(value)}: give a name of 1 to ${NAME_MAX} letters, digits, dots, dashes and underscores`,
  );
});

/** One line of user text. `missing` is the hint to show if it is empty; null allows it to be empty. */
function line(missing: string | null): Codec<string> {
  return strict((value) => {
    if (value.length > TEXT_MAX)
      throw new FieldError(`is ${value.length} characters long: give at most ${TEXT_MAX}`);
    if (UNPRINTABLE.test(value))
      throw new FieldError(`is ${show(value)}: give one line of plain text without control characters`);
    const trimmed = value.trim();
    if (trimmed === "" && missing !== null) throw new FieldError(`is empty: ${missing}`);
    return trimmed;
  });
}

/** Uses the configuration's address syntax, so that a member added here can also be listed there. */
const address = strict((value) => {
  const found = readHostPort(value);
  if (typeof found !== "string") return formatHostPort(found);
  throw new FieldError(`is ${show(value)}, which ${found}: give host:port, such as 10.1.0.5:7400`);
});

function addresses(least: number): Codec<readonly string[]> {
  return checked(list(address, PEERS_MAX), (given) => {
    if (given.length < least)
      return `has ${given.length} addresses: give ${least} to ${PEERS_MAX} of the form host:port, one per network path`;
    const twice = given.find((one, at) => given.indexOf(one) !== at);
    return twice === undefined ? null : `has ${twice} twice: give each address once`;
  });
}

const tables = writeTables({
  name,
  accessName: strict((value) => {
    const kind = IDENTITY_KINDS.find((one) => value.startsWith(`${one}/`));
    if (kind !== undefined) return `${kind}/${name.decode(value.slice(kind.length + 1))}`;
    if (!value.includes("/")) return name.decode(value);
    throw new FieldError(`is ${show(value)}: before the slash give one of ${IDENTITY_KINDS.join(", ")}`);
  }),
  sha256: strict((value) => {
    if (/^[0-9a-f]{64}$/.test(value)) return value;
    // Not shown: it may be the token itself.
    throw new FieldError("is not a hash: give the SHA-256 of the token as 64 lower-case hexadecimal digits");
  }),
  by: line("name the requester"),
  reason: line(null),
  requiredReason: line("say why"),
  option: { encode: (value) => value, decode: (wire) => flag.decode(wire) || undefined },
  address,
  addresses: addresses(1),
  anyAddresses: addresses(0),
});

/** The client's optional idempotency key for a write. */
const session = optional(
  message<SessionKey>({
    id: strict((value) => {
      if (SESSION_PATTERN.test(value)) return value;
      throw new FieldError(
        `is ${show(value)}: give 16 to 64 letters, digits, dashes and underscores, chosen at random`,
      );
    }),
    sequence: checked(count, (value) => (value > 0 ? null : "is 0: number a session's writes from 1")),
  }),
);

/** The requester and reason of a write, for calls that have no table. */
export const AUTHOR_FIELDS = { by: line("name the requester"), reason: line(null), session };

const globs = list(
  strict((value) => {
    if (isGlob(value)) return value;
    throw new FieldError(
      `is ${show(value)}: give a name or a pattern of 1 to ${NAME_MAX} letters, digits, dots, dashes, underscores, * and ?`,
    );
  }),
  STATUS_PATTERNS_MAX,
);

const statusFilter = message<StatusFilter>({
  groups: {
    encode: (value) => globs.encode(value ?? []),
    decode: (wire) => {
      const given = globs.decode(wire);
      return given.length === 0 ? undefined : given;
    },
  },
  site: optional(name),
  problems: zeroIfMissing(false, flag),
  briefAbove: optional(count),
});

/** Excludes configuration writes, which clients send as text through separate calls. */
export type RequestKind = Exclude<AdminRequest, ConfigWrite>["kind"];
type Fields<K extends RequestKind> = Omit<Extract<AdminRequest, { kind: K }>, "kind">;
/** A write whose message consists of its table and a session. */
type SessionKind = Exclude<keyof WriteTables, "transfer">;

const sessionless: { readonly [K in Exclude<RequestKind, SessionKind>]: MessageCodec<Fields<K>> } = {
  status: message<Fields<"status">>({ linearizable: flag, filter: optional(statusFilter) }),
  moves: message<Fields<"moves">>({ group: name }),
  explain: message<Fields<"explain">>({ group: name }),
  members: message<Fields<"members">>({ fromLeader: optional(flag) }),
  access: message<Fields<"access">>({}),
  plan: message<Fields<"plan">>({ group: name, to: branded(siteId, name) }),
  takeover: message<Fields<"takeover">>({
    to: branded(siteId, name),
    despiteChecks: tables.switchover.despiteChecks,
    confirmed: optional(takeoverConfirmation),
    by: tables.switchover.by,
  }),
  transfer: message(tables.transfer),
};

function hasSession(kind: RequestKind): kind is SessionKind {
  return !(kind in sessionless);
}

/** The codec for requests of the given kind. */
export function requestCodec(kind: RequestKind): MessageCodec<AdminRequest> {
  const fields = hasSession(kind) ? message({ ...tables[kind], session } as never) : sessionless[kind];
  const { encode, decode } = fields as MessageCodec<object>;
  return { encode, decode: (wire) => ({ kind, ...decode(wire) }) as AdminRequest };
}

/** Null selects all groups, and records without a group. */
const group: Codec<string | null> = {
  encode: (value) => value ?? "",
  decode: (wire) => (wire === undefined || wire === "" ? null : name.decode(wire)),
};

const place = message<{ readonly sinceIndex: number | null; readonly sinceSeq: number | null }>({
  sinceIndex: nullable(count),
  sinceSeq: nullable(count),
});
const since: MessageCodec<Place | null> = {
  encode: (value) => place.encode({ sinceIndex: value?.index ?? null, sinceSeq: value?.seq ?? null }),
  decode: (wire) => {
    const { sinceIndex: index, sinceSeq: seq } = place.decode(wire);
    if (index !== null) return { index, seq };
    if (seq === null) return null;
    throw new FieldError("since_seq is set without since_index: give both, or since_index alone");
  },
};

const limit: Codec<number> = {
  encode: count.encode,
  decode: (wire) => {
    const value = count.decode(wire);
    if (value > HISTORY_LIMIT_MAX)
      throw new FieldError(`is ${value}: ask for 1 to ${HISTORY_LIMIT_MAX} records, and page for more`);
    return value === 0 ? HISTORY_LIMIT_DEFAULT : value;
  },
};

export const watchQuery: MessageCodec<WatchQuery> = message<WatchQuery>({ group, since: inline(since) });
export const historyQuery: MessageCodec<HistoryQuery> = message<HistoryQuery>({
  group,
  since: inline(since),
  limit,
});

export interface NotifyTestQuery {
  /** An empty list selects all receivers. */
  readonly receivers: readonly string[];
  readonly by: string;
  /** Whether the other witnesses also send a test message. */
  readonly everyWitness?: boolean | undefined;
}

/** TestNotifyRequest. */
export const notifyTestQuery: MessageCodec<NotifyTestQuery> = message<NotifyTestQuery>({
  receivers: list(name, RECEIVERS_MAX),
  by: tables.resume.by,
  everyWitness: optional(flag),
});

/** BeatRequest. */
export const beatQuery: MessageCodec<{ readonly name: string }> = message<{ readonly name: string }>({
  name,
});

/** The query, or why it is refused. */
export function readQuery<T extends object>(codec: Codec<T>, wire: WireObject): T | Refusal {
  try {
    return codec.decode(wire);
  } catch (error) {
    if (!(error instanceof FieldError)) throw error;
    return refuse("invalid", error.message);
  }
}

/** Whether the value is a refusal rather than a result. */
export function isRefusal(value: object): value is Refusal {
  return "kind" in value && value.kind === "refused";
}
