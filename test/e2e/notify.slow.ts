/** Three real witnesses with TLS, a real mail server and webhooks: who hears of what, and how often. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { MAIL_USER, startMailServer } from "../support/mail-server.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { GROUP, WITNESSES, ZONE } from "./harness/document.js";
import { Hooks } from "./harness/hooks.js";
import { startWebhookReceiver, type WebhookReceiver } from "./harness/listeners.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** The events that a webhook was notified of, as `event subject`. */
function eventsAt({ received }: WebhookReceiver): string[] {
  return received.flatMap(({ body }) =>
    (body["events"] as { event: string; subject: string }[]).map(
      ({ event, subject }) => `${event} ${subject}`,
    ),
  );
}

test("people hear of it", { timeout: 300_000 }, async (t) => {
  const directory = temporaryDirectory("notify");
  const smtp = await startMailServer(directory);
  const [pager, chat, silent] = [
    await startWebhookReceiver("127.0.0.1"),
    await startWebhookReceiver("127.0.0.1"),
    await startWebhookReceiver("127.0.0.1"),
  ];
  silent.holding = true;
  t.after(async () => {
    await Promise.all([smtp, pager, chat, silent].map((server) => server.close()));
    removeDirectory(directory);
  });
  const { port, caFile, secretFile } = smtp;
  const from = "pm@example.test";
  const mail = {
    server: `127.0.0.1:${port}`,
    from,
    to: "ops@example.test",
    user: MAIL_USER,
    secretFile,
    caFile,
  };
  // An answer that comes after the timeout would cause a second message.
  const times = { gather: "100ms", timeout: "30s" };
  const notify = {
    silent: { webhook: silent.url, events: "switch_begun", ...times, timeout: "1s" },
    ops: { mail, events: "switch_failed", ...times },
    pager: { webhook: pager.url, events: "switch_failed", ...times },
    chat: { webhook: chat.url, ...times },
  };
  const hooks = new Hooks(directory);
  // Site b can never be promoted.
  const promote = { exec: ["sh", "-c", `${hooks.command[0]} && test "$POINTSMAN_TO" = a`], timeout: "5s" };
  const group = { promote, route: [{ embedded: ZONE }], steps: { promote: { limit: 5, backoff: "50ms" } } };
  const options = {
    machines: ON_LOOPBACK,
    tls: true,
    embeddedDns: true,
    groups: { [GROUP]: group },
    extra: { notify },
  };

  await withCluster(options, async (cluster) => {
    const ask = (witness: string, ...words: string[]) =>
      command([...words, "--address", cluster.place(witness).admin, "--identity", cluster.identityFile]);
    const owed = async (witness: string, receiver: string): Promise<number | undefined> =>
      (await cluster.status(witness)).receivers?.find((one) => one.receiver === receiver)?.owed;
    await cluster.settled("w-c", "a");
    let other: string = "w-c";
    assert.equal((await ask(other, "access", "grant", "ci", "--days", "3")).exit, 0);
    await until("the token is told", () => eventsAt(chat).includes("credentials token ci"));

    await act(
      t,
      "a failover fails, its leader is killed in the middle: the failure and the outage are each told once",
      async () => {
        hooks.hold("promote");
        await cluster.kill("a/web");
        await until("the leader promotes b, and has told of the start", async () => {
          const isTold =
            eventsAt(chat).includes(`switch_begun ${GROUP}`) && (await owed(other, "chat")) === 0;
          return isTold && hooks.entries(2).length > 0;
        });
        // Only now: on a busy machine the leader may have changed.
        const killed = await until("the leader has begun the hook", async () => {
          const leader = await cluster.leader();
          return hooks.entries(2).some(({ env }) => env["WITNESS"] === leader) && leader;
        });
        other = WITNESSES.find((id) => id !== killed) ?? "w-a";
        await cluster.kill(killed);
        hooks.release("promote");
        await until(
          "the failover has failed",
          async () => (await cluster.group(other)).plan?.status === "failed",
        );
        const history = await cluster.history(other);
        const ended = history.findLast(({ kind }) => kind === "plan_failed")?.leader;
        const began = history.flatMap(({ kind, epoch, leader }) =>
          kind === "step_begun" && epoch === 2 ? [leader] : [],
        );
        assert.ok(
          began.some((id) => id === killed) && ended !== killed,
          `begun by ${began}, ended by ${ended}`,
        );
        await until(
          "both are told",
          async () => (await owed(other, "ops")) === 0 && (await owed(other, "pager")) === 0,
        );
        await until("the loss is told", () => eventsAt(chat).includes(`witness_lost ${killed}`));
        // It replays its log, with all that was owed on the way.
        await cluster.startWitness(killed);
        await until("the return is told", () => eventsAt(chat).includes(`witness_back ${killed}`));

        const mailsWith = (text: RegExp) => smtp.mails.filter(({ body }) => text.test(body));
        await until(
          "the outage is told",
          () => eventsAt(pager).includes(`not_served ${GROUP}`) && mailsWith(/NOT SERVED/).length > 0,
        );

        assert.deepEqual(eventsAt(pager).sort(), [`not_served ${GROUP}`, `switch_failed ${GROUP}`]);
        const [outage, failure] = [/NOT SERVED/, /failover of shop to b failed: .*promote/].map(mailsWith);
        assert.deepEqual([outage?.length, failure?.length], [1, 1]);
        // On a busy machine, both may be due at once.
        for (const one of smtp.mails) {
          const news = one === outage?.[0] ? "shop is NOT SERVED" : "failover FAILED for shop";
          assert.deepEqual(
            [one.isEncrypted, one.user, one.headers["subject"]],
            [true, MAIL_USER, `${news} (cluster e2e)`],
          );
        }
        for (const event of [
          "credentials token ci",
          "switch_begun shop",
          "switch_failed shop",
          "on_hold shop",
        ])
          assert.equal(eventsAt(chat).filter((one) => one === event).length, 1, event);
      },
    );

    await act(
      t,
      "a silent receiver is shown, tried from other witnesses, and told late under one id",
      async () => {
        // Its first attempt may have been lost with the leader, and then counts only when its time is over.
        await until("an attempt has failed", async () => {
          const { receivers = [] } = await cluster.status(other);
          return receivers.some(({ receiver, failing }) => receiver === "silent" && failing !== null);
        });
        const { stdout } = await ask(other, "status");
        assert.match(
          stdout.replace(/\s+/g, " "),
          /receiver silent has not been notified since .* 1 event is waiting/,
        );
        assert.match(stdout.replace(/\s+/g, " "), /token ci expires on /);
        await until(
          "several witnesses have tried",
          () => new Set(silent.received.map(({ body }) => body["witness"])).size > 1,
        );
        silent.holding = false;
        await until("it is told", async () => (await owed(other, "silent")) === 0);
        assert.equal(new Set(silent.received.map(({ idempotencyKey }) => idempotencyKey)).size, 1);
      },
    );

    await act(
      t,
      "notify test reaches the receivers from each witness, and names the one that fails",
      async () => {
        const earlier = smtp.mails.length;
        const all = await ask(other, "notify", "test", "ops", "--every-witness");
        assert.equal(all.exit, 0, all.stdout + all.stderr);
        assert.deepEqual(
          smtp.mails
            .slice(earlier)
            .map(({ headers }) => headers["subject"])
            .sort(),
          WITNESSES.map((id) => `test from ${id} (cluster e2e)`),
        );
        silent.holding = true;
        const one = await ask(other, "notify", "test", "pager", "silent");
        assert.equal(one.exit, 1);
        assert.match(
          one.stdout,
          /silent +from w-. +FAILED +webhook .* did not answer within 1000 ms\npager +from w-. +ok/,
        );
        assert.match(
          (await ask(other, "notify", "test", "sms")).stderr,
          /there is no receiver sms; there are: silent, /,
        );
      },
    );
  });
});
