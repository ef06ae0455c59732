/**
 * A zone as the API of a product shows it, in one form for all products.
 *
 * What is changed is always based on what was read: `replace` belongs to the reading. Where the product can compare, a
 * change fails whole when something has changed since; where it cannot, the caller looks before and after.
 */
import type { z } from "zod";
import type { DnsRecordType } from "../../../core/model/config.js";
import { DnsFormatError } from "../../../io/dns/error.js";
import { canonicalName } from "../../../io/dns/name.js";
import { encodeValue, showValue, TYPE, txtBytes, txtRdata } from "../../../io/dns/rdata.js";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import type { HttpAnswer } from "../../../io/http/exchange.js";
import { oneLine } from "../../../io/log/printable.js";
import type { OtherRecord } from "./switch.js";

/** The records of one name and type; none: it does not exist, or must not. */
export interface ZoneSet {
  /** Canonical. */
  readonly name: string;
  readonly type: DnsRecordType;
  /** Data as in a DNS message. */
  readonly rdata: readonly Buffer[];
  /** Replaced by every change of its name; providers that compare records by id compare these. */
  readonly isMark?: boolean;
}

/** A snapshot of the zone. */
export interface ZoneReading {
  /** All sets of the names that were asked for, of the types that Pointsman moves. */
  readonly sets: readonly ZoneSet[];
  /** The records at those names that a switch may leave alone. */
  readonly others?: readonly OtherRecord[];
  /** Makes each of these sets exactly so, all or none. Rejects with `ProviderError`. */
  replace(sets: readonly ZoneSet[], ttlSeconds: number, budget: Budget): Promise<void>;
}

export interface ZoneApi {
  /** For messages: "PowerDNS at http://10.0.0.53:8081". */
  readonly product: string;
  /** `replace` fails as a whole when something has changed since the reading. */
  readonly compares: boolean;
  /**
   * `replace` ends only when all servers of the provider have the change; existing records may not have reached all
   * of them yet.
   */
  readonly settles: boolean;
  read(names: readonly string[], budget: Budget): Promise<ZoneReading>;
  /**
   * Sends a change that the provider refuses after it has checked the right to write these sets; no record changes.
   * Rejects with `ProviderError` unless the refusal is the expected one.
   */
  checkWriteAccess(sets: readonly ZoneSet[], ttlSeconds: number, budget: Budget): Promise<void>;
  /** The zone's serial number; null, or left out: changes through the API do not raise it. */
  serial?(budget: Budget): Promise<number | null>;
  /** Whether nobody but resolvers in a network of the provider answers for the zone; left out: never. */
  isPrivate?(budget: Budget): Promise<boolean>;
  /** Closes kept-alive connections. */
  close(): void;
}

const MOVED: readonly string[] = ["A", "AAAA", "CNAME", "TXT"];

/** True for the record types that Pointsman moves. */
export function isMovedType(type: string): type is DnsRecordType {
  return MOVED.includes(type);
}

/** True for the types that a group may leave alone at its names. */
export function isOtherType(type: string): boolean {
  return type === "TXT" || !isMovedType(type);
}

/** A value in the presentation form that APIs use; TXT in quotes. */
export function presentValue(type: DnsRecordType, rdata: Buffer): string {
  if (type !== "TXT") return showValue(TYPE[type], rdata);
  const bytes = txtBytes(rdata);
  const parts: string[] = [];
  for (let at = 0; at === 0 || at < bytes.length; at += 255) {
    const part = [...bytes.subarray(at, at + 255)].map((byte) => {
      if (byte === 0x22 || byte === 0x5c) return `\\${String.fromCharCode(byte)}`;
      return byte < 0x20 || byte > 0x7e ? `\\${String(byte).padStart(3, "0")}` : String.fromCharCode(byte);
    });
    parts.push(`"${part.join("")}"`);
  }
  return parts.join(" ");
}

/** The data of a value in presentation form. Throws `DnsFormatError`. */
export function readValue(type: DnsRecordType, text: string): Buffer {
  return type === "TXT" ? txtRdata(unquote(text)) : encodeValue(type, text);
}

/**
 * The data of all values that an API shows for a name and type. Throws `ProviderError` that names what cannot be read.
 */
export function readValues(
  product: string,
  name: string,
  type: DnsRecordType,
  values: readonly string[],
): Buffer[] {
  return values.map((text) => {
    try {
      return readValue(type, text);
    } catch (error) {
      if (!(error instanceof DnsFormatError)) throw error;
      const message = `${product} shows ${name} ${type} "${oneLine(text, 60)}", which is not valid: ${oneLine(error.message)}`;
      throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
    }
  });
}

/** The canonical form of a name as an API shows it; null for one that cannot be read, which is somebody else's. */
export function tryCanonicalName(text: string): string | null {
  try {
    return canonicalName(text);
  } catch (error) {
    if (!(error instanceof DnsFormatError)) throw error;
    return null;
  }
}

