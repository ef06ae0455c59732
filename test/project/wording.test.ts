/**
 * No behaviour may depend on the wording of our own messages, except in the file below: rewording a message would
 * change it, and the compiler would not notice. Put the fact in a field beside the sentence instead.
 *
 * A pattern for another program's text, or for a file format, needs a line in foreign-patterns.txt.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const SRC = fileURLToPath(new URL("../../../src", import.meta.url));

const READERS = ["core/model/old-records.ts"];

const STRING = String.raw`"(?:\\.|[^"\\\n])*"|\x60(?:\\.|[^\x60\\\n])*\x60`;
const REGEX = String.raw`(?<=(?:[(=,:!&|?\[]|return|=>)\s*)/(?![/*>])(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n])+/`;
const METHODS =
  "includes|startsWith|endsWith|indexOf|lastIndexOf|split|replace|replaceAll|match|matchAll|search";
const SEARCH = new RegExp(
  String.raw`((?<!location)\.(?:${METHODS})\(\s*|new RegExp\(|(?:message|reason) [!=]== )?(${STRING})|(${REGEX})`,
  "g",
);
const SENTENCE = "(?:message|[rR]eason|remedy|headline)";
const IN_SENTENCE = new RegExp(
  String.raw`${SENTENCE}\??\.(?:${METHODS})\(\s*(${STRING}|${REGEX})|(${REGEX})\w*\.(?:test|exec)\([\w.?]*${SENTENCE}\b`,
  "g",
);

/** The literal patterns that contain a phrase, or that look for a word in a message. */
function searchesIn(source: string): string[] {
  const code = source.replace(/^\s*(\/\/|\/?\*).*/gm, "");
  const words = (pattern: string): string => pattern.replace(/\$\{.*?\}|\\[a-z](\{\w+\})?|\[.*?\]/gi, "_");
  const phrases = [...code.matchAll(SEARCH)]
    .flatMap(([, call, text, regex]) => regex ?? (call && text) ?? [])
    .filter((pattern) => /[a-z]{2}[:,;]? | [a-z]{2}/i.test(words(pattern)));
  const inSentences = [...code.matchAll(IN_SENTENCE)]
    .flatMap(([, argument, regex]) => argument ?? regex ?? [])
    .filter((pattern) => /[a-z]{3}/.test(words(pattern)));
  return [...new Set([...phrases, ...inSentences])];
}

test("only the reader of old records searches our own sentences", () => {
  const found = readdirSync(SRC, { recursive: true, encoding: "utf8" })
    .filter((path) => /\.tsx?$/.test(path) && !READERS.includes(path))
    .flatMap((path) => searchesIn(readFileSync(join(SRC, path), "utf8")).map((one) => `${path} ${one}`));
  const allowed =
    readFileSync(join(SRC, "../test/project/foreign-patterns.txt"), "utf8").match(/^[^#\n].*/gm) ?? [];
  const missingFrom = (all: readonly string[]) => (one: string) => !all.includes(one);
  assert.deepEqual(found.filter(missingFrom(allowed)), []);
  assert.deepEqual(allowed.filter(missingFrom(found)), []);
});

test("the search for wording finds each way to depend on it", () => {
  for (const line of [
    "return /^\\S+ has .*, expected /.test(text);",
    'const lacks = news.includes("No standby");',
    'if (error.message.includes("--force")) retry();',
    "if (/program/.test(finding.message)) retry();",
    "const PATTERN =\n  /^witness (\\S+) abstains/;",
    'if (message === "begins with $") retry();',
  ])
    assert.equal(searchesIn(line).length, 1, line);
  assert.deepEqual(searchesIn('say("no standby"); code.startsWith("agent_"); message.split("\\n");'), []);
});
