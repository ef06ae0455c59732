/** The greeting, and addresses that a real mail server defers. */
import assert from "node:assert/strict";
import { syncBuiltinESMExports } from "node:module";
import os from "node:os";
import { type TestContext, test } from "node:test";
import type { SMTPServerOptions } from "smtp-server";
import { readNotify } from "../../../src/config/notify.js";
import { logIndex } from "../../../src/core/base/ids.js";
import type { Log } from "../../../src/io/log/log.js";
import { Notifications } from "../../../src/witness/notifications.js";
import { scratchDirectory } from "../../support/directories.js";
import { stoppedClock } from "../../support/loop-clock.js";
import { startMailServer } from "../../support/mail-server.js";

const clock = stoppedClock();

async function notify(t: TestContext, options: SMTPServerOptions, keys: object) {
  const { port, mails, close } = await startMailServer(scratchDirectory(t), {
    authOptional: true,
    ...options,
  });
  const lines: string[] = [];
  const write = (_: object, line: string): number => lines.push(line);
  const notifications = new Notifications("w-a", { info: write, warn: write } as unknown as Log);
  t.after(() => {
    notifications.close();
    return clock.run(close());
  });
  const mail = {
    server: `127.0.0.1:${port}`,
    security: "none",
    from: "pm@example.test",
    to: "a@x.test",
    ...keys,
  };
  const [receiver = assert.fail("refused")] = readNotify({ ops: { mail, timeout: "30s" } }, [], []);
  const alarm = { event: "no_leader", index: logIndex(1), text: "", wallMs: 0 } as const;
  const sent = notifications.alarm({ kind: "alarm", cluster: "prod", receiver, alarm, attempt: 1 });
  assert.ok((await clock.run(sent)).isAccepted, lines.join());
  return { mails, lines };
}

test("the greeting is a domain name even if the host has none", async (t) => {
  for (const [host, keys, expected] of [
    ["wa", {}, "example.test"],
    ["localhost.localdomain", {}, "example.test"],
    ["wa.example.test", {}, "wa.example.test"],
    ["wa.example.test", { helo: "out.example.test" }, "out.example.test"],
  ] as const) {
    t.mock.method(os, "hostname", () => host);
    syncBuiltinESMExports();
    let greeting = "";
    const onMailFrom: SMTPServerOptions["onMailFrom"] = (_, session, done) => {
      greeting = session.hostNameAppearsAs;
      done();
    };
    await notify(t, { onMailFrom }, keys);
    assert.equal(greeting, expected);
  }
});

test("only deferred addresses are tried again, and not for ever", async (t) => {
  const tries: Record<string, number> = {};
  const onRcptTo: SMTPServerOptions["onRcptTo"] = ({ address }, _, done) => {
    const [name = ""] = address.split("@");
    tries[name] = (tries[name] ?? 0) + 1;
    const responseCode = { gone: 550, full: 452, grey: tries[name] < 3 ? 451 : 0 }[name];
    done(responseCode ? Object.assign(new Error("no"), { responseCode }) : undefined);
  };
  const to = ["ann", "gone", "grey", "full"].map((name) => `${name}@x.test`);
  const { mails, lines } = await notify(t, { onRcptTo }, { to });
  for (let round = 0; round < 20; round++) {
    await clock.runFor(200);
    if (!Number.isFinite(clock.nextMs)) break;
    const before = lines.length;
    clock.jump(clock.nextMs);
    for (let step = 0; step < 300 && lines.length === before; step++) await clock.runFor(100);
  }
  assert.deepEqual(
    mails.map((mail) => mail.to),
    [["ann@x.test"], ["grey@x.test"]],
  );
  assert.deepEqual(tries, { ann: 1, gone: 1, grey: 3, full: 9 });
  assert.match(lines.at(-1) ?? "", /gave up on full@x\.test/);
});