/** Whether an API's spelling of a name means `name`, which is canonical. */
export function isNamed(text: string, name: string): boolean {
  return tryCanonicalName(text) === name;
}

const [QUOTE, BACKSLASH] = [0x22, 0x5c];

/** The strings in quotes, joined. */
function unquote(text: string): Buffer {
  const from = Buffer.from(text);
  if (from[0] !== QUOTE) return from;
  const bytes = Buffer.alloc(from.length);
  let length = 0;
  let isInside = false;
  for (let at = 0; at < from.length; at++) {
    let byte = from[at] ?? 0;
    if (byte === QUOTE) isInside = !isInside;
    else if (isInside) {
      if (byte === BACKSLASH) {
        const a = digitAt(from, at + 1);
        const b = digitAt(from, at + 2);
        const c = digitAt(from, at + 3);
        const isNumber = a >= 0 && b >= 0 && c >= 0;
        byte = isNumber ? 100 * a + 10 * b + c : (from[at + 1] ?? BACKSLASH);
        at += isNumber ? 3 : 1;
      }
      bytes[length++] = byte;
    }
  }
  return bytes.subarray(0, length);
}

/** Below 0: no digit. */
function digitAt(bytes: Buffer, at: number): number {
  const digit = (bytes[at] ?? 0) - 0x30;
  return digit > 9 ? -1 : digit;
}

/** Why an API refused, as an error; null on success. `reason` is the API's own message. */
export function refusalOf(
  product: string,
  answer: HttpAnswer,
  isChange: boolean,
  reason: string,
): ProviderError | null {
  const { status, retryAfterMs = 0, via = "" } = answer;
  if (status >= 200 && status < 300) return null;
  const error = (code: string, remedy: string, retriable: boolean, maybeDone = false): ProviderError => {
    const words = oneLine(reason, 300);
    return new ProviderError(
      code,
      `${product}${via} answered ${status}${words === "" ? "" : ` (${words})`}: ${remedy}`,
      {
        maybeDone: isChange && maybeDone,
        retriable,
        isInternal: status >= 500,
        retryAfterMs,
        words,
      },
    );
  };
  if (status === 401 || status === 403)
    return error("api_denied", "check the key, and that it may change this zone", false);
  if (status === 404)
    return error("api_not_found", "it has no such zone; check the zone's name or id, and the URL", false);
  if (status === 429) {
    const wait = retryAfterMs === 0 ? "" : ` and asks to wait ${Math.ceil(retryAfterMs / 1000)} s`;
    return error(
      "api_busy",
      `it is receiving too many requests${wait}; find out what else uses this key`,
      true,
    );
  }
  // A gateway may have timed out while the server behind it is still working.
  if (status >= 500)
    return error("api_busy", "it has an internal problem; check its log if this continues", true, true);
  return error("api_rejected", "it does not accept the request", false);
}

/** The JSON of an answer, of that shape. Throws `ProviderError` for anything else. */
export function readJson<T>(product: string, answer: HttpAnswer, shape: z.ZodType<T, unknown>): T {
  try {
    return readShape(shape, JSON.parse(answer.text)) as T;
  } catch (error) {
    if (answer.mayBeCut === true && error instanceof SyntaxError) {
      const message = `${product} answered ${answer.status} with incomplete or invalid JSON: if this persists, check the URL`;
      throw new ProviderError("api_broken", message, { maybeDone: false, retriable: true });
    }
    const message = `${product} answered ${answer.status} in an unexpected format: check the URL`;
    throw new ProviderError("api_rejected", message, { maybeDone: false, retriable: false });
  }
}

/** What is used here of the form in which zod 4 describes a shape. */
type Shape = z.core.$ZodType & { readonly parse: (value: unknown) => unknown };
type ShapeDef =
  | { readonly type: "array"; readonly element: Shape }
  | { readonly type: "object"; readonly shape: Readonly<Record<string, Shape>>; readonly catchall?: unknown }
  | { readonly type: "" };

/** As `shape.parse`, but ends at the first wrong item: zod describes each one, at hundreds of times its size. */
function readShape(shape: Shape, value: unknown): unknown {
  const def = shape._zod.def as unknown as ShapeDef;
  if (def.type === "array" && Array.isArray(value)) return value.map((item) => readShape(def.element, item));
  const isPlain = typeof value === "object" && value !== null && !Array.isArray(value);
  if (def.type !== "object" || def.catchall !== undefined || !isPlain) return shape.parse(value);
  const read = (key: string, inner: Shape): unknown =>
    readShape(inner, Object.hasOwn(value, key) ? (value as Record<string, unknown>)[key] : undefined);
  return Object.fromEntries(Object.entries(def.shape).map(([key, inner]) => [key, read(key, inner)]));
}
