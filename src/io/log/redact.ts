/**
 * Keeps secrets out of everything that a process writes, with three filters.
 *
 * (1) In a log line's fields, binary values and those whose name suggests a secret are replaced at any depth. In any
 * text, (2) credentials that have a known shape are replaced, and so is (3) every secret that this process has read.
 */
import { isSecretName } from "../secrets/detect.js";

const REDACTED = "[redacted]";
const DEPTH_MAX = 8;
const ITEMS_MAX = 200;

/** Fields that give a secret's location or status, not the secret itself. */
const HARMLESS = /^(secretFile|secretEnv|idempotencyKey)$|_(missing|unreadable|malformed)$/;

interface SecretPattern {
  /** In lower case. Every match contains it, and looking for it is much cheaper than matching. */
  readonly anchor: string;
  readonly pattern: RegExp;
}

/** A longer form of a secret is found piece by piece, because programs often print only a part of it. */
const PIECE_MAX = 64;

/** A copy of `value` that may be logged. Total: handles errors, cycles, getters that throw and depth. */
export function sanitize(value: unknown): unknown {
  return copy(value, 0, new Set());
}

function copy(value: unknown, depth: number, above: Set<object>): unknown {
  if (typeof value === "bigint") return String(value);
  if (typeof value === "function" || typeof value === "symbol") return `[${typeof value}]`;
  if (typeof value !== "object" || value === null) return value;
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) return `[${value.byteLength} bytes]`;
  if (value instanceof Date || value instanceof URL) return String(value);
  if (above.has(value)) return "[circular]";
  if (depth >= DEPTH_MAX) return "[deep]";
  above.add(value);
  try {
    if (Array.isArray(value)) return value.slice(0, ITEMS_MAX).map((item) => copy(item, depth + 1, above));
    if (value instanceof Map || value instanceof Set) return `[${value.constructor.name} of ${value.size}]`;
    const plain = copyFields(value, depth, above);
    if (!(value instanceof Error)) return plain;
    const { name, message, stack, cause } = value;
    return {
      type: name,
      message,
      stack,
      ...(cause === undefined ? {} : { cause: copy(cause, depth + 1, above) }),
      ...plain,
    };
  } catch {
    return "[unreadable]";
  } finally {
    above.delete(value);
  }
}

function copyFields(value: object, depth: number, above: Set<object>): Record<string, unknown> {
  const plain: Record<string, unknown> = {};
  for (const [name, field] of Object.entries(value).slice(0, ITEMS_MAX)) {
    const hide = isSecretName(name) && !HARMLESS.test(name) && field !== null && typeof field !== "boolean";
    plain[name] = hide ? REDACTED : copy(field, depth + 1, above);
  }
  return plain;
}

