/**
 * `pointsman unsafe-recover`: the last resort when a majority is permanently lost. Turns one surviving witness into a
 * single-witness cluster. Offline.
 */
import type { Command } from "commander";
import type { GroupState } from "../../core/model/state.js";
import { type Cli, printable } from "../../text/terminal.js";
import { plural } from "../../text/words.js";
import { LEAVE_OUT_EPOCHS } from "../recovery/new-directory.js";
import type { RecoverOptions, Survivor } from "../recovery/unsafe-recover.js";

export function registerUnsafeRecover(program: Command, cli: Cli): void {
  program
    .command("unsafe-recover")
    .description(
      "last resort if `takeover` is not possible: turn one survivor into a single-witness cluster (offline, loses data)",
    )
    .requiredOption(
      "--data <directory>",
      "data directory of the survivor; the old one is kept as DIRECTORY.before-recover",
    )
    .requiredOption("--witness <id>", "the surviving witness")
    .requiredOption(
      "--config <file>",
      "configuration with a higher `version`, in which the survivor is the only witness",
    )
    .requiredOption("--cluster <name>", "name of the cluster, to make sure that it is the right one")
    .option("--committed-only", "drop the entries that the survivor does not know to be committed", false)
    .option(LEAVE_OUT_EPOCHS.flags, LEAVE_OUT_EPOCHS.text, LEAVE_OUT_EPOCHS.parse, LEAVE_OUT_EPOCHS.standard)
    .option("--i-accept-data-loss", "perform the recovery; without this, only show what would be done", false)
    .option("--json", "print machine-readable JSON", false)
    .action(async (options: RecoverOptions & { readonly json: boolean }) => {
      const { recover } = await import("../recovery/unsafe-recover.js");
      const recovered = await recover(options, (survivor) => {
        for (const line of renderSurvivor(survivor, options)) cli.note(printable(line));
      });
      const { summary, data, kept, index, node } = recovered;
      if (options.json) cli.json({ ...summary, data, kept, index, node });
      else
        cli.out(
          `${printable(data)}: ${options.witness} is a cluster of its own now. The old directory is ${printable(kept)}`,
        );
      cli.note(
        "Next: move the data directories of all other witnesses aside, start this one, and add the others again (docs/incidents/restore.md).",
      );
    });
}

/**
 * What `pointsman unsafe-recover` prints before it changes anything: where the survivor's log ends, what is known about
 * each group, and what may be lost.
 */
export function renderSurvivor(
  { state, summary, recovering }: Survivor,
  { cluster, witness, committedOnly, leaveOutEpochs }: RecoverOptions,
): string[] {
  const { lastIndex, lastTerm, term, commit, uncommitted } = summary;
  const fate = committedOnly ? "dropped (--committed-only)" : "kept";
  return [
    `The log of ${witness} in cluster ${cluster} ends at index ${lastIndex}, term ${lastTerm}. It knows that everything up to index ${commit} was decided; the highest term that it saw is ${term}.`,
    ...(uncommitted === 0
      ? []
      : [
          `${plural(uncommitted, "entry", "entries")} after that may or may not have been decided, and will be ${fate}.`,
        ]),
    ...(recovering === null
      ? []
      : [
          `This disk has itself lost entries that it had acknowledged, up to index ${recovering.ackedIndex}: ${recovering.reason}`,
        ]),
    ...Object.values(state.groups).map((group) => groupLine(group, leaveOutEpochs)),
    "Whatever the other witnesses decided after the end of this log is lost, even if it was acknowledged and carried out.",
  ];
}

function groupLine(
  { id, ticket, lastEpoch, plan, mode, holdReason }: GroupState,
  leaveOutEpochs: number,
): string {
  const parts = [
    ticket.site === null
      ? "no primary yet"
      : `ticket ${ticket.status} by site ${ticket.site} (epoch ${ticket.epoch})`,
    plan === null
      ? "no switch yet"
      : `last switch: ${plan.kind} to ${plan.to} (epoch ${plan.epoch}), ${plan.status}`,
    `its epochs will continue after ${lastEpoch + leaveOutEpochs}`,
    ...(mode === "hold" ? [`on hold: ${holdReason ?? "no reason was kept"}`] : []),
  ];
  return `Group ${id}: ${parts.join("; ")}`;
}
