/** What reaches a webhook and a pager, and when. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { adviseConfig } from "../../../src/config/advise.js";
import { readNotify } from "../../../src/config/notify.js";
import { epoch, logIndex } from "../../../src/core/base/ids.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import type { Command } from "../../../src/core/model/log/command.js";
import { FIELDS_VERSION, logVersionOf } from "../../../src/core/model/log/log-version.js";
import { NOTIFY_EVENTS } from "../../../src/core/model/notify.js";
import type { PlanKind } from "../../../src/core/model/state.js";
import { AlarmIncidents } from "../../../src/core/witness/alerts/client-alarm.js";
import { isPagerFormat, WEBHOOK_FORMATS } from "../../../src/kinds/notifiers/webhook/spec.js";
import {
  A,
  B,
  config,
  decideCommand,
  group,
  type Log,
  runToEnd,
  seen,
  W,
  withPrimary,
} from "../../core/model/fixture.js";
import { withoutTexts } from "../../upgrade/without-texts.js";
import { type Request, type Scene, sceneOf, secretFileOf, senderAt } from "./receiver.js";

const MINUTE_MS = 60_000;
const HOLD = { kind: "hold", group: "shop", by: "ann", reason: "" } as const;
const RESUME = { kind: "resume", group: "shop", by: "ann" } as const;
const BLOCKED = { kind: "note", group: "shop", code: "all_down", message: "all down", evidence: [] } as const;
const UNBLOCKED = { ...BLOCKED, code: null, message: "a is up" } as const;
const LOST = { kind: "stale", witness: W[1] } as const;
const BACK: Command = {
  kind: "observe",
  witness: W[1],
  abstaining: false,
  observations: [seen("shop/a/web", "up")],
};
const DRILL = "drill, move 1 of 2 (asked for by ann)";

interface Json {
  readonly id: string;
  readonly title: string;
  readonly events: readonly { readonly event: string; readonly subject: string }[];
  readonly severity: string;
}

interface Page {
  readonly event_action: string;
  readonly dedup_key: string;
  readonly payload?: { readonly summary: string; readonly severity: string };
}

const webhook = (t: TestContext, more = {}, document?: ClusterConfig): Promise<Scene<Json>> =>
  sceneOf(t, (url) => ({ webhook: url, ...more }), document);
const pager = (t: TestContext, more = {}, document?: ClusterConfig): Promise<Scene<Page>> =>
  sceneOf(t, (url) => ({ pagerduty: { url, secretFile: secretFileOf(t, "pager-key") }, ...more }), document);
const titles = (requests: Request<Json>[]): string[] =>
  requests.map(({ body }) => `${body.severity} ${body.title}`);
const actions = (requests: Request<Page>[]): string[] =>
  requests.map(({ body }) => `${body.event_action} ${body.dedup_key.replace(/\.ops\.prod$/, "")}`);
const names = (length: number): string[] => Array.from({ length }, (_, at) => `g${at}`);
const withGroups = (ids: string[]): ClusterConfig => config([group(), ...ids.map((id) => group({ id }))]);

function clients(group: string, isServed: boolean): Command {
  return { kind: "clients", group, isServed, witnesses: [...W], text: "503", forMs: 0 };
}

function begin(log: Log, plan: PlanKind, reason = "because"): void {
  const { lastEpoch, ticket } = log.group;
  const to = ticket.site === A ? B : A;
  const isMarked = plan === "switchover" && reason === DRILL && logVersionOf(log.state) >= FIELDS_VERSION;
  const command = decideCommand({ epoch: epoch(lastEpoch + 1), plan, from: ticket.site, to, reason });
  log.must({ ...command, ...(isMarked && { cause: "drill" }) });
}

function move(log: Log, plan: PlanKind, reason?: string): void {
  begin(log, plan, reason);
  runToEnd(log);
}

test("a critical event does not wait for the gap after routine messages, nor for a long gather", async (t) => {
  for (const gather of ["2s", "10m"]) {
    const { log, pass } = await webhook(t, { gather });
    for (let round = 0; round < 14; round++) {
      log.must(round % 2 === 0 ? HOLD : RESUME);
      await pass(5000);
    }
    log.must(BLOCKED);
    assert.match(titles(await pass(2000)).join(), /^critical shop CANNOT FAIL OVER/);
  }
});

test("a critical event overtakes a routine message that is refused, which follows under its id", async (t) => {
  const scene = await webhook(t);
  const { log, pass } = scene;
  scene.answer = ({ body }) => ({ status: body.severity === "critical" ? 200 : 400 });
  log.must(HOLD);
  const [refused] = await pass(10 * MINUTE_MS);
  log.must(RESUME);
  move(log, "failover");
  assert.deepEqual(titles(await pass(2000)), ["critical shop FAILED OVER from a to b (cluster prod)"]);
  scene.answer = () => ({});
  const late = await pass(2 * MINUTE_MS);
  assert.deepEqual(titles(late), [
    "warning shop is on hold (cluster prod)",
    "info shop is no longer on hold (cluster prod)",
  ]);
  assert.equal(late[0]?.body.id, refused?.body.id);
});

test("an outage does not wait for the turn that other critical messages have used up", async (t) => {
  const { log, pass } = await webhook(t);
  const before: string[] = [];
  for (let round = 0; round < 5; round++) {
    move(log, "failover");
    before.push(...titles(await pass(2000)));
  }
  assert.equal(before.length, 4);
  log.must(clients("shop", false));
  assert.deepEqual(titles(await pass(1000)), ["critical shop is NOT SERVED (cluster prod)"]);
});

test("an outage overtakes a critical message that is refused, which follows", async (t) => {
  const scene = await webhook(t);
  const { log, pass } = scene;
  scene.answer = ({ body }) => ({ status: body.title.includes("NOT SERVED") ? 200 : 400 });
  log.must(BLOCKED);
  await pass(10 * MINUTE_MS);
  log.must(clients("shop", false));
  assert.ok(titles(await pass(1000)).includes("critical shop is NOT SERVED (cluster prod)"));
  scene.answer = () => ({});
  assert.deepEqual(titles(await pass(2 * MINUTE_MS)), ["critical shop CANNOT FAIL OVER (cluster prod)"]);
});

test("the end of an outage does not wait for the gap after routine messages, nor for a long gather", async (t) => {
  for (const gather of ["2s", "10m"]) {
    const { log, pass } = await webhook(t, { gather });
    log.must(clients("shop", false));
    for (let round = 0; round < 14; round++) {
      log.must(round % 2 === 0 ? HOLD : RESUME);
      await pass(5000);
    }
    log.must(clients("shop", true));
    const eventsWithin = async (ms: number): Promise<string[]> =>
      (await pass(ms)).flatMap(({ body }) => body.events.map(({ event }) => event));
    assert.deepEqual(await eventsWithin(1000), ["served"]);
    assert.ok(!(await eventsWithin(60 * MINUTE_MS)).includes("served"));
  }
});

test("before log version 15, the end of an outage is routine news", () => {
  const log = withPrimary({ ...config(), notify: readNotify({ ops: { exec: ["/bin/true"] } }, [], []) });
  log.must({ kind: "upgrade", version: 14, nodes: log.state.members.map(({ node }) => node) });
  log.must(clients("shop", false));
  log.must(
    { kind: "notify_claim", receiver: "ops", claims: 0, by: W[0], incarnation: 1, askedAtMonoMs: 0 },
    1000,
  );
  log.must(clients("shop", true));
  const { criticalAtMs, dueAtMs } = log.state.notifications?.outboxes[0] ?? assert.fail("no outbox");
  assert.deepEqual([criticalAtMs, dueAtMs], [undefined, log.nowMs + 2000]);
});

test("the ends of many outages keep to the limit on critical messages, and all are counted", async (t) => {
  const ids = names(300);
  const { log, pass } = await webhook(t, {}, withGroups(ids));
  for (const id of ids) log.must(clients(id, false), 0);
  await pass(2 * MINUTE_MS);
  const sent: Json[] = [];
  for (const id of ids) {
    log.must(clients(id, true), 0);
    sent.push(...(await pass(100)).map(({ body }) => body));
  }
  sent.push(...(await pass(15_000)).map(({ body }) => body));
  assert.ok(sent.length <= 7, `${sent.length}`);
  assert.equal(sent.flatMap(({ events }) => events).length, ids.length);
});

test("the end of an outage does not take the place of a critical event that has to overtake", async (t) => {
  const scene = await webhook(t);
  const { log, pass } = scene;
  scene.answer = ({ body }) => ({ status: body.severity === "critical" ? 200 : 400 });
  for (const command of [clients("shop", false), HOLD, clients("shop", true), BLOCKED]) {
    log.must(command);
    const sent = titles(await pass(command === BLOCKED ? 1000 : 5 * MINUTE_MS));
    if (command === BLOCKED) assert.match(sent.join(), /critical shop CANNOT FAIL OVER/);
  }
});

test("an outage's text reaches every channel whole, or else with the command at its end", async (t) => {
  const command = "run `pointsman takeover --to a`";
  for (const format of WEBHOOK_FORMATS.filter((one) => one !== "json" && one !== "telegram"))
    for (const reason of ["why ".repeat(200), "机房".repeat(2000)]) {
      const { log, pass } = await sceneOf(t, (url) => ({
        [format]: isPagerFormat(format)
          ? { url, secretFile: secretFileOf(t, "pager-key") }
          : { secretFile: secretFileOf(t, url) },
      }));
      log.must({ ...HOLD, reason });
      log.must({ ...clients("shop", false), text: reason + command } as Command);
      const sent = JSON.stringify((await pass(1000))[0]?.body);
      assert.match(sent, /shop is NOT SERVED \(cluster prod\).*run .pointsman takeover --to a.\)/, format);
      if (reason.startsWith("why")) assert.ok(sent.includes(`(${reason}run `), format);
    }
});

test("a failover is neither dropped from a full outbox nor merged with a later drill", async (t) => {
  const { log, pass } = await webhook(t, {}, withGroups(names(250)));
  move(log, "failover");
  move(log, "switchover", DRILL);
  for (const id of names(250)) log.must({ ...HOLD, group: id }, 0);
  assert.match(titles(await pass(2000)).join(), /^critical shop FAILED OVER from a to b \(/);
});

test("each kind of move has its own subject, and only a failover is critical", async (t) => {
  const { log, pass } = await webhook(t);
  for (const [plan, reason, title] of [
    ["failover", "a is down", "critical shop FAILED OVER from a to b (cluster prod)"],
    ["failback", "a is up", "warning shop failed back from b to a (cluster prod)"],
    ["switchover", "drilling in room 2", "warning shop switched over from a to b (cluster prod)"],
    ["switchover", DRILL, "info drill moved shop from b to a (cluster prod)"],
  ] as const) {
    move(log, plan, reason);
    assert.deepEqual(titles(await pass(MINUTE_MS)), [title]);
  }
});

test("each failover wakes a pager, by default too, and a drill does not", async (t) => {
  for (const more of [{}, { events: ["switch_done"] }]) {
    const { log, pass } = await pager(t, more);
    const pages: Page[] = [];
    for (const plan of ["failover", "switchover", "failover"] as const) {
      move(log, plan, DRILL);
      pages.push(...(await pass(MINUTE_MS)).map(({ body }) => body));
    }
    assert.deepEqual(
      pages.map(({ payload }) => payload?.severity),
      ["critical", "critical"],
    );
    assert.notEqual(pages[0]?.dedup_key, pages[1]?.dedup_key);
  }
});

test("a recovery resolves only its own incident of a batch, subscribed or not", async (t) => {
  for (const recoveries of [[], ["resumed", "witness_back", "ready"]]) {
    const { log, pass } = await pager(t, { events: ["on_hold", "witness_lost", "not_ready", ...recoveries] });
    const unready = { kind: "readiness", group: "shop", code: "no_standby", message: "" } as const;
    for (const command of [BACK, HOLD, LOST, unready]) log.must(command);
    const ends: Record<string, Command> = {
      "not_ready.shop": { ...unready, code: null },
      "on_hold.shop": RESUME,
      "witness_lost.w-b": BACK,
    };
    assert.deepEqual(
      actions(await pass(MINUTE_MS)).sort(),
      Object.keys(ends).map((key) => `trigger ${key}`),
    );
    for (const [key, command] of Object.entries(ends)) {
      log.must(command);
      assert.deepEqual(actions(await pass(MINUTE_MS)), [`resolve ${key}`]);
    }
    for (const command of [HOLD, RESUME]) log.must(command);
    assert.deepEqual(actions(await pass(3 * MINUTE_MS)), ["trigger on_hold.shop", "resolve on_hold.shop"]);
  }
});

test("a recovery alone opens no incident", async (t) => {
  const { log, pass } = await pager(t, { events: ["resumed"] });
  for (const command of [HOLD, RESUME]) log.must(command);
  assert.deepEqual(actions(await pass(MINUTE_MS)), []);
});

test("the incident of a failed switch lasts until a switch succeeds", async (t) => {
  const { log, pass } = await pager(t);
  begin(log, "switchover");
  log.must({ kind: "close", group: "shop", epoch: epoch(2), status: "failed", reason: "no", hold: null });
  begin(log, "switchover");
  assert.deepEqual(actions(await pass(MINUTE_MS)), ["trigger switch_failed.shop"]);
  runToEnd(log);
  assert.deepEqual(actions(await pass(MINUTE_MS)), ["resolve switch_failed.shop"]);
});

test("the incidents of a group and a witness end when these are removed", async (t) => {
  const { log, pass, receiver } = await pager(t, { events: ["on_hold", "witness_lost"] }, withGroups(["g0"]));
  for (const command of [BACK, LOST, { ...HOLD, group: "g0" }]) log.must(command);
  await pass(MINUTE_MS);
  log.must({ kind: "configure", config: { ...config(), version: 2, notify: [receiver] }, hash: "h2" });
  assert.deepEqual(actions(await pass(MINUTE_MS)), ["resolve on_hold.g0"]);
  const { node } = log.state.members[1] ?? assert.fail("no member");
  log.must({ kind: "member_remove", node, by: "ann" });
  assert.deepEqual(actions(await pass(MINUTE_MS)), ["resolve witness_lost.w-b"]);
});

test("a resolve that was overtaken does not close the incident when it is open again", async (t) => {
  const scene = await pager(t);
  const { log, pass } = scene;
  scene.answer = ({ body }) => ({ status: body.event_action === "resolve" ? 503 : 202 });
  log.must(BLOCKED);
  log.must(UNBLOCKED);
  await pass(10 * MINUTE_MS);
  scene.answer = () => ({});
  log.must(BLOCKED);
  assert.deepEqual(actions(await pass(10 * MINUTE_MS)), ["trigger switch_blocked.shop"]);
});

test("a group that flaps for an hour pages rarely, yet has an open incident whenever it is blocked", async (t) => {
  const { log, pass } = await pager(t);
  const all: string[] = [];
  for (let round = 0; round < 100; round++) {
    log.must(BLOCKED);
    all.push(...actions(await pass(2000)));
    assert.equal(all.at(-1), "trigger switch_blocked.shop", `round ${round}`);
    log.must(UNBLOCKED);
    all.push(...actions(await pass(35_000)));
  }
  all.push(...actions(await pass(30 * MINUTE_MS)));
  assert.equal(all.at(-1), "resolve switch_blocked.shop");
  assert.ok(all.length <= 20, all.join());
});

test("1,000 failing groups are a few requests and six incidents, of which the last group ends the last", async (t) => {
  const ids = names(1000);
  const { log, pass } = await pager(t, {}, withGroups(ids));
  const all: string[] = [];
  const open = (): string[] =>
    [...new Map(all.map((one) => [one.split(" ")[1], one])).values()].filter((one) =>
      one.startsWith("trigger"),
    );
  const change = async (groups: string[], code: string | null): Promise<void> => {
    for (const id of groups) {
      log.must({ kind: "readiness", group: id, code, message: "" }, 0);
      all.push(...actions(await pass(60)));
    }
    all.push(...actions(await pass(2 * MINUTE_MS)));
  };
  await change(ids, "primary_unknown");
  assert.ok(open().length === 6 && all.length <= 15, all.join());
  await change(ids.slice(0, -1), null);
  assert.deepEqual(open(), ["trigger switch_blocked.*"]);
  await change(ids.slice(-1), null);
  assert.deepEqual(open(), []);
});

test("a chat's last word on flapping groups is never `served` while they are not", async (t) => {
  const { log, pass } = await webhook(t, {}, withGroups(["g0"]));
  const all: Json[] = [];
  for (let round = 0; round < 100; round++) {
    const [down, up] = round % 2 === 0 ? (["shop", "g0"] as const) : (["g0", "shop"] as const);
    log.push(clients(up, true));
    log.must(clients(down, false));
    all.push(...(await pass(35_000)).map(({ body }) => body));
    assert.equal(
      all.flatMap(({ events }) => events).findLast(({ subject }) => subject === down)?.event,
      "not_served",
    );
  }
  // For each group: three changes at once, and then a summary and a relapse in each of six windows.
  assert.ok(all.length <= 2 * (3 + 2 * 6), `${all.length}`);
});

test("the log and single witnesses use the same incidents for groups that are not served", async (t) => {
  const ids = names(20);
  const { log, pass, receiver } = await pager(t, {}, withGroups(ids));
  for (const isServed of [false, true]) log.must(clients("shop", isServed));
  assert.deepEqual(actions(await pass(MINUTE_MS)), ["trigger not_served.shop", "resolve not_served.shop"]);
  const checked = withGroups(ids).groups.map((one) => ({
    ...one,
    client: {} as NonNullable<typeof one.client>,
  }));
  for (const witness of W) {
    const [incidents, open] = [new AlarmIncidents(), new Map<string, true>()];
    const tell = async (
      event: "not_served" | "served",
      which: string[],
      groups = checked,
    ): Promise<string[]> => {
      const plain = {
        event,
        index: logIndex(7),
        text: "",
        wallMs: 0,
        groups: which.map((group) => ({ group, text: "" })),
      };
      const alarm = incidents.added(plain, { ...log.state, config: config(groups) }, receiver, open);
      for (const id of which) event === "served" ? open.delete(id) : open.set(id, true);
      await senderAt(witness).alarm({ kind: "alarm", cluster: "prod", receiver, alarm, attempt: 1 });
      return actions(await pass(0)).sort();
    };
    assert.deepEqual(await tell("not_served", ["shop", ...ids.slice(4)]), [
      "trigger not_served.*",
      "trigger not_served.shop",
    ]);
    assert.deepEqual(await tell("served", ids.slice(5)), []);
    assert.deepEqual(await tell("served", ["g4"]), ["resolve not_served.*"]);
    assert.deepEqual(
      await tell("served", ["shop"], checked.slice(1)),
      ["resolve not_served.shop"],
      "removed meanwhile",
    );
  }
});

test("Retry-After is obeyed in seconds and as a date, for ten minutes at most, or one if it is critical", async (t) => {
  const tomorrow = new Date(Date.now() + 86_400_000).toUTCString();
  for (const [header, command, waitMs] of [
    ["60", HOLD, MINUTE_MS],
    [tomorrow, HOLD, 10 * MINUTE_MS],
    ["9".repeat(400), BLOCKED, MINUTE_MS],
  ] as const) {
    const scene = await webhook(t);
    scene.answer = () => ({ status: 429, headers: { "retry-after": header } });
    scene.log.must(command);
    assert.equal((await scene.pass(waitMs)).length, 1);
    assert.equal((await scene.pass(2000)).length, 1);
  }
});

test("a witness's own alarm obeys Retry-After too", async (t) => {
  const scene = await webhook(t);
  const { sender, receiver, pass } = scene;
  scene.answer = () => ({ status: 503, headers: { "retry-after": "60" } });
  const alarm = { event: "no_leader", index: logIndex(7), text: "silence", wallMs: 0 } as const;
  for (const attempt of [1, 2])
    await sender.alarm({ kind: "alarm", cluster: "prod", receiver, alarm, attempt });
  assert.equal((await pass(0)).length, 1);
});

test("under the log version of 0.2.0, entries give the outboxes that they always gave, apart from wording", () => {
  const notify = readNotify({ ops: { pagerduty: { secretEnv: "KEY" }, events: NOTIFY_EVENTS } }, [], []);
  const log = withPrimary({ ...withGroups(names(210)), notify });
  log.must({ kind: "upgrade", version: 9, nodes: log.state.members.map(({ node }) => node) });
  const hash = createHash("sha256");
  for (let round = 0; round < 60; round++) {
    for (const command of round % 2 === 0 ? [HOLD, BLOCKED, BACK] : [RESUME, UNBLOCKED, LOST])
      log.push(command, 500);
    if (round % 2 === 1) move(log, round % 3 === 0 ? "failover" : "switchover", DRILL);
    if (round === 45) for (const id of names(210)) log.must({ ...HOLD, group: id });
    const { claims, message } = log.state.notifications?.outboxes[0] ?? assert.fail("no outbox");
    const error = round % 3 === 0 ? null : "refused";
    if (message)
      log.push({
        kind: "notify_result",
        receiver: "ops",
        index: message.index,
        attempt: message.attempts,
        error,
      });
    log.push(
      { kind: "notify_claim", receiver: "ops", claims, by: W[0], incarnation: 1, askedAtMonoMs: 0 },
      1000,
    );
    hash.update(JSON.stringify(withoutTexts(log.state.notifications)));
  }
  assert.equal(hash.digest("hex").slice(0, 16), "0c90644abe042688");
});

test("Opsgenie's own URLs draw a warning, and its successor's does not", () => {
  const urls = [
    undefined,
    "https://api.eu.opsgenie.com/v2/alerts",
    "https://api.atlassian.com/jsm/ops/integration/v2/alerts",
  ];
  const warnings = urls.map((url) => {
    const notify = readNotify({ ops: { opsgenie: { url, secretEnv: "KEY" } } }, [], []);
    return adviseConfig({ ...config(), notify }).filter(({ code }) => code === "service_retired").length;
  });
  assert.deepEqual(warnings, [1, 1, 0]);
});