/** Credentials that are recognised by their shape. The first group of each stays. */
const SHAPES: readonly RegExp[] = [
  /(:\/\/)[^/@\s"\\]+(?=@)/g,
  /((?:\bBearer|authorization\W{1,12}Basic) +)(?!(?:auth[a-z]*|credentials|error|realm|tokens?)\b)[A-Za-z0-9+/=._~-]{6,}/gi,
  /()\bpm(?:_[\w-]{43}|1_[\w+]{56})(?![\w-])/g,
  /(x-amz-security-token[:=] ?)[\w+/=%]+/gi,
  /(-----BEGIN [A-Z ]{0,20}PRIVATE KEY-----)(?:[\w\s+/=]|\\[rn])+/g,
];

/** Outside a header "basic" is a common word, so what follows it must decode to `user:password`. */
function withoutLogins(text: string): string {
  return text.replace(/\b(Basic +)([a-z\d+/=]{6,})/gi, (all, word: string, login: string) =>
    /^[^\p{Cc}\uFFFD]*:/u.test(Buffer.from(login, "base64").toString()) ? word + REDACTED : all,
  );
}

/** By source, and by the secret in base64, least recently read first. Former values may still be valid. */
const secrets = new Map<string, Map<string, readonly SecretPattern[]>>();
/** A token that is rotated every few minutes must not fill the memory. One value can take several places. */
const SECRETS_PER_SOURCE = 100;
/** Short texts without a secret. Probes and agents repeat theirs many times a second. */
const knownClean = new Set<string>();
const KNOWN_CLEAN = { count: 4096, chars: 120 };

/**
 * From now on this secret is redacted, until many newer ones have come from the same `source`; without one, for ever.
 * One shorter than 6 bytes is not, since it would match ordinary text.
 */
export function protectSecret(secret: string | Uint8Array, source?: string): void {
  const bytes = Buffer.from(secret);
  const key = bytes.toString("base64");
  if (bytes.length < 6) return;
  const known = secrets.get(source ?? key) ?? new Map<string, readonly SecretPattern[]>();
  const patterns = known.get(key) ?? patternsOf(bytes);
  if (!known.delete(key)) knownClean.clear();
  secrets.set(source ?? key, known.set(key, patterns));
  const [oldest = key] = known.keys();
  if (known.size > SECRETS_PER_SOURCE) known.delete(oldest);
}

/** The text without credentials. Call it before the text is shortened, because half a secret is not recognised. */
export function redact(text: string): string {
  if (knownClean.has(text)) return text;
  let clean = "";
  let done = -1;
  // Secrets may overlap, and replacing one would hide the rest of the other.
  for (const [start, end] of placesOfSecrets(text)) {
    if (start > done) clean += text.substring(done, start) + REDACTED;
    done = Math.max(done, end);
  }
  clean += text.substring(done);
  for (const shape of SHAPES) clean = clean.replace(shape, `$1${REDACTED}`);
  clean = withoutLogins(clean);
  if (knownClean.size === KNOWN_CLEAN.count) knownClean.clear();
  // A copy, because a slice would keep the whole answer that it came from in memory.
  if (clean === text && text.length <= KNOWN_CLEAN.chars) knownClean.add(structuredClone(text));
  return clean;
}

function placesOfSecrets(text: string): (readonly [start: number, end: number])[] {
  const lower = text.toLowerCase();
  const places: [number, number][] = [];
  for (const known of secrets.values())
    for (const patterns of known.values())
      for (const { anchor, pattern } of patterns)
        if (lower.includes(anchor))
          for (const { index, 0: match } of text.matchAll(pattern))
            places.push([index, index + match.length]);
  return places.sort(([one], [other]) => one - other);
}

/** The patterns that find a secret in a text, however a server or a program has encoded or escaped it. */
function patternsOf(secret: Buffer): readonly SecretPattern[] {
  const encoded = (["base64", "base64url"] as const).flatMap((encoding) => [
    secret.toString(encoding).replace(/=+$/, ""),
    ...[0, 1, 2].map((offset) => withinBase64(secret, offset, encoding)),
  ]);
  const forms = new Set([secret.toString(), secret.toString("hex"), ...encoded]);
  return [...forms]
    .filter((form) => !form.includes("\uFFFD"))
    .flatMap(piecesOf)
    .map((chars) => ({
      anchor: longestWord(chars.join("")).toLowerCase(),
      pattern: new RegExp(chars.map(spellingsOf).join(""), "gi"),
    }));
}

/** The characters that depend on the secret alone, when it follows `offset` bytes in a longer text. */
function withinBase64(secret: Buffer, offset: number, encoding: BufferEncoding): string {
  const bytes = Buffer.concat([Buffer.alloc(offset), secret]);
  return bytes.toString(encoding).slice(Math.ceil((offset * 4) / 3), Math.floor((bytes.length * 4) / 3));
}

/** Cuts the form into pieces of about equal length, since a short remainder would match ordinary text. */
function piecesOf(form: string): string[][] {
  const chars = [...form];
  const count = Math.ceil(chars.length / PIECE_MAX);
  const start = (piece: number): number => Math.floor((piece * chars.length) / count);
  return Array.from({ length: count }, (_, piece) => chars.slice(start(piece), start(piece + 1)));
}

function longestWord(text: string): string {
  return text.split(/[^a-z\d]+/i).reduce((longest, word) => (word.length > longest.length ? word : longest));
}

/** A character as JSON, a shell, a URL or HTML may write it. */
function spellingsOf(char: string): string {
  if (/[a-z\d]/i.test(char)) return char;
  const units = char.split("").map((unit) => unit.charCodeAt(0).toString(16).padStart(4, "0"));
  const spellings = [
    ...(char === "'" ? [String.raw`'\\{1,4}''`] : []),
    ...(char === " " ? [String.raw`\+`] : []),
    String.raw`&#?\w{2,7};`,
    Buffer.from(char).toString("hex").replace(/../g, "%$&"),
    units.map((unit) => `\\\\{1,4}u${unit}`).join(""),
    `\\\\{0,7}${units.map((unit) => `\\u${unit}`).join("")}`,
  ];
  return `(?:${spellings.join("|")})`;
}
