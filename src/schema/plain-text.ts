/**
 * What web pages, chats and word processors put into a text that was copied from them, and nobody sees: no-break
 * spaces, zero-width characters, other line ends.
 */
import { CST, Lexer } from "yaml";

const ODD_SPACES = /[\u00a0\u1680\u2000-\u200a\u202f\u205f\u3000]/g;
/** Soft hyphen, zero-width spaces, direction marks, word joiner, and a byte order mark in the middle. */
const INVISIBLE = /[\u00ad\u200b\u200e\u200f\u2060\ufeff]/g;

/** The YAML text with plain spaces and without invisible characters. Quoted text is unchanged. */
export function plainText(written: string): string {
  // Mac OS 9 ended lines with a carriage return, and some spreadsheets still do; DOS ended files with Ctrl-Z.
  const lines = written.includes("\n")
    ? written.replaceAll("\r\r\n", "\r\n")
    : written.replace(/[\r\u2028]/g, "\n");
  const text = lines.endsWith("\u001a") ? lines.slice(0, -1) : lines;
  if (text.search(ODD_SPACES) < 0 && text.search(INVISIBLE) < 0) return text;
  // Of the same length, so that a place in one is the same place in the other.
  const spaced = text.replace(ODD_SPACES, " ");
  const pieces: string[] = [];
  let at = 0;
  let isPlain = false;
  for (const lexeme of new Lexer().lex(spaced)) {
    // The lexer also gives marks of its own, which are not in the text.
    if (spaced.startsWith(lexeme, at)) {
      const isQuoted = !isPlain && /^["']/.test(lexeme);
      pieces.push(isQuoted ? text.slice(at, at + lexeme.length) : lexeme.replace(INVISIBLE, ""));
      at += lexeme.length;
    }
    isPlain = lexeme === CST.SCALAR;
  }
  return pieces.join("") + spaced.slice(at);
}

/** "a no-break space (U+00A0)". */
export function characterName(character: string): string {
  const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}`;
  if (character === "\r") return `a carriage return (${code})`;
  if (/[\u00a0\u2007\u202f]/.test(character)) return `a no-break space (${code})`;
  return character.search(ODD_SPACES) < 0 ? `an invisible character (${code})` : `an unusual space (${code})`;
}

/** The name of the first such character in the text; null: it has none. */
export function oddCharacterIn(text: string): string | null {
  const [found] = text.match(ODD_SPACES) ?? text.match(INVISIBLE) ?? [];
  return found === undefined ? null : characterName(found);
}
