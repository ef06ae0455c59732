/** The patterns that find a secret in a text, however a server or a program has encoded or escaped it. */

export interface SecretPattern {
  /** In lower case. Every match contains it, and looking for it is much cheaper than matching. */
  readonly anchor: string;
  readonly pattern: RegExp;
}

/** A longer form is found piece by piece, because programs often print only a part of it. */
const PIECE_MAX = 64;

export function patternsOf(secret: Buffer): readonly SecretPattern[] {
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

/** Of about equal length, since a short rest would match ordinary text. */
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
