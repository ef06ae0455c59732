/** Differences between two documents, in the words that an operator reads before saying yes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "../../src/config/config.js";
import { differencesOf, summarize } from "../../src/config/difference.js";
import { packText, unpackText, withVersionLine } from "../../src/config/stored-text.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { changed, GOOD } from "./fixture.js";

function configOf(text: string): ClusterConfig {
  const read = parseConfig(text, "test.yaml", "start", 1);
  assert.ok(read.kind === "accepted", JSON.stringify(read));
  return read.config;
}

const linesOf = (before: string, after: string): string[] =>
  summarize(differencesOf(configOf(before), configOf(after)), 100);

const WEB = '          web: { http: "http://10.1.0.10/health" }\n';
const withKey = (line: string): string => changed(["  shop:\n", `  shop:\n    ${line}\n`]);

for (const [what, after, lines] of [
  ["another version, or none", changed(["version: 1\n", ""]), []],
  [
    "a new check",
    changed([WEB, `${WEB}          mq: { tcp: 10.1.0.9:5672 }\n`]),
    ["shop: one more check at a: mq (tcp 10.1.0.9:5672)"],
  ],
  ["a check less", changed([WEB, ""]), ["shop: one check fewer at a: web"]],
  [
    "a check's pace",
    changed(["interval: 5s", "interval: 1500ms"]),
    ["shop: check db at a: interval 5 s → 1500 ms"],
  ],
  [
    "a check's address",
    changed(["10.1.0.10/health", "10.1.0.10/ready"]),
    ["shop: check web at a: GET http://10.1.0.10/health → GET http://10.1.0.10/ready"],
  ],
  [
    "a record",
    changed(["www.example.com: { A: 10.1.0.10 }", "www.example.com: { A: 10.1.0.11 }"]),
    ["shop: at a, www.example.com A 10.1.0.10 → 10.1.0.11"],
  ],
  ["a policy", withKey("mode: approve"), ["shop: mode automatic → approve"]],
  [
    "a witness",
    changed(["admin: 10.3.0.5:7401", "admin: 10.3.0.5:7402"]),
    ["witnesses w-c: admin 10.3.0.5:7401 → 10.3.0.5:7402"],
  ],
] as const)
  test(`the difference is shown in the document's words: ${what}`, () =>
    assert.deepEqual(linesOf(GOOD, after), lines));

test("a hook's command is shown, and the path of a webhook is not", () => {
  assert.match(
    linesOf(GOOD, withKey("promote: { exec: [/bin/up, now] }")).join(),
    /^shop: promote none → \(exec \[\/bin\/up, now\]/,
  );
  const [one = "", other = ""] = ["first", "second"].map((path) =>
    withKey(`announce: [{ webhook: "https://chat.example.com/${path}" }]`),
  );
  assert.deepEqual(linesOf(one, other), ["shop: announce webhook: url is changed"]);
});

test("no value of a configuration can change without a line", () => {
  const before = configOf(GOOD);
  let count = 0;
  const vary = (value: unknown, put: (other: unknown) => unknown): void => {
    if (typeof value === "object" && value !== null) {
      for (const [key, inner] of Object.entries(value))
        if (value !== before || key !== "version")
          vary(inner, (other) =>
            put(Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [key]: other })),
          );
      return;
    }
    const other = typeof value === "number" ? value + 1 : typeof value === "boolean" ? !value : `${value}x`;
    const after = put(other) as ClusterConfig;
    assert.notDeepEqual(differencesOf(before, after), [], `${value} → ${other}`);
    count++;
  };
  vary(before, (other) => other);
  assert.ok(count > 100, `${count} values`);
});

test("the same change in many groups is one line, and a long list is cut", () => {
  const many = Array.from({ length: 1000 }, (_, at) => ({ group: `g${at}`, text: "ttl 10 s → 30 s" }));
  assert.deepEqual(summarize(many, 5), ["g0, g1, g2 and 997 more groups: ttl 10 s → 30 s"]);
  const lines = summarize(
    many.map(({ group }) => ({ group, text: group })),
    5,
  );
  assert.deepEqual([lines.length, lines.at(-1)], [5, "and 996 more differences"]);
});

test("a kept document comes back as it was written, with its number", () => {
  const text = "# größer\r\nversion: 1 # ignored\r\nx: 1\r\n";
  assert.equal(withVersionLine(unpackText(packText(text)) ?? "", 12), text.replace(": 1 #", ": 12 #"));
  assert.deepEqual(
    [unpackText("nonsense"), unpackText(null), withVersionLine('{"version": 1}', 2)],
    [null, null, null],
  );
});
