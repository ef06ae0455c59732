/** The forms in which servers and programs repeat a secret, and a search for what is left of it. */

const hex = (char: string, digits: number) => char.charCodeAt(0).toString(16).padStart(digits, "0");
const base64 = (text: string) => Buffer.from(text).toString("base64");

export const ECHOES: Readonly<Record<string, (secret: string) => string>> = {
  plain: (secret) => secret,
  "lower case": (secret) => secret.toLowerCase(),
  JSON: (secret) => JSON.stringify(secret),
  "JSON in JSON": (secret) => JSON.stringify(JSON.stringify(secret)),
  "JSON of PHP": (secret) => JSON.stringify(secret).replaceAll("/", "\\/"),
  "JSON of .NET": (secret) => secret.replace(/[^\w -]/g, (char) => `\\u${hex(char, 4).toUpperCase()}`),
  URL: (secret) => encodeURIComponent(secret),
  form: (secret) => String(new URLSearchParams({ key: secret })),
  HTML: (secret) => secret.replace(/[&<>"'/]/g, (char) => (char === "&" ? "&amp;" : `&#x${hex(char, 2)};`)),
  "shell trace": (secret) => `'${secret.replaceAll("'", "'\\''")}'`,
  hex: (secret) => Buffer.from(secret).toString("hex").toUpperCase(),
  base64,
  "base64 of a login": (secret) => base64(`ops:${secret}\n`),
  "base64 of another login": (secret) => base64(`user:${secret}`),
};

/** The first run of eight characters of `echo` that the text contains. */
export function pieceOf(echo: string, text: string): string | undefined {
  // The ends of an echo may belong to what surrounds the secret.
  const inner = echo.length > 24 ? echo.slice(5, -2) : echo;
  const pieces = Array.from({ length: inner.length - 7 }, (_, at) => inner.slice(at, at + 8));
  return pieces.find((piece) => text.includes(piece));
}
