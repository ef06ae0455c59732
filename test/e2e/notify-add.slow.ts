/** `notify add` and `config allow` at three real witnesses with TLS, through one local socket and without a login. */
import assert from "node:assert/strict";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { stringify } from "yaml";
import { killStarted, run, start } from "../cli/command.js";
import { scratchDirectory } from "../support/directories.js";
import { MAIL_USER, startMailServer } from "../support/mail-server.js";
import { freePort } from "../support/ports.js";
import { until } from "../support/until.js";
import { WITNESSES } from "./harness/document.js";
import { startWebhookReceiver } from "./harness/listeners.js";

test("a receiver takes one command, and its secret one more on each witness", async (t) => {
  t.after(killStarted);
  const directory = scratchDirectory(t);
  const at = (...names: string[]): string => join(directory, ...names);
  const [smtp, hook] = [await startMailServer(directory), await startWebhookReceiver("127.0.0.1")];
  t.after(() => Promise.all([smtp.close(), hook.close()]));
  const free = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const witnesses: Record<string, object> = {};
  for (const id of WITNESSES) witnesses[id] = { peer: await free(), admin: await free() };
  const groups = {
    shop: {
      mode: "observe",
      fence: "none",
      sites: { a: { targets: { web: { tcp: new URL(hook.url).host } } } },
    },
  };
  writeFileSync(
    at("all.yaml"),
    stringify({ cluster: "shop", version: 1, tls: {}, witnesses, sites: ["a"], groups }),
  );
  assert.equal((await run(["tls", "init", at("all.yaml"), "--dir", at("ca")])).exit, 0);
  const running = WITNESSES.map((id) => {
    writeFileSync(at(`${id}.yaml`), `# mine\nwitness: ${id}\ntls: { directory: ${at("ca", id)} }\n`);
    return start(["run", "--config", at("all.yaml"), "--local", at(`${id}.yaml`), "--data", at(id)]);
  });
  const ask = async (line: string, exit = 0): Promise<string> => {
    const ended = await run([...line.split(" "), "-a", at("w-b", "admin.sock")]);
    assert.equal(ended.exit, exit, ended.stdout + ended.stderr);
    return ended.stdout + ended.stderr;
  };
  const paste = async (output: string, count: number, secret = ""): Promise<void> => {
    const lines = output.match(/(?<=^ {2}pointsman )config allow.*?(?= &&$|$)/gm) ?? [];
    assert.equal(lines.length, count, output);
    for (const line of lines) assert.equal((await start(line.split(" "), {}, secret).done).stderr, "");
  };
  await until("the cluster has formed", () => ask("config show"));

  const plain = `notify add webhook ${hook.url} --events switch_failed`;
  await ask(plain);
  assert.deepEqual(hook.received.map(({ body }) => body["witness"]).sort(), WITNESSES);
  assert.match(await ask(plain), /version 2/);
  assert.match(await ask(`notify add webhook ${hook.url}/other`, 1), /--replace/);
  assert.match(await ask(`notify add webhook http://${await free()}/ --replace`, 1), /w-c +FAILED/);
  await ask("notify remove webhook");

  const chat = `notify add mattermost --secret-file ${at("chat.url")}`;
  await paste(await ask(chat, 1), 3, `${hook.url}/hush-hush\n`);
  await ask(chat);
  assert.equal(statSync(at("chat.url")).mode & 0o777, 0o600);

  const mail = `notify add mail ops@example.test --server 127.0.0.1:${smtp.port} --server-ca ${smtp.caFile} --user ${MAIL_USER} --secret-file ${smtp.secretFile}`;
  await paste(await ask(mail, 1), 3);
  await ask(mail);
  assert.equal(smtp.mails.filter(({ headers }) => headers["subject"]?.includes("test from")).length, 3);
  assert.match(readFileSync(at("w-a.yaml"), "utf8"), /^# mine.*chat.url.*mail.password/s);

  const shown = await ask("config show");
  assert.doesNotMatch(shown, /hush-hush/);
  const moved = shown.replace(`127.0.0.1:${smtp.port}`, await free()).replace("chat.url", "other.url");
  writeFileSync(at("next.yaml"), moved);
  await paste(await ask(`config apply ${at("next.yaml")} --dry-run`, 1), 6, hook.url);
  await ask(`config apply ${at("next.yaml")} --dry-run`);

  running[2]?.child.kill();
  await running[2]?.done;
  assert.match(await ask("notify test mail --every-witness", 1), /w-a +ok.*w-b +ok.*w-c +FAILED/s);
});
