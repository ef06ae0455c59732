/** A leader that could not carry out a switchover refuses it; the core is not asked. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex, siteId, term, witnessId } from "../../src/core/base/ids.js";
import type { AdminResponse, PlanPreview } from "../../src/core/model/admin.js";
import { LOG_VERSION } from "../../src/core/model/log/log-version.js";
import type { Fault, PreflightResult } from "../../src/core/model/status/readiness.js";
import { protectSecret } from "../../src/io/log/redact.js";
import { answerAfterPreflight, refuseForwarded } from "../../src/witness/admin/pipeline.js";
import type { SwitchoverPreflight } from "../../src/witness/preflight/switchover.js";
import { seen, W, withPrimary } from "../core/model/fixture.js";

const B = siteId("b");
const STEP = { step: "promote", what: "", deadlineMs: 1, longestMs: 1, usualMs: null, runs: 0 } as const;
const OBSTACLE: Fault = {
  step: "promote",
  site: null,
  stops: "this_witness",
  code: "hook_missing",
  message: "/x does not exist",
};
const READINESS = {
  state: "ready",
  to: B,
  needsApproval: false,
  outage: null,
  obstacles: [],
  warnings: [{ code: "known", message: "an old warning", witnesses: W }],
} as const;
const { state } = withPrimary();

async function ask(
  kind: "plan" | "switchover",
  leads: boolean,
  refusal: PlanPreview["refusal"] = null,
  others: readonly string[] = [],
  transferredAt = new Map<string, number>(),
  {
    findings = [OBSTACLE],
    despiteChecks = false,
    primaryDown = false,
    primaryOff = false,
    current = state,
    step = "promote",
  }: {
    findings?: readonly Fault[];
    despiteChecks?: boolean;
    primaryDown?: boolean;
    primaryOff?: boolean;
    current?: typeof state;
    step?: Fault["step"];
  } = {},
) {
  const asked: string[] = [];
  const reported: PreflightResult[] = [];
  const answer = await answerAfterPreflight(
    kind === "plan"
      ? { kind, group: "shop", to: B }
      : { kind, group: "shop", to: B, by: "ann", reason: "", despiteChecks, primaryDown, primaryOff },
    {
      witness: "w-a",
      isLeader: () => leads,
      actuator: { freshPreflight: async () => findings, admit: () => asked.push("admit") },
      state: () => current,
      report: (result) => reported.push(result),
      ask: async (request): Promise<AdminResponse> => {
        asked.push(request.kind);
        if (request.kind === "transfer" && request.to === "w-c")
          return { kind: "accepted", index: logIndex(1), epoch: null, message: "" };
        const preview = { group: "shop", from: siteId("a"), to: B, steps: [{ ...STEP, step }], refusal };
        return request.kind === "plan"
          ? { kind: "plan", preview: { ...preview, readiness: READINESS } }
          : { kind: "refused", code: "busy", message: "the core's own answer", leader: null };
      },
      others: () => others.map(witnessId),
      transferredAt,
      forwarded: new Map(),
    },
  );
  return { answer, asked: asked.join(" "), reported };
}

test("a leader that cannot carry out a switchover lets the next one lead, once", async () => {
  const transferredAt = new Map<string, number>();
  const others = ["w-b", "w-c"];
  const first = await ask("switchover", true, null, others, transferredAt);
  assert.ok(first.answer.kind === "refused" && first.answer.code === "not_ready", "the client asks again");
  assert.match(first.answer.message, /promote: \/x does not exist.*w-c leads now/);
  assert.equal(first.asked, "plan transfer transfer", "w-b does not take over");
  const again = await ask("switchover", true, null, others, transferredAt);
  assert.ok(
    again.answer.kind === "refused" && again.answer.code === "not_eligible",
    "it was everybody's turn",
  );
});

test("a switchover is refused by a leader that cannot carry it out, before the core decides", async () => {
  const { answer, asked } = await ask("switchover", true);
  assert.ok(answer.kind === "refused" && answer.code === "not_eligible");
  assert.match(
    answer.message,
    /w-a is the leader and cannot carry out the switch: promote: \/x does not exist/,
  );
  assert.equal(asked, "plan");
});

test("a fresh finding, which does not pass through the core, loses its secrets too", async () => {
  protectSecret("the-route-token");
  for (const [kind, stops] of [
    ["plan", "nobody"],
    ["plan", "any_witness"],
    ["switchover", "any_witness"],
  ] as const) {
    const findings = [
      { ...OBSTACLE, code: "other", stops, message: "agent lb: unknown directive the-route-token" },
    ];
    const { answer } = await ask(kind, true, null, [], undefined, { findings });
    assert.match(JSON.stringify(answer), /unknown directive \[redacted\]/);
  }
});

test("where another witness leads, or the core has a reason of its own, the core answers", async () => {
  assert.equal((await ask("switchover", false)).asked, "switchover");
  const running = { code: "plan_running", message: "", remedy: "wait" } as const;
  assert.equal((await ask("switchover", true, running)).asked, "plan switchover");
});

test("--primary-off is checked like any switchover, but not refused for what the preview cannot know", async () => {
  const silent = { code: "not_eligible", message: "may still be serving", remedy: "repair" } as const;
  const asked = async (findings: readonly Fault[]) =>
    (await ask("switchover", true, silent, [], undefined, { findings, primaryOff: true })).asked;
  assert.equal(await asked([]), "plan admit switchover");
  assert.equal(await asked([OBSTACLE]), "plan");
});

test("a plan tells of it: as a refusal where the witness leads, else as an obstacle", async () => {
  const [here, elsewhere] = [await ask("plan", true), await ask("plan", false)].map(({ answer }) => {
    assert.ok(answer.kind === "plan");
    return answer.preview;
  });
  assert.equal(here?.refusal?.code, "not_eligible");
  assert.equal(elsewhere?.refusal, null);
  assert.match(elsewhere?.obstacle ?? "", /^w-a: promote: \/x does not exist/);
});

test("a switchover that a follower forwards is looked at as well", async () => {
  const write = { kind: "switchover", group: "shop", to: B, by: "ann", reason: "" } as const;
  const forward = { kind: "forward", request: "w-b-1", term: term(3), write } as const;
  const refusalWith = (
    obstacles: readonly Fault[],
    leads = true,
    forwarded: SwitchoverPreflight["forwarded"] = new Map(),
  ) =>
    refuseForwarded(forward, {
      witness: witnessId("w-a"),
      isLeader: () => leads,
      actuator: { freshPreflight: async () => obstacles, admit: () => {} },
      state: () => state,
      report: () => {},
      ask: async (request): Promise<AdminResponse> => {
        assert.equal(request.kind, "plan", "the core gets the forwarded message itself");
        const preview = { group: "shop", from: siteId("a"), to: B, steps: [STEP], refusal: null };
        return { kind: "plan", preview };
      },
      others: () => [],
      transferredAt: new Map(),
      forwarded,
    });
  const forwarded: SwitchoverPreflight["forwarded"] = new Map();
  const refusal = await refusalWith([OBSTACLE], true, forwarded);
  assert.equal(refusal?.code, "not_eligible");
  assert.equal(await refusalWith([], true, forwarded), refusal, "sent again, it has the same answer");
  assert.equal(await refusalWith([]), null);
  assert.equal(await refusalWith([OBSTACLE], false), null);
});

const EDITED: Fault = { ...OBSTACLE, stops: "any_witness", code: "foreign_change", message: "edited" };

function askWith(kind: "plan" | "switchover", leads: boolean, finding: Fault, despiteChecks = false) {
  return ask(kind, leads, null, ["w-c"], new Map(), { findings: [finding], despiteChecks });
}

test("a fault that all witnesses would meet is a refusal at a follower too, and the lead stays", async () => {
  const { answer, reported } = await askWith("plan", false, EDITED);
  assert.ok(answer.kind === "plan");
  assert.equal(answer.preview.refusal?.remedy, "despite_checks");
  assert.deepEqual(
    reported.map(({ faults }) => faults),
    [[EDITED]],
  );
  assert.equal((await askWith("switchover", true, EDITED)).asked, "plan");
});

test("--despite-checks gets past a server's fault, but not past a missing program", async () => {
  assert.equal((await askWith("switchover", true, EDITED, true)).asked, "plan admit switchover");
  assert.equal((await askWith("switchover", true, OBSTACLE, true)).asked, "plan transfer");
});

test("a switchover is refused only for what it would meet", async () => {
  const passes = async (change: Partial<Fault>): Promise<boolean> =>
    (await askWith("switchover", true, { ...EDITED, ...change })).asked.endsWith("switchover");
  assert.ok(await passes({ site: siteId("a") }), "of the site that it leaves");
  assert.ok(await passes({ step: "drain" }), "of a step that it does not have");
  assert.ok(await passes({ stops: "nobody" }));
  assert.ok(!(await passes({ stops: "nobody", stopsPlannedMove: true })));
  assert.ok(!(await passes({ site: B })));
});

function withSiteADown(): typeof state {
  const log = withPrimary();
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  for (const witness of W)
    log.must({ kind: "observe", witness, abstaining: false, observations: [seen("shop/a/web", "down")] });
  return log.state;
}

test("only what would stop a failover stops a switchover from a site that is down", async () => {
  const forPlanned: Fault = {
    ...OBSTACLE,
    code: "rehearsal_failed",
    stops: "nobody",
    stopsPlannedMove: true,
  };
  const asked = async (finding: Fault, current: typeof state): Promise<string> =>
    (await ask("switchover", true, null, [], new Map(), { findings: [finding], current })).asked;
  assert.equal(await asked(forPlanned, state), "plan");
  assert.equal(await asked(forPlanned, withSiteADown()), "plan admit switchover");
  assert.equal(await asked({ ...forPlanned, stops: "any_witness" }, withSiteADown()), "plan");
});

test("a missing drain hook does not stop a switchover that skips its drain", async () => {
  const asked = async (
    current: typeof state,
    despiteChecks: boolean,
    primaryDown = false,
  ): Promise<string> => {
    const options = { findings: [{ ...OBSTACLE, step: "drain" }], step: "drain", primaryDown } as const;
    return (await ask("switchover", true, null, [], new Map(), { ...options, current, despiteChecks })).asked;
  };
  assert.equal(await asked(withSiteADown(), true), "plan admit switchover");
  assert.equal(await asked(withSiteADown(), false), "plan");
  assert.equal(await asked(state, true), "plan");
  assert.equal(await asked(withSiteADown(), false, true), "plan admit switchover");
});

test("a plan shows the warnings that its own check has just found, and known ones only once", async () => {
  const findings = ["known", "fresh"].map(
    (code): Fault => ({
      ...OBSTACLE,
      stops: "nobody",
      code,
      message: code === "known" ? "an old warning" : "a new one",
    }),
  );
  const { answer } = await ask("plan", true, null, [], undefined, { findings });
  assert.ok(answer.kind === "plan" && answer.preview.refusal === null);
  assert.deepEqual(
    answer.preview.readiness?.warnings.map(({ code }) => code),
    ["known", "fresh"],
  );
});
