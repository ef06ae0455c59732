/** Rehearsals of the example configurations, played in full. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { rehearse } from "../../sim/rehearsal/rehearsal.js";
import { parseScenario } from "../../sim/rehearsal/scenario.js";
import type { GroupConfig } from "../../src/core/model/config.js";
import { document, EXAMPLES } from "./rehearsal-fixture.js";
import { seeds } from "./seeds.js";

test("the example's disaster ends as its file expects, and the same seed gives the same timeline", async () => {
  const config = await document("three-sites/topology.yaml");
  const lines = parseScenario(readFileSync(`${EXAMPLES}three-sites/isolate-primary.txt`, "utf8"), config);
  const run = rehearse(config, lines, 1);
  assert.ok(run.ok, JSON.stringify(run.verdicts));
  assert.deepEqual(
    run.switches.map(({ plan }) => [plan.kind, plan.from, plan.to, plan.status]),
    [["failover", "a", "b", "done"]],
  );
  const again = rehearse(config, lines, 1);
  assert.deepEqual(again.recording.timeline, run.recording.timeline);
  assert.notDeepEqual(rehearse(config, lines, 2).recording.timeline, run.recording.timeline);
});

test("the example with agents moves away from a site that is cut off, and back on demand", async () => {
  const config = await document("agents/pointsman.yaml");
  const lines = parseScenario(readFileSync(`${EXAMPLES}agents/isolated-and-back.txt`, "utf8"), config);
  for (const seed of seeds(3)) {
    const run = rehearse(config, lines, seed);
    assert.ok(run.ok, JSON.stringify(run.verdicts));
    assert.deepEqual(
      run.switches.map(({ plan }) => [plan.kind, plan.to, plan.status]),
      [
        ["failover", "b", "done"],
        ["switchover", "a", "done"],
      ],
    );
  }
});

test("where agents fence, a site is primary only once its agents let traffic in, and never two at once", async () => {
  const config = await document("agents/pointsman.yaml");
  const text = `at 1s isolate a
    expect primary b within 12s
    at 20s heal
    at 90s kill b-1
    expect primary a within 12s`;
  const run = rehearse(config, parseScenario(text, config), 3);
  assert.ok(run.ok, JSON.stringify(run.verdicts));
  const open = new Set<string>();
  for (const { site, open: isOpen } of run.recording.gates) {
    if (isOpen) open.add(site);
    else open.delete(site);
    assert.ok(open.size <= 1, [...open].join());
  }
});

test("a refused request is reported", async () => {
  const config = await document("three-sites/topology.yaml");
  const run = rehearse(config, parseScenario("switchover a", config), 1);
  assert.match(run.remarks.join(), /^switchover: .*a is primary already|already/);
});

test("a line that repairs nothing is reported", async () => {
  const config = await document("three-sites/topology.yaml");
  const remarks = (text: string) => rehearse(config, parseScenario(text, config), 1).remarks.join();
  assert.match(remarks("kill web@a\nheal"), /^heal: .*`restore`/);
  assert.equal(remarks("isolate c\nheal"), "");
  assert.match(remarks("isolate a\nrestore a"), /^restore a: nothing was wrong .*`heal`/);
  assert.equal(remarks("kill a\nat 5s restore a\nfreeze web@a\nat 9s restore web@a"), "");
});

test("witnesses that lack something, a mistyped check and a slow gate can be rehearsed", async () => {
  const play = async (file: string, ...lines: string[]) => {
    const config = await document(file);
    const run = rehearse(config, parseScenario(lines.join("\n"), config), 1);
    assert.ok(run.ok, JSON.stringify(run.verdicts));
    return [...run.remarks, ...run.recording.timeline.map(({ record }) => record.message)].join("\n");
  };
  const plain = "three-sites/topology.yaml";
  const lacks = ["w-a", "w-b", "w-c"].map((id) => `lack ${id} key`);
  assert.match(
    await play(plain, ...lacks, "kill web@a", "at 20s restore w-c", "expect primary b within 30s"),
    /route failed \[dns_badsig\]/,
  );
  assert.match(
    await play(plain, "mistype web@a", "expect stays 70s", "at 40s restore web@a"),
    /target web seen down.*the new check shop\/a\/web has passed/s,
  );
  assert.match(await play(plain, "kill a", "freeze w-a", "end"), /^freeze w-a: it was killed before/);
  assert.match(
    await play("agents/pointsman.yaml", "stall agent:a-1", "expect primary b within 20s"),
    /lets no traffic in although its site is primary/,
  );
});

test("a new cluster begins at the site that serves already only if names or a check show it", async () => {
  const { groups, ...rest } = await document("three-sites/topology.yaml");
  const route = (await document("two-sites-and-cloud-witness/pointsman.yaml")).groups[0]?.route ?? [];
  const play = (text: string, change: (group: GroupConfig) => Partial<GroupConfig>) => {
    const config = { ...rest, groups: groups.map((group) => ({ ...group, ...change(group) })) };
    const { switches, remarks, groups: ends } = rehearse(config, parseScenario(text, config), 1);
    return [ends[0]?.ticket.site, ...switches.map(({ plan }) => plan.reason), ...remarks].join("; ");
  };
  const withCheck = ({ sites }: GroupConfig): Partial<GroupConfig> => ({
    sites: sites.map((at) => ({
      ...at,
      targets: at.targets.map((one) =>
        one.id === "api" ? { ...one, required: false, passesAt: "primary" } : one,
      ),
    })),
  });
  assert.match(
    play("serving b", () => ({ route })),
    /^b; .*site b serves already: the name points there/,
  );
  assert.match(
    play("serving b\nkill web@b\nkill api@b", () => ({ route })),
    /^a; .*site b, where it served, is down/,
  );
  assert.match(play("serving b", withCheck), /^b; .*check api passes there/);
  assert.match(
    play("serving b", () => ({})),
    /^a; .*serving b: shop has no names/,
  );
  assert.equal(play("end", withCheck), "a");
});
