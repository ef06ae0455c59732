/** Rehearsals: an operator's own configuration against a short disaster scenario. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withStop } from "../../sim/config-edits.js";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { rehearsalPage, replayPage } from "../../sim/page/page.js";
import { Recorder } from "../../sim/rehearsal/recorder.js";
import { rehearse } from "../../sim/rehearsal/rehearsal.js";
import { parseScenario, ScenarioError, VERBS } from "../../sim/rehearsal/scenario.js";
import { runSimulation } from "../../sim/run.js";
import { Violation } from "../../sim/violation.js";
import { STEP_ORDER } from "../../src/core/model/step.js";
import { document } from "./rehearsal-fixture.js";

test("an unmet expectation is reported with what happened instead", async () => {
  const config = await document("three-sites/topology.yaml");
  const run = rehearse(
    config,
    parseScenario("at 1s kill web@a\nexpect stays 10s\nexpect primary c within 10s", config),
    1,
  );
  assert.deepEqual(
    run.verdicts.map(({ ok }) => ok),
    [false, false],
  );
  assert.match(run.verdicts[0]?.instead ?? "", /^failover to b began: site a is down/);
  assert.match(run.verdicts[1]?.instead ?? "", /^b is primary at the end/);
});

test("a failover from a silent site takes the group's `stop` longer", async () => {
  const plain = await document("agents/pointsman.yaml");
  const config = { ...plain, groups: plain.groups.map((group) => withStop(group, 30_000)) };
  const text = "at 1s isolate a\nexpect primary b within 30s\nexpect primary b within 45s\nat 47s end";
  const { verdicts } = rehearse(config, parseScenario(text, config), 1);
  assert.deepEqual(
    verdicts.map(({ ok }) => ok),
    [false, true],
  );
});

test("a group with `data` begins where it is served, fails over, and can return", () => {
  const config = documentOf({ ...SMALL_CLUSTER, agents: 1, dataLoss: 2000, tickMs: 50 });
  const text = `serving b
    expect primary b within 5s
    at 5s isolate b
    expect primary a within 15s
    at 20s heal
    at 28s switchover b
    expect primary b within 5s
    at 33s end`;
  const { verdicts, remarks } = rehearse(config, parseScenario(text, config), 1);
  assert.deepEqual([...remarks, ...verdicts.map(({ instead }) => instead)], ["", "", ""]);
});

test("each mistake is reported with its line and the remedy", async () => {
  const config = await document("three-sites/topology.yaml");
  const mistakes: readonly (readonly [string, RegExp])[] = [
    ["", /line 1: the scenario is empty/],
    ["at 10s explode a", /line 1: there is no verb explode; there are isolate, /],
    ["at soon isolate a", /line 1: soon is not a time; write 500ms, 10s/],
    ["at 99999999999999h end", /line 1: 99999999999999h is too long; a scenario lasts at most 168h/],
    [`at ${"9".repeat(400)}h end`, /line 1: 9{79}… is too long/],
    ["at 1s heal\nexpect stays 9999h", /line 2: 9999h is too long/],
    ["10s isolate a", /line 1: .*write: at 10s isolate a/],
    ["At 1 min 30 s heal # old Mac\rat 1d heal\rat 4\u00a0s heal", /line 3: 4 s is before the line above/],
    ["at 1s \u001b[31mheal", /line 1: the line has terminal colour codes/],
    ["```\nheal", /line 1: ``` belongs to a chat/],
    ["at 5s heal\nat 4s heal", /line 2: 4s is before the line above/],
    ["isolate x", /line 1: there is no witness or site x; there are w-a, w-b, w-c, a, b, c/],
    ["isolate", /line 1: witness or site is missing/],
    ["isolate a b", /line 1: "b" is unexpected/],
    ["loss 300%", /line 1: 300% is not a share; write 30%/],
    ["kill db@a", /line 1: there is no .* db@a; there are .*shop\/a\/web/],
    ["expect primary z", /line 1: z is not a site of shop; there are a, b, c/],
    ["hook vanish works", /line 1: vanish is not a step; there are precheck/],
    ["at 1s serving b", /line 1: serving says how the run begins; put it at the top/],
    ["kill a\nserving b", /line 2: serving says how the run begins/],
    ["serving b\nserving a", /line 2: a line above already says which site serves shop/],
    ["cut a a", /line 1: the two places are the same/],
    ["end\nisolate a", /line 2: the run has ended/],
    ...STEP_ORDER.map(
      (step) => [`hook ${step} fails`, /line 1: the line would do nothing: no group has a command/] as const,
    ),
  ];
  for (const [text, pattern] of mistakes)
    assert.throws(
      () => parseScenario(text, config),
      (thrown) => thrown instanceof ScenarioError && pattern.test(thrown.message),
      text,
    );
});

test("a configured hook can be rehearsed, and a step without one is reported", async () => {
  const config = await document("three-sites/pointsman.yaml");
  assert.equal(parseScenario("hook promote fails", config).length, 1);
  assert.throws(
    () => parseScenario("hook verify fails", config),
    /command for verify.*; commands exist for .*promote/,
  );
});

test("every verb of the list is understood in the form in which it is listed, and there are at most twenty", async () => {
  const { groups, ...rest } = await document("three-sites/topology.yaml");
  const promote = { command: ["promote"], timeoutMs: 30_000 };
  const config = { ...rest, groups: groups.map((group) => ({ ...group, promote })) };
  const words: Readonly<Record<string, string>> = {
    PLACE: "a",
    WHAT: "web@a",
    SERVICE: "shop/a/api",
    WITNESS: "w-a",
    "WITNESS|AGENT": "w-a",
    "key|programs|line": "key",
    STEP: "promote",
    GROUP: "shop",
    SITE: "b",
    "works|fails|hangs|takes": "takes",
  };
  assert.ok(new Set(VERBS.map(({ form }) => form.split(" ")[0])).size <= 20);
  for (const { form: listed } of VERBS) {
    const form = listed.replace("PLACE PLACE", "PLACE b");
    const whole = form
      .replaceAll(/[[\]]/g, "")
      .split(" ")
      .map((word) => words[word] ?? word);
    const brief = form
      .replaceAll(/ ?\[.*?\]/g, "")
      .split(" ")
      .map((word) => words[word] ?? word);
    for (const text of [whole, brief]) assert.equal(parseScenario(text.join(" "), config).length, 1);
  }
});

test("the page holds its data and its script, asks for nothing else, and no name can end an element of it", async () => {
  const config = await document("three-sites/topology.yaml");
  const lines = parseScenario("at 1s isolate a", config);
  const page = rehearsalPage(rehearse(config, lines, 1), lines, "a </script><b>title");
  assert.equal(page.match(/<\/script>/g)?.length, 2);
  assert.doesNotMatch(page, /<(link|img|iframe)|src=|https?:\/\/(?!www\.w3\.org)/);
  assert.doesNotMatch(page, /\{\{|^import |^export /m);
  assert.match(page, /class Viewer/);
});

test("the page of a run that broke a promise says which one, once, and where in the timeline", () => {
  let recorder: Recorder | null = null;
  const result = runSimulation(
    { seed: 3 },
    {
      attach: (world, hosts) => {
        recorder = new Recorder(world, hosts);
        world.watch({
          onEffect: () => {
            if (world.agenda.nowMs > 500) throw new Violation("S1 OnePrimary", "a and b both serve");
          },
        });
      },
    },
  );
  assert.ok(recorder !== null);
  const [, data = ""] = /id="data">(.*)<\/script>/.exec(replayPage(result, recorder, "run.json")) ?? [];
  const { outcome, timeline, broken } = JSON.parse(data);
  assert.equal(outcome, "S1 OnePrimary: a and b both serve");
  assert.deepEqual(timeline.at(-1), {
    atMs: broken.atMs,
    kind: "broken",
    text: "S1 OnePrimary",
    detail: ["a and b both serve"],
  });
});
