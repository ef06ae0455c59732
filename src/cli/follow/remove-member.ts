/** Removes a witness, and says first what that costs each group. */
import { witnessId } from "../../core/base/ids.js";
import { type Cost, costLines, costsOfRemoval } from "../../text/absence.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError, EXIT } from "../exit-codes.js";
import { printAccepted } from "../render/accepted.js";
import { withClient } from "../request/ask.js";
import type { AskOptions, ChangeOptions } from "../request/options.js";
import { askWrite } from "../request/write.js";

/** The costs only inform, so a removal does not wait long for them. Unit: ms. */
const COSTS_MS = 2000;

/** Throws `CliError` unless the removal is accepted. */
export async function removeMember(
  witness: string,
  options: ChangeOptions & { readonly force: boolean },
  cli: Cli,
): Promise<void> {
  const { by, force, json } = options;
  const briefly = { ...options, timeout: Math.min(options.timeout, COSTS_MS) };
  const costs = await askCosts(witness, briefly, () => undefined).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    return null;
  });
  for (const line of linesOf(witness, costs ?? [])) cli.note(line);
  const accepted = await askWrite(
    { kind: "member_remove", witness: witnessId(witness), force, by },
    options,
    cli,
  );
  const { index, epoch, message } = accepted;
  if (json) cli.json({ index, epoch, message, costs });
  else printAccepted(accepted, options, cli);
  if (costs === null)
    cli.note("What this costs the groups could not be told beforehand: see `pointsman status`.");
}

/** The dry run. Throws `CliError`. */
export async function previewRemoval(witness: string, options: ChangeOptions, cli: Cli): Promise<void> {
  const costs = await askCosts(witness, options, cli.note);
  if (options.json) return cli.json({ costs });
  const lines =
    costs.length === 0 ? [`Removing ${witness} costs no group anything.`] : linesOf(witness, costs);
  cli.out([...lines, `Nothing was changed. To do it: pointsman members remove ${witness}`].join("\n"));
}

async function askCosts(witness: string, options: AskOptions, note: (text: string) => void): Promise<Cost[]> {
  const status = await withClient(options, note, (client) => client.status({ linearizable: true }));
  const names = new Set(status.members.map(({ member }): string => member.witness));
  if (names.has(witness)) return costsOfRemoval(status, witness);
  const message = `there is no witness ${witness}; the members are ${[...names].join(", ")}`;
  throw new CliError(EXIT.refused, "unknown_witness", message);
}

function linesOf(witness: string, costs: readonly Cost[]): string[] {
  return printable(costLines(`Without ${witness}:`, costs));
}
