/** A template that was not rendered is named as the cause, wherever it makes a file invalid. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseDocument, visit } from "yaml";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { parseLocalConfig } from "../../src/config/local-file.js";
import { formatProblem } from "../../src/schema/problem.js";
import { scaled } from "../support/scale.js";
import { accept, changed, GOOD, refuse, withCheck } from "./fixture.js";

const SAYS = /was not filled in/;
const FORMS = [
  "{{ host }}",
  "{% if prod %}a{% else %}b{% endif %}",
  'a{%- if env == "prod" -%}b{% endif %}',
  "$(hostname)",
  '$(cat "$file")',
  "$(hostname -I | awk '{print $1}'):80",
  "$(cut -d, -f1 hosts)",
  "`hostname -i`",
  "a-`hostname`",
].flatMap((form) => [form, `"${form}"`]);

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

for (const [kind, text, parse] of [
  ["a cluster's file", read("test/golden/every-kind.yaml"), parseConfig],
  ["an agent's file", read("examples/agents/agent-a.yaml"), parseAgentConfig],
  ["a balancer's file", read("test/golden/every-balancer.yaml"), parseAgentConfig],
  ["a local file", "allow:\n  programs: [/bin/a]\n  secrets:\n    - secretEnv: KEY\n", parseLocalConfig],
] as const)
  test(`template syntax for any key or value of ${kind} is valid, or is named`, () => {
    assert.equal(parse(text, "f").kind, "accepted");
    const missed: string[] = [];
    const stride = Math.ceil(text.length / scaled(10_000));
    let [seen, turn] = [0, 0];
    visit(parseDocument(text), {
      Scalar(_, { range }) {
        if (seen++ % stride === 0) {
          const form = FORMS[turn++ % FORMS.length];
          const result = parse(text.slice(0, range?.[0]) + form + text.slice(range?.[1]), "f");
          const said = result.kind === "refused" ? result.errors.map(formatProblem).join() : null;
          if (said !== null && !SAYS.test(said)) missed.push(`${form} ${said}`);
        }
      },
    });
    assert.deepEqual(missed, []);
  });

test("template syntax is named as a line of its own, and as a part of a value", () => {
  for (const form of ["{% include 'x' %}", "$(hostname)", "`hostname`"])
    for (const text of [
      `${form}\n${GOOD}`,
      changed(["groups:\n", `groups:\n  ${form}\n`]),
      withCheck(`http: "http://${form}/health"`),
      withCheck(`http: "http://h/", interval: ${form}s`),
      withCheck(`exec: "${form}"`),
      `${GOOD}    failback: { automatic: 1h, within: "Sat 02:00-05:00 ${form}" }\n`,
    ])
      assert.match(refuse(text).map(formatProblem).join(), SAYS, text);
});

test("a command may hold substitutions, and they are not blamed for another mistake", () => {
  const exec = 'exec: [/bin/sh, -c, "kill -0 $(cat pid) `cat pid` {% x %}", echo $(date)]';
  accept(withCheck(exec));
  for (const check of [`${exec}, interval: @5s`, `${exec}, interval: 5`, 'exec: "kill -0 $(cat pid)"'])
    assert.doesNotMatch(refuse(withCheck(check)).map(formatProblem).join(), SAYS);
});
