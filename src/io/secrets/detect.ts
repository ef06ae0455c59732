/** Recognises names and words that are probably secrets, so that messages can leave them out. */

const SECRET_WORD = /secret|passw|passphrase|token|authori[sz]ation|cookie|credential|private|api-?_?key/i;

/** True when a key by that name is likely to hold a secret. */
export function isSecretName(name: string): boolean {
  return SECRET_WORD.test(name);
}

/** A long word in base64 or hex. */
const LONG_WORD = /[\w+/-]{20,}={0,2}/g;

/** The text with `…` for each word that looks like a key or token: long, and hex or a random mix of both cases. */
export function withoutSecrets(text: string): string {
  return text.replace(LONG_WORD, (word) => {
    const changes = word.match(/[a-z][A-Z\d]|[A-Z]\d|\d[A-Za-z]/g)?.length ?? 0;
    const isMixed = /[a-z]/.test(word) && /[A-Z]/.test(word) && (changes >= 3 || word.endsWith("="));
    return isMixed || (changes >= 3 && /[A-Za-z\d]{20}/.test(word)) ? "…" : word;
  });
}
