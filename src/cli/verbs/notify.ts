/** `pointsman notify test`: has a witness send a test message to the receivers, and shows what each answered. */
import type { Command } from "commander";
import type { NotifyTestReport } from "../../core/model/notify.js";
import { columns } from "../../text/table.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import { withClient } from "../request/ask.js";
import { type ClientOptions, parseName, withBy, withClientOptions } from "../request/options.js";

type Options = ClientOptions & { readonly by: string; readonly everyWitness: boolean };

/** Adds the verb and its subcommand. */
export function registerNotify(program: Command, cli: Cli, user: string): void {
  const command = program
    .command("notify")
    .description("test the receivers of notifications")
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
  withClientOptions(withBy(command, user)).action(async (receivers: string[], options: Options) => {
    const test = (address: readonly string[]): Promise<NotifyTestReport> =>
      withClient({ ...options, address }, cli.note, (client) =>
        client.testNotify({ receivers, by: options.by }),
      );
    const reports = options.everyWitness ? await testAll(options, cli, test) : [await test(options.address)];
    const results = reports.flatMap(({ witness, results }) => results.map((one) => ({ witness, ...one })));
    const ok = results.every((one) => one.ok);
    if (options.json) cli.json({ ok, results });
    else {
      const rows = printable(results).map((one) => [
        one.receiver,
        `from ${one.witness}`,
        one.ok ? "ok" : "FAILED",
        one.message,
      ]);
      cli.out(columns(rows).join("\n"));
    }
    if (!ok) cli.finish(EXIT.refused);
  });
}

/** An unreachable witness yields one failed result, for the receiver `*`. */
async function testAll(
  options: Options,
  cli: Cli,
  test: (address: readonly string[]) => Promise<NotifyTestReport>,
): Promise<NotifyTestReport[]> {
  const { members } = await withClient(options, cli.note, (client) => client.members());
  const voters = members.flatMap(({ member }) => (member.role === "voter" ? [member] : []));
  return Promise.all(
    voters.map(({ witness, admin }) =>
      test([admin]).catch((error: unknown) => {
        if (!(error instanceof CliError) || error.exit !== EXIT.unreachable) throw error;
        return { witness, results: [{ receiver: "*", ok: false, message: error.message }] };
      }),
    ),
  );
}
