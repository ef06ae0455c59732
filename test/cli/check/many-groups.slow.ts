/** A configuration at the limit of 16,384 targets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "../../../src/config/config.js";
import { HEAD } from "./fixture.js";

test("more targets than witnesses can report on are refused, but start with warnings", () => {
  const targets = Array.from({ length: 256 }, (_, at) => `t${at}: { tcp: h:${at + 1} }`).join(", ");
  const groups = Array.from({ length: 63 }, (_, at) => `  g${at}: *g\n`).join("");
  const full = `${HEAD}  first: &g { fence: none, sites: { a: { targets: { ${targets} } } } }\n${groups}`;
  const over = `${full}  last: { fence: none, sites: { a: { targets: { t: { tcp: h:1 } } } } }\n`;
  assert.equal(parseConfig(full, "f").kind, "accepted");
  const checked = parseConfig(over, "f");
  assert.ok(checked.kind === "refused");
  assert.match(checked.errors.map(({ message }) => message).join(), /^has 16385 targets.* at most 16384$/);
  const started = parseConfig(over, "f", "start");
  assert.ok(started.kind === "accepted");
  const codes = started.warnings.flatMap(({ path, code }) => (path.join() === "groups" ? [code] : []));
  assert.deepEqual(codes, ["out_of_range", "too_many_probes", "much_memory"]);
});
