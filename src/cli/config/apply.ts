/** The steps of `config apply`: run the trial, show it, confirm, apply, and wait until the change has propagated. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import { Deadline } from "../../io/net/deadline.js";
import type { ConfigTrial } from "../../protocol/admin/wire-config.js";
import { formatProblem } from "../../schema/problem.js";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { CliError, calledOffError, EXIT, usageError } from "../exit-codes.js";
import { renderTrial, renderVersion } from "../render/config-change.js";
import { withClient } from "../request/ask.js";
import { confirmed } from "../request/confirm.js";
import type { ChangeOptions } from "../request/options.js";
import { readOrThrow } from "./read-text.js";

export interface ApplyOptions extends ChangeOptions {
  readonly dryRun: boolean;
  readonly yes: boolean;
  readonly despiteTrial: boolean;
  readonly allowInterruption: boolean;
  readonly ifVersion?: number;
  /** Unit: ms. */
  readonly wait: number;
  readonly reason?: string;
}

const POLL_MS = 100;

export async function applyFile(file: string, options: ApplyOptions, cli: Cli): Promise<void> {
  requireAnswer(options, file === "-");
  const document = await readOrThrow(file);
  await withClient(options, cli.note, (client) =>
    apply(client, document, file, { ...options, mayBeOutdated: options.ifVersion === undefined }, cli),
  );
}

export async function applyVersion(version: number, options: ApplyOptions, cli: Cli): Promise<void> {
  requireAnswer(options, false);
  const { fetchConfigText } = await import("./documents.js");
  const reason =
    `back to version ${version}${options.reason === undefined ? "" : `: ${options.reason}`}`.slice(0, 500);
  await withClient(options, cli.note, async (client) => {
    // After a takeover, a new configuration must leave out the witnesses that have not rejoined.
    const awaited = (await client.members()).members.flatMap((one) =>
      one.rejoins ? one.member.witness : [],
    );
    const { document } = await fetchConfigText(client, version, undefined, awaited);
    await apply(client, document, `version ${version}`, { ...options, reason, isEdit: true }, cli);
  });
}

export function requireAnswer({ yes, dryRun, json }: ApplyOptions, readsInput: boolean): void {
  if (yes || dryRun || (process.stdin.isTTY && !json && !readsInput)) return;
  throw usageError("cannot ask for confirmation here: add --yes to apply it, or --dry-run to only try it");
}

async function apply(
  client: AdminClient,
  document: string,
  file: string,
  options: ApplyOptions & { readonly mayBeOutdated?: boolean; readonly isEdit?: boolean },
  cli: Cli,
): Promise<void> {
  const { by, reason, despiteTrial, allowInterruption, ifVersion = null, isEdit = false, json } = options;
  const say = (text: string): void => (json ? undefined : cli.out(text));
  const request = { document, isEdit, by, reason, despiteTrial, allowInterruption };
  const trial = await client.tryConfig({ ...request, baseVersion: ifVersion });
  requireValid(trial, file);
  const { baseVersion, refusal } = trial;
  const inForce = (await client.getConfig()).versions.find(({ version }) => version === baseVersion);
  say(renderTrial(trial, inForce, cli.paint));
  if (options.mayBeOutdated && trial.differences.length > 0) {
    const { outdatedWarning } = await import("./outdated.js");
    const warning = await outdatedWarning(client, { file, document, by }, cli.paint);
    if (warning !== null) cli.note(warning);
  }
  if (refusal !== null) {
    const { needsOf, renderNeeds } = await import("./needs.js");
    const needs = needsOf(document, trial);
    if (needs.length > 0) cli.note(renderNeeds(needs));
    throw refusalError(refusal, trial);
  }
  if (trial.unchanged || options.dryRun) {
    if (json) cli.json({ changed: false, version: baseVersion, trial });
    else say(trial.unchanged ? "nothing to apply" : "dry run: nothing was changed");
    return;
  }
  const version = baseVersion + 1;
  if (!options.yes && !(await confirmed(`Apply this as version ${version}? [y/N] `)))
    throw calledOffError("nothing was changed");
  const { index } = await client.applyConfig({ ...request, baseVersion }).catch(async (error: unknown) => {
    if (!(error instanceof AdminError) || error.code !== "config_changed") throw error;
    const since = (await client.getConfig({ linearizable: true })).versions.filter(
      (one) => one.version > baseVersion,
    );
    const lines = since.map((one) => renderVersion(one, cli.paint));
    const message = [
      error.message,
      ...lines,
      "Merge that change into your file, and apply the file again.",
    ].join("\n");
    throw new CliError(EXIT.refused, error.code, message, { since });
  });
  say(`version ${version} is in force`);
  const behind = await waitForAll(client, version, trial, options.wait);
  const result = { changed: true, version, index, ...behind, trial };
  if (trial.needsRestart.length > 0)
    say(`restart the witnesses one by one for ${listed(trial.needsRestart)}`);
  const open = [
    ...(behind.witnessesBehind.length === 0
      ? []
      : [`these witnesses have not confirmed it yet: ${listed(behind.witnessesBehind)}`]),
    ...behind.recordsBehind
      .slice(0, 5)
      .map(({ group, why }) => `the records of ${group} are not written yet: ${why}`),
  ];
  if (open.length > 0)
    throw new CliError(
      EXIT.unknown,
      "still_running",
      `version ${version} is in force, but ${open.join("; ")}`,
      result,
    );
  if (json) cli.json(result);
  else say("every witness uses this version, and the DNS records match it");
}

/** Throws `CliError` if the witness found errors in the configuration, which is called `file`. */
export function requireValid(trial: ConfigTrial, file: string): void {
  const errors = trial.errors.map((problem) => ({ ...problem, file }));
  if (errors[0] !== undefined)
    throw new CliError(EXIT.config, errors[0].code, errors.map(formatProblem).join("\n"), { errors });
}

export function refusalError(
  { code, message }: NonNullable<ConfigTrial["refusal"]>,
  trial: ConfigTrial,
): CliError {
  const remedy = code === "trial_failed" ? ". Correct that, or add --despite-trial if it is expected" : "";
  return new CliError(EXIT.refused, code, `${message}${remedy}`, { trial });
}

interface Behind {
  readonly witnessesBehind: readonly string[];
  readonly recordsBehind: readonly { readonly group: string; readonly why: string }[];
}

/** What still lacks the version once all witnesses that answered in the trial have it, or at the timeout. */
export async function waitForAll(
  client: AdminClient,
  version: number,
  { silent }: ConfigTrial,
  waitMs: number,
): Promise<Behind> {
  const deadline = Deadline.in(waitMs);
  let behind: Behind = { witnessesBehind: ["any witness"], recordsBehind: [] };
  for (;;) {
    try {
      const report = await client.getConfig();
      const witnessesBehind = report.witnesses
        .filter((one) => (one.version ?? 0) < version)
        .map(({ witness }) => witness);
      const recordsBehind = report.outdated.map(({ group, problem }) => ({
        group,
        why: problem ?? "the leader is still writing them",
      }));
      behind = { witnessesBehind, recordsBehind };
      const pathExists =
        report.version >= version && witnessesBehind.every((witness) => silent.includes(witness));
      if (pathExists && recordsBehind.length === 0) return behind;
    } catch (error) {
      // The change is committed, and the witness that was asked may come back.
      if (!(error instanceof AdminError)) throw error;
    }
    if (deadline.leftMs === 0) return behind;
    await sleep(POLL_MS);
  }
}
