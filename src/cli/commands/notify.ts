/** `pointsman notify`: adds, removes and tests the receivers of notifications. */
import { Argument, type Command } from "commander";
import type { NotifyTestReport } from "../../core/model/notify.js";
import { WEBHOOK_FORMATS } from "../../kinds/notifiers/webhook/spec.js";
import { columns } from "../../text/table.js";
import { type Cli, printable } from "../../text/terminal.js";
import type { AddOptions } from "../config/receivers.js";
import { EXIT } from "../exit-codes.js";
import { withClient } from "../request/ask.js";
import {
  type ClientOptions,
  parseName,
  withBy,
  withChangeOptions,
  withClientOptions,
} from "../request/options.js";

type Options = ClientOptions & { readonly by: string };
type Results = NotifyTestReport["results"];

const KINDS = ["mail", ...WEBHOOK_FORMATS.map((format) => (format === "json" ? "webhook" : format))];

export function registerNotify(program: Command, cli: Cli, user: string): void {
  const notify = program.command("notify").description("add, remove and test the receivers of notifications");
  registerAdd(notify, cli, user);

  const remove = notify
    .command("remove")
    .description("remove a receiver, and drop its undelivered messages")
    .argument("<receiver>", "its name", parseName);
  withChangeOptions(remove, user).action(async (receiver: string, options: Options) => {
    const { removeReceiver } = await import("../config/receivers.js");
    const version = await withClient(options, cli.note, (client) =>
      removeReceiver(client, receiver, options.by, cli),
    );
    if (options.json) cli.json({ receiver, version });
    else cli.out(`Removed the receiver ${receiver} (version ${version}).`);
  });

  const test = notify
    .command("test")
    .description("send a test message to each receiver, and show what it answered")
    .argument("[receivers...]", "only these receivers", (text: string, before: string[] = []) => [
      ...before,
      parseName(text),
    ])
    .option(
      "--every-witness",
      "send from each witness, since any of them may have to send notifications",
      false,
    );
  withClientOptions(withBy(test, user)).action(
    async (receivers: string[], options: Options & { everyWitness: boolean }) =>
      print(await sendTests(receivers, options.everyWitness, options, cli), {}, options, cli),
  );
}

function registerAdd(notify: Command, cli: Cli, user: string): void {
  const add = notify
    .command("add")
    .description("add a receiver, and send it a test message from every witness")
    .addArgument(new Argument("<kind>", "the channel").choices(KINDS))
    .argument(
      "[to...]",
      "mail addresses, a Telegram chat, or a webhook's or pager's URL that holds no secret",
    )
    .option("--name <name>", "the receiver's name; default: its kind", parseName)
    .option("--replace", "replace the receiver of that name", false)
    .option("--server <host>", "mail: the server, as host or host:port")
    .option("--security <how>", "mail: starttls (the default, port 587), tls (465) or none (25)")
    .option("--from <address>", "mail: the sender; default: pointsman at the first recipient's domain")
    .option("--user <name>", "mail: log in as this user; the secret is the password")
    .option("--secret-file <file>", "where each witness keeps the secret; default: in /etc/pointsman")
    .option("--sign-file <file>", "dingtalk, feishu: where each witness keeps the signing key")
    .option("--server-ca <file>", "where each witness keeps the server's CA, unless the system trusts it")
    .option("--events <a,b>", "only these events")
    .option("--groups <a,b>", "only these groups");
  withChangeOptions(add, user).action(
    async (kind: string, words: string[], given: Options & Omit<AddOptions, "name">) => {
      const { addReceiver, receiverOf } = await import("../config/receivers.js");
      const options = { name: kind, ...given };
      const { name } = options;
      const receiver = receiverOf(kind, words, options);
      const version = await withClient(options, cli.note, (client) =>
        addReceiver(client, receiver, options, cli),
      );
      if (!options.json) cli.out(`The receiver ${name} is in force (version ${version}). Test messages:`);
      print(await sendTests([name], true, options, cli), { receiver: name, version }, options, cli);
      if (cli.exit !== EXIT.ok)
        cli.note(
          `Remove the cause and repeat this command, with --replace if you change it${given.server && !given.security && !given.user ? " (a plain relay on port 25 needs --security none)" : ""}; or run \`pointsman notify remove ${name}\`.`,
        );
      else if (!options.json) cli.out("Next: pointsman status");
    },
  );
}

function print(results: Results, more: object, { json }: Options, cli: Cli): void {
  const ok = results.every((one) => one.ok);
  const rows = printable(results).map((one) => [
    one.receiver,
    `from ${one.witness}`,
    one.ok ? "ok" : "FAILED",
    one.message,
  ]);
  if (json) cli.json({ ok, ...more, results });
  else cli.out(columns(rows).join("\n"));
  if (!ok) cli.finish(EXIT.refused);
}

/** A witness that does not answer the others yields one failed result, for the receiver `*`. */
async function sendTests(
  receivers: string[],
  everyWitness: boolean,
  options: Options,
  cli: Cli,
): Promise<Results> {
  const { witness, results } = await withClient(options, cli.note, (client) =>
    client.testNotify({ receivers, by: options.by, everyWitness }),
  );
  return results.map((one) => ({ witness, ...one })).toSorted((a, b) => a.witness.localeCompare(b.witness));
}
