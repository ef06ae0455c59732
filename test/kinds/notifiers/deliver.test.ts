/** One attempt, from the text of the document to a real mail server, web server or command. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, type TestContext, test } from "node:test";
import type { SMTPServerOptions } from "smtp-server";
import { readNotify } from "../../../src/config/notify.js";
import { logIndex } from "../../../src/core/base/ids.js";
import type { Notice, OwedMessage } from "../../../src/core/model/notify.js";
import { deliver } from "../../../src/kinds/notifiers/deliver.js";
import type { Delivery } from "../../../src/kinds/notifiers/driver.js";
import { alarmMessage, linesOf, type Message, messageOf } from "../../../src/kinds/notifiers/message.js";
import type { Finding } from "../../../src/schema/problem.js";
import { scratchDirectory } from "../../support/directories.js";
import { runningClock, stoppedClock } from "../../support/loop-clock.js";
import { MAIL_PASSWORD, MAIL_USER, NOBODY, startMailServer } from "../../support/mail-server.js";

const root = scratchDirectory({ after }, "notify");

const WALL_MS = Date.UTC(2030, 0, 2, 3, 4, 5);
const ID = `7.${WALL_MS}.ops.prod`;
const TITLE = "switch FAILED for shop (cluster prod)";
const LINE = "2030-01-02 03:04:05 UTC: it failed. See: pointsman explain shop";

function notice(change: Partial<Notice> = {}): Notice {
  const about = {
    event: "switch_failed",
    subject: "shop",
    group: "shop",
    text: "it failed",
    switch: null,
  } as const;
  return { ...about, count: 1, firstWallMs: WALL_MS, wallMs: WALL_MS, ...change };
}

function message(notices = [notice()], omitted: OwedMessage["omitted"] = {}): Message {
  const state = { attempts: 1, claim: null, sinceMs: 0, error: null };
  return messageOf("prod", "ops", { index: logIndex(7), wallMs: WALL_MS, notices, omitted, ...state });
}

function send(section: object, what = message()): Promise<Delivery> {
  const findings: Finding[] = [];
  const [receiver] = readNotify({ ops: { timeout: "30s", ...section } }, [], findings);
  assert.ok(receiver !== undefined, JSON.stringify(findings));
  return deliver(receiver, what, { witness: "w-a", attempt: 2, signal: new AbortController().signal });
}

function secret(content: string): string {
  const path = join(mkdtempSync(join(root, "secret-")), "secret");
  writeFileSync(path, `${content}\n`, { mode: 0o600 });
  return path;
}

async function mailTo(t: TestContext, options: SMTPServerOptions = {}) {
  const server = await startMailServer(mkdtempSync(join(root, "mail-")), options);
  t.after(() => server.close());
  const { port, caFile, secretFile } = server;
  const open = { server: `127.0.0.1:${port}`, from: "pm@example.test", to: "ops@example.test" };
  return { server, open, mail: { ...open, user: MAIL_USER, secretFile, caFile } };
}

/** A web server that answers with `status` and the path that it was asked for. */
async function web(t: TestContext, status = 200) {
  const posts: { path: string; authorization: string | undefined; id: unknown; body: unknown }[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { url: path = "", headers } = request;
      const { authorization, "idempotency-key": id } = headers;
      posts.push({ path, authorization, id, body: JSON.parse(body) });
      response.writeHead(status).end(`no ${path}`);
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => void server.close());
  return { posts, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test("a mail goes by STARTTLS, with a login and the id of the message", async (t) => {
  const { server, mail } = await mailTo(t);
  assert.equal((await send({ mail })).accepted, "yes");
  const [{ to, isEncrypted, user, headers, body } = assert.fail("no mail")] = server.mails;
  assert.deepEqual(
    [to, isEncrypted, user, headers["message-id"], headers["subject"], body.trim()],
    [["ops@example.test"], true, MAIL_USER, `<${ID}@example.test>`, TITLE, LINE],
  );
});

test("a mail goes by TLS from the first byte, or to an open relay without any", async (t) => {
  const implicit = await mailTo(t, { secure: true });
  assert.equal((await send({ mail: { ...implicit.mail, security: "tls" } })).accepted, "yes");
  const relay = await mailTo(t, { authOptional: true });
  assert.equal((await send({ mail: { ...relay.open, security: "none" } })).accepted, "yes");
  assert.deepEqual(
    [implicit.server.mails[0]?.isEncrypted, relay.server.mails[0]?.isEncrypted],
    [true, false],
  );
});

test("a server without STARTTLS, or with an unknown certificate, gets neither password nor mail", async (t) => {
  const plain = await mailTo(t, { disabledCommands: ["STARTTLS"], allowInsecureAuth: true });
  const unknown = await mailTo(t);
  const first = await send({ mail: plain.mail });
  const second = await send({ mail: { ...unknown.mail, caFile: plain.server.caFile } });
  assert.deepEqual([first.accepted, second.accepted], ["no", "no"]);
  assert.match(first.text, /^mail server 127\.0\.0\.1:\d+: .*STARTTLS/);
  assert.match(second.text, /certificate/);
  for (const { server } of [plain, unknown]) assert.deepEqual([server.passwords, server.mails], [[], []]);
});

test("a wrong password is reported, and not shown although the server repeats it", async (t) => {
  const { mail } = await mailTo(t);
  const { accepted, text } = await send({ mail: { ...mail, secretFile: secret(`${MAIL_PASSWORD} staple`) } });
  assert.equal(accepted, "no");
  assert.match(text, /Invalid login: 535/);
  assert.doesNotMatch(text, /horse/);
});

test("a mail of which one address is refused counts as delivered, and the address is named", async (t) => {
  const { server, mail } = await mailTo(t);
  const { accepted, text } = await send({ mail: { ...mail, to: [NOBODY, "ops@example.test"] } });
  assert.deepEqual([accepted, server.mails.length], ["partly", 1]);
  assert.match(text, /but not for nobody@example\.test$/);
  assert.equal((await send({ mail: { ...mail, to: NOBODY } })).accepted, "no");
});

test("a mail server that never ends its greeting is left at the timeout", async (t) => {
  runningClock(t);
  const server = createTcpServer((socket) => {
    const timer = setInterval(() => socket.write("220-soon\r\n"), 20);
    socket.on("error", () => undefined).on("close", () => clearInterval(timer));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => void server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const mail = { server: address, security: "none", from: "pm@example.test", to: "ops@example.test" };
  assert.deepEqual(await send({ mail, timeout: "300ms" }), {
    accepted: "no",
    text: `mail server ${address}: no answer within 300 ms`,
  });
});

test("a webhook and a command get the same JSON", async (t) => {
  const { posts, url } = await web(t);
  const file = join(root, "told");
  await send({ webhook: { url: `${url}/in`, secretFile: secret("bearer-of-news") } });
  await send({
    exec: ["sh", "-c", `{ echo "$POINTSMAN_TITLE|$POINTSMAN_IDEMPOTENCY_KEY"; cat; } > ${file}`],
  });
  const time = "2030-01-02T03:04:05.000Z";
  const { firstWallMs: _, wallMs: __, ...event } = notice();
  const body = {
    ...{ id: ID, cluster: "prod", receiver: "ops", severity: "critical", title: TITLE },
    ...{ text: `${TITLE}\n${LINE}`, time, witness: "w-a", attempt: 2, test: false, omitted: {} },
    events: [{ ...event, severity: "critical", firstTime: time, time }],
    causes: [],
  };
  assert.deepEqual(posts, [{ path: "/in", authorization: "Bearer bearer-of-news", id: ID, body }]);
  const [variables, json = ""] = readFileSync(file, "utf8").split("\n");
  assert.deepEqual([variables, JSON.parse(json)], [`${TITLE}|${ID}`, body]);
  assert.match((await send({ exec: ["sh", "-c", "echo no line; exit 3"] })).text, /exit code 3.*no line$/);
});

test("each service gets its own form, in which quoted text is no markup", async (t) => {
  const { posts, url } = await web(t);
  const quoted = message([notice({ event: "on_hold", text: "<!channel> ``` @all\n& more" })]);
  const [title, start] = ["shop is on hold (cluster prod)", "2030-01-02 03:04:05 UTC:"];
  const line = `${start} <!channel> \`\`\` @all & more`;
  const fenced = (bracket: string): string =>
    `${title}\n\`\`\`\n${start} ${bracket}!channel> ''' @all & more\n\`\`\``;
  const chat = { secretFile: secret(`${url}/hook?key=1`) };
  const service = { url, secretFile: secret("12:key-of-service") };
  const run = (text: string, weight: string) => ({
    type: "RichTextBlock",
    inlines: [{ type: "TextRun", text, weight }],
  });
  const content = {
    ...{
      $schema: "http://adaptivecards.io/schemas/adaptive-card.json",
      type: "AdaptiveCard",
      version: "1.2",
    },
    body: [run(title, "Bolder"), run(line, "Default")],
  };
  const card = { contentType: "application/vnd.microsoft.card.adaptive", contentUrl: null, content };
  const payload = {
    ...{ summary: title, source: "prod", severity: "warning", timestamp: "2030-01-02T03:04:05.000Z" },
    custom_details: { events: [line] },
  };
  const cases: [section: object, path: string, body: object, authorization?: string][] = [
    [
      { slack: chat },
      "/hook?key=1",
      { text: `${title}\n${start} &lt;!channel&gt; \`\`\` @all &amp; more`, mrkdwn: false },
    ],
    [{ mattermost: chat }, "/hook?key=1", { text: fenced("‹") }],
    [{ googlechat: chat }, "/hook?key=1", { text: fenced("‹") }],
    [{ discord: chat }, "/hook?key=1", { content: fenced("<"), allowed_mentions: { parse: [] } }],
    [{ teams: chat }, "/hook?key=1", { type: "message", attachments: [card] }],
    [
      { telegram: { ...service, chat: -100 } },
      "/bot12:key-of-service/sendMessage",
      { chat_id: "-100", text: `${title}\n${line}` },
    ],
    [
      { pagerduty: service },
      "/",
      { routing_key: "12:key-of-service", event_action: "trigger", dedup_key: ID, payload },
    ],
    [
      { opsgenie: service },
      "/",
      { message: title, alias: ID, description: line, source: "prod", priority: "P3" },
      "GenieKey 12:key-of-service",
    ],
  ];
  for (const [section, path, body, authorization] of cases) {
    assert.equal((await send(section, quoted)).accepted, "yes");
    assert.deepEqual(posts.at(-1), { path, authorization, id: ID, body });
  }
});

test("a long message keeps its gravest events, counts the others and fits Discord", async (t) => {
  const { posts, url } = await web(t);
  const done = Array.from({ length: 199 }, (_, at) =>
    notice({ event: "switch_done", subject: `g${at}`.padEnd(63, "x"), text: "x".repeat(500) }),
  );
  const long = message([...done, notice()], { switch_done: 100, switch_begun: 300 });
  assert.equal(long.title, TITLE);
  assert.equal(linesOf(long).length, 201);
  await send({ discord: { secretFile: secret(url) } }, long);
  const { content } = (posts[0] ?? assert.fail("no post")).body as { content: string };
  assert.ok(content.length <= 2000 && content.includes(LINE), content);
  assert.match(content, /Not listed: 297 switch_done, 300 switch_begun\./);
});

test("what goes wrong with a webhook is reported without its secret URL", async (t) => {
  stoppedClock(t);
  const { url } = await web(t, 404);
  const missing = join(root, "missing");
  const cases: [string, string][] = [
    [secret(`${url}/services/T0/very-secret`), `webhook ${url} answered 404: no [redacted]`],
    [missing, `secret file ${missing} cannot be read (ENOENT); check path, owner and mode`],
  ];
  for (const [secretFile, text] of cases)
    assert.deepEqual(await send({ slack: { secretFile } }), { accepted: "no", text });
  assert.match((await send({ slack: { secretFile: secret("T0/very-secret") } })).text, /does not hold a URL/);
});

test("the alarms of all witnesses open one incident at a pager, and their end resolves it", async (t) => {
  const { posts, url } = await web(t);
  const alarm = (witness: string, event: "no_leader" | "leader_back"): Message =>
    alarmMessage("prod", "ops", witness, { event, index: logIndex(7), text: "silence", wallMs: WALL_MS });
  const messages = [alarm("w-a", "no_leader"), alarm("w-b", "no_leader"), alarm("w-a", "leader_back")];
  const secretFile = secret("pager-key");
  for (const key of ["pagerduty", "opsgenie", "webhook"])
    for (const one of messages) await send({ [key]: { url: `${url}/v2/alerts`, secretFile } }, one);
  const fields = (from: number, ...names: string[]): unknown[][] =>
    posts
      .slice(from, from + 3)
      .map(({ body }) => names.map((name) => (body as Record<string, unknown>)[name]));
  const incident = "no_leader.7.ops.prod";
  assert.deepEqual(
    fields(0, "event_action", "dedup_key"),
    ["trigger", "trigger", "resolve"].map((action) => [action, incident]),
  );
  assert.deepEqual(fields(3, "alias", "priority").slice(0, 2), [
    [incident, "P1"],
    [incident, "P1"],
  ]);
  assert.deepEqual(
    [posts[5]?.path, posts[5]?.authorization],
    [`/v2/alerts/${incident}/close?identifierType=alias`, "GenieKey pager-key"],
  );
  assert.deepEqual(fields(6, "title", "severity", "incident"), [
    ["NO LEADER heard by w-a (cluster prod)", "critical", incident],
    ["NO LEADER heard by w-b (cluster prod)", "critical", incident],
    ["leader heard again by w-a (cluster prod)", "info", incident],
  ]);
  assert.equal(new Set(fields(6, "id").flat()).size, 3);
  assert.deepEqual(linesOf(alarm("w-a", "no_leader")), [
    "2030-01-02 03:04:05 UTC: silence. See: pointsman status",
  ]);
});
