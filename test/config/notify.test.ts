/** The section `notify`: its defaults, and what is said of each mistake. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseConfig } from "../../src/config/config.js";
import { checkSecretFiles } from "../../src/config/secret-check.js";
import { NOTIFY_EVENTS, wantsAlarm } from "../../src/core/model/notify.js";
import { logVersionFor } from "./fixture.js";

const REST = `
cluster: prod
version: 1
witnesses: { w-a: { peer: "127.0.0.1:7400", admin: "127.0.0.1:7401" } }
sites: [a, b]
groups:
  shop:
    fence: none
    sites:
      a: { targets: { web: { tcp: "127.0.0.1:81" } } }
      b: { targets: { web: { tcp: "127.0.0.1:82" } } }
`;
const MAIL = "from: pm@example.com, to: ops@example.com";

function parse(receiver: string) {
  return parseConfig(`${REST}notify:\n  ops: ${receiver}\n`, "pointsman.yaml");
}

function accepted(receiver: string) {
  const result = parse(receiver);
  assert.ok(result.kind === "accepted", JSON.stringify(result));
  return { config: result.config, ...(result.config.notify?.[0] ?? assert.fail("no receiver")) };
}

test("a chat hears of everything, and a pager of what needs a person now", () => {
  assert.deepEqual(accepted("{ slack: { secretEnv: SLACK } }").events, NOTIFY_EVENTS);
  const { events, channel } = accepted("{ pagerduty: { secretEnv: KEY } }");
  assert.deepEqual(events, ["switch_failed", "switch_blocked", "proposal"]);
  assert.equal(channel.kind === "webhook" && channel.url, "https://events.pagerduty.com/v2/enqueue");
});

test("a receiver gets the alarm without listing it, so that an older release can still read the configuration", () => {
  const cases = [
    ["{ slack: { secretEnv: SLACK } }", true, false],
    ["{ pagerduty: { secretEnv: KEY } }", true, false],
    ["{ exec: [a], events: [switch_failed], groups: [shop] }", true, false],
    ["{ exec: [a], events: [witness_lost] }", true, false],
    ["{ exec: [a], events: [switch_done, not_ready] }", false, false],
    ["{ exec: [a], events: [no_leader] }", true, true],
  ] as const;
  for (const [text, isAlarmed, isNew] of cases) {
    const { config, ...receiver } = accepted(text);
    const version = logVersionFor(config);
    assert.deepEqual([wantsAlarm(receiver), version >= 10], [isAlarmed, isNew], text);
  }
});

test("the port and the security of a mail server follow from each other", () => {
  const cases = [
    ["server: smtp.example.com", 587, "starttls"],
    ["server: smtp.example.com:25", 25, "starttls"],
    ["server: smtp.example.com:465", 465, "tls"],
    ["server: smtp.example.com, security: tls", 465, "tls"],
    ["server: localhost, security: none", 25, "none"],
  ] as const;
  for (const [keys, port, security] of cases) {
    const { channel } = accepted(`{ mail: { ${keys}, ${MAIL} } }`);
    assert.deepEqual(channel.kind === "mail" && [channel.port, channel.security], [port, security], keys);
  }
});

test("each mistake in a receiver is named by its place", () => {
  const cases = [
    ["{ events: switch_done }", "notify.ops", "missing"],
    ["{ exec: [a], webhook: 'http://a/' }", "notify.ops", "contradiction"],
    ["{ exec: [a], events: [failed] }", "notify.ops.events[0]", "invalid"],
    ["{ exec: [a], groups: [shop, shpo] }", "notify.ops.groups[1]", "invalid"],
    ["{ exec: [a], timeout: 5m }", "notify.ops.timeout", "out_of_range"],
    ["{ exec: ['/bin/echo hello'] }", "notify.ops.exec", "invalid"],
    ["{ webhook: 'https://a/?token=very-secret' }", "notify.ops.webhook", "literal_secret"],
    ["{ webhook: {} }", "notify.ops.webhook", "missing"],
    ["{ slack: 'https://hooks.slack.com/very-secret' }", "notify.ops.slack", "literal_secret"],
    ["{ pagerduty: very-secret }", "notify.ops.pagerduty", "literal_secret"],
    ["{ telegram: { secretEnv: BOT } }", "notify.ops.telegram.chat", "missing"],
    [`{ mail: { server: a, ${MAIL}, user: u } }`, "notify.ops.mail", "missing"],
    [`{ mail: { server: a, ${MAIL}, secretEnv: P } }`, "notify.ops.mail.user", "missing"],
    [
      `{ mail: { server: a, ${MAIL}, user: u, password: very-secret, secretEnv: P } }`,
      "notify.ops.mail.password",
      "literal_secret",
    ],
    [
      `{ mail: { server: a, ${MAIL}, user: u, secretEnv: P, security: none } }`,
      "notify.ops.mail.security",
      "contradiction",
    ],
    ['{ mail: { server: a, from: a@b.c, to: "a@b.c\\nBcc: d@e.f" } }', "notify.ops.mail.to", "invalid"],
  ];
  for (const [receiver = "", path, code] of cases) {
    const result = parse(receiver);
    const errors = result.kind === "refused" ? result.errors : [];
    assert.deepEqual(
      errors.map((one) => [one.path, one.code]),
      [[path, code]],
      receiver,
    );
    assert.doesNotMatch(JSON.stringify(errors), /very-secret/);
  }
});

test("the check of a witness's machine reads the secrets of receivers too", async () => {
  const findings = await checkSecretFiles(accepted("{ slack: { secretFile: /nonexistent/url } }").config);
  assert.deepEqual(
    findings.map(({ code, path }) => [code, path.join(".")]),
    [["secret_unreadable", "notify.ops.slack.secretFile"]],
  );
});
