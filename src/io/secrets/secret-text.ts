/**
 * Extracts a secret from a tool's output or from pasted text. Only complete outputs are recognised: a secret is never
 * picked out of other text. No message repeats any of it.
 */

/** A TSIG key in base64, with what the text says about it. */
export interface PrintedKey {
  readonly secret: string;
  readonly name?: string | undefined;
  readonly algorithm?: string | undefined;
}

const SECRET = "(?<secret>[A-Za-z0-9+/=]+)";
const ALGORITHM = "(?<algorithm>hmac-[\\w-]+)";
const KEY_FORMS: readonly RegExp[] = [
  // tsig-keygen, and BIND's configuration.
  `key\\s+"?(?<name>[^\\s{}]+?)"?\\s*\\{(?=(?:[^{}]*\\balgorithm\\s+"?${ALGORITHM})?)[^{}]*\\bsecret\\s+"?${SECRET}"?\\s*;[^{}]*\\}\\s*;?`,
  // keymgr -t of Knot, and Knot's configuration.
  `(?:#.*\\s+)?key:\\s+- id: (?<name>\\S+)\\s+algorithm: ${ALGORITHM}\\s+secret: "?${SECRET}"?`,
  // pdnsutil generate-tsig-key, and a line of list-tsig-keys.
  `(?:Create new TSIG key )?(?<name>\\S+) ${ALGORITHM}\\.? ${SECRET}`,
  // As nsupdate -y and dig -y take it.
  `${ALGORITHM}:(?<name>[^\\s:]+):${SECRET}`,
  // Cut out of one of these.
  `(?<quote>["']?)${SECRET}\\k<quote>;?`,
].map((form) => new RegExp(`^${form}$`));

/** As openssl and base64 break long lines. */
const WRAPPED =
  /^(?:[A-Za-z0-9+/]{64}\r?\n)+[A-Za-z0-9+/=]{1,64}$|^(?:[A-Za-z0-9+/]{76}\r?\n)+[A-Za-z0-9+/=]{1,76}$/;

/** Null: the text is none of the known forms. */
export function printedKey(written: string): PrintedKey | null {
  const text = written.trim();
  if (WRAPPED.test(text)) return { secret: text.replace(/\s/g, "") };
  for (const form of KEY_FORMS) {
    const { secret, name, algorithm } = form.exec(text)?.groups ?? {};
    if (secret !== undefined) return { secret, name, algorithm };
  }
  return null;
}

const QUOTED = /^(["'])([^"']*)\1$/;

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/\0/, "is UTF-16, or not text; save it as UTF-8"],
  [
    /^(<[\w -]+>|\$\{\w+\}|\$[A-Z_]+|\{\{.*\}\}|\{%.*%\}|\$\(.*\)|`.*`)$/,
    "holds a template variable that was not filled in; write the secret itself",
  ],
  [
    /^(export )?([A-Z][A-Z\d]*(_[A-Z\d]+)+|TOKEN|SECRET|api-key) ?=[^=]/,
    "begins with a name and =; write the secret alone, without NAME=",
  ],
  [/^(Authorization: *)?Bearer /i, "begins with Bearer; write the token alone"],
  [/^[“”„‘’]/, "has the typographic quotes of a word processor; write the secret without them"],
];

/**
 * What is wrong with the text of a secret and the remedy, as a phrase that follows its location; null: nothing known.
 */
export function secretMistake(text: string): string | null {
  const unquoted = text.trim().replace(QUOTED, "$2");
  return MISTAKES.find(([pattern]) => pattern.test(unquoted))?.[1] ?? null;
}

/** The same for a token. Unlike a key in base64 it may contain quotes, so they cannot be stripped. */
export function tokenMistake(text: string): string | null {
  return (
    secretMistake(text) ??
    (QUOTED.test(text.trim()) ? "has quotes around it; write the secret without them" : null)
  );
}

const PASSWORD_MISTAKES: typeof MISTAKES = [
  [/\uFFFD/, "is not UTF-8, so some of its characters are misread; save it as UTF-8"],
  [/^[\s\p{Cf}]|[\s\p{Cf}]$/u, "begins or ends with a space or an invisible character; remove that"],
  [/^(export\s)?\w*password\s*(=|:\s)/i, "begins with the name of a setting; write the password alone"],
];

/** The same for a password, which is never trimmed. */
export function passwordMistake(password: string): string | null {
  return tokenMistake(password) ?? PASSWORD_MISTAKES.find(([pattern]) => pattern.test(password))?.[1] ?? null;
}
