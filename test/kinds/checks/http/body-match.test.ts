/**
 * What a long page costs with a pattern that somebody found harmless.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { ProbeResult } from "../../../../src/core/model/observation.js";
import { MATCH_TIMEOUT_MS } from "../../../../src/io/limits/probes.js";
import { isSlowToFail } from "../../../../src/kinds/checks/http/body-match.js";
import { stripLeadingRepetition } from "../../../../src/kinds/checks/http/pattern.js";
import { evaluateBody } from "../../../../src/kinds/checks/http/response.js";
import type { HttpProbe } from "../../../../src/kinds/checks/http/spec.js";
import { stoppedClock } from "../../../support/loop-clock.js";
import { scaled } from "../../../support/scale.js";
import { until } from "../../../support/until.js";

const clock = stoppedClock();

function judge(pattern: string, body: string, url = "http://10.1.0.10/"): Promise<ProbeResult> {
  const spec: HttpProbe = {
    kind: "http",
    url,
    method: "GET",
    headers: [],
    expectStatus: [[200, 200]],
    expectBody: { kind: "matches", pattern },
    tls: { verify: true, caFile: null, serverName: null },
  };
  return evaluateBody(spec, { status: 200, body, cut: false, rttMs: 1, where: "10.1.0.10:80" });
}

test("a loop before the word that is looked for costs nothing, and the page is evaluated", async () => {
  for (const pattern of [".*ready.*", "\\s+ready", "[^<]*?ready"]) {
    const result = await judge(pattern, " x".repeat(32_768));
    assert.equal(result.kind, "definite", result.text);
    assert.equal(await isSlowToFail(`${" x".repeat(32_000)} ready`, pattern), false);
  }
});

test("without its first loop a pattern is found in just the same texts", () => {
  const loop = fc.constantFrom(
    ".*",
    ".+",
    ".*?",
    "\\s*",
    "\\S+?",
    "[ab]+",
    "[^\\]a]*",
    "\\w+",
    "a*",
    "(b)*",
    "",
  );
  const word = fc.constantFrom("ab", "$", "^b", "(?<=a)b", "b|a", "\\bb", "(a)\\1", "😀", "\\s", "");
  const text = fc.string({ unit: fc.constantFrom("a", "b", " ", "]", "\n", "😀"), maxLength: 8 });
  fc.assert(
    fc.property(loop, loop, word, text, (first, second, rest, line) => {
      const pattern = `${first}${second}${rest}`;
      const quick = stripLeadingRepetition(pattern);
      assert.equal(new RegExp(quick, "u").test(line), new RegExp(pattern, "u").test(line), quick);
    }),
    { numRuns: scaled(3000), seed: 7 },
  );
});

test("a pattern that takes too long on a page says nothing of that target, and costs no other its evaluation", async () => {
  const pattern = "(\\w+\\s?)+ready";
  const page = "x".repeat(5000);
  const neighbour = "http://10.3.0.10/";
  for (const url of [undefined, neighbour, undefined, neighbour]) {
    const judging = judge(pattern, page, url);
    // The match would never end, so this thread gets further only if another one runs it.
    await until("the match has begun", () => clock.nextMs === MATCH_TIMEOUT_MS);
    clock.jump(MATCH_TIMEOUT_MS);
    const result = await judging;
    assert.equal(result.kind, "failed");
    assert.match(result.text, /^5000 characters from 10\.1\.0\.10:80 were not checked: the pattern "\(/);
  }
  // Known by now, so it is not even tried.
  for (const url of [undefined, neighbour]) {
    const later = new Promise((resolve) => setImmediate(resolve, "later"));
    const known = await Promise.race([judge(pattern, page, url), later]);
    assert.equal((known as ProbeResult).kind, "failed");
  }
  assert.equal((await judge(pattern, "all is ready")).kind, "ok", "a short page of the same target");
  const other = await judge(pattern, `${page} ready`, "http://10.2.0.10/");
  assert.equal(other.kind, "ok", other.text);
});
