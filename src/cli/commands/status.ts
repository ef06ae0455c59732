/**
 * `pointsman status`: one witness's view of the cluster; with `--check` only the worst finding, for monitoring.
 *
 * With many groups, it first requests all of them in brief, then the few that are shown in full.
 */

import type { Command } from "commander";
import type { AdminConnection } from "../../client/connection.js";
import {
  type Refusal,
  refuse,
  type StatusFilter,
  type StatusReport,
  unknownGroupText,
} from "../../core/model/admin.js";
import { ensureFiltered, matchesGlob } from "../../core/model/status/status-filter.js";
import type { Deadline } from "../../io/net/deadline.js";
import { isGlob, isRefusal } from "../../protocol/admin/requests.js";
import { renderOutdated } from "../../text/leaderless.js";
import { FEW_GROUPS, overviewOf } from "../../text/overview.js";
import { problemsOf } from "../../text/problems/find.js";
import { problemsJson } from "../../text/problems/wording.js";
import { isLed } from "../../text/service.js";
import { renderShortStatus } from "../../text/short-status.js";
import { renderOverview, renderStatus } from "../../text/status.js";
import { type CheckResult, checkResult, checkStatus } from "../../text/summary.js";
import { type Cli, printable } from "../../text/terminal.js";
import { CliError } from "../exit-codes.js";
import { ask, cutOff, expectKind } from "../request/ask.js";
import { type ClientOptions, parseName, withClientOptions } from "../request/options.js";

interface StatusOptions extends ClientOptions {
  readonly problems: boolean;
  readonly site?: string;
  readonly all: boolean;
  readonly verbose: boolean;
  readonly linearizable: boolean;
  readonly check: boolean;
}

export function registerStatus(program: Command, cli: Cli): void {
  const command = program
    .command("status")
    .description("show which site serves each group, whether it could fail over, and what is wrong")
    .argument("[group]", "only this group, or those that match a pattern such as 'shop-*'")
    .option("--problems", "only groups with problems", false)
    .option("--site <site>", "only groups that are primary at this site, or moving from or to it", parseName)
    .option("--all", `show each group, even if there are more than ${FEW_GROUPS}`, false)
    .option("-v, --verbose", "also show the last switch, the databases, and what each witness sees", false)
    .option("--linearizable", "have a majority confirm that the answer is current", false)
    .option(
      "--check",
      "for monitoring: print one line with the worst finding, and exit 0 (ok), 1 (warning), 2 (critical) or 3 (unknown)",
      false,
    );
  withClientOptions(command).action(async (group: string | undefined, options: StatusOptions) => {
    const { site, problems } = options;
    const chosen = {
      ...(group === undefined ? {} : { groups: [group] }),
      ...(site === undefined ? {} : { site }),
    };
    if (options.check) {
      const result = await check(chosen, options);
      if (options.json) cli.json(result);
      else cli.out(`POINTSMAN ${result.state.toUpperCase()}: ${printable(result.message)}`);
      return cli.finish(result.exit);
    }
    const brevity = options.json || options.all ? {} : { briefAbove: FEW_GROUPS };
    const filter = { ...chosen, ...(problems ? { problems } : {}), ...brevity };
    const { answer } = await ask(options, cli.note, async (connection, deadline) => {
      const statusOf = asker(connection, deadline, options);
      // Scripts may rely on `status GROUP --json` to include the observations of the other groups.
      const isScript = options.json && !problems && site === undefined && /^[^*?]+$/.test(group ?? "");
      const whole = isScript ? await statusOf({}) : null;
      if (whole !== null && isRefusal(whole)) return whole;
      let status = await statusOf(filter);
      // Without a leader every group has a problem, whatever its old verdicts say.
      if (problems && !isRefusal(status) && !isLed(status))
        status = await statusOf({ ...chosen, ...brevity });
      if (isRefusal(status)) return status;
      const mistake = await checkFilter(filter, status, statusOf);
      if (mistake !== null) return mistake;
      if (whole !== null) return { status: { ...whole, groups: status.groups }, details: status };
      const groups = status.selection?.brief
        ? overviewOf(status).shown.map(({ example }) => example.group.id)
        : [];
      const details = groups.length === 0 ? status : await statusOf({ groups });
      return isRefusal(details) ? details : { status, details };
    });
    const { status, details } = answer;
    if (options.json)
      cli.json({ ...status, problems: problemsJson(problemsOf(status), status.clusterTimeMs) });
    else if (status.raft.outdated !== undefined) cli.out(renderOutdated(status, cli.paint));
    else if (!options.verbose) cli.out(renderShortStatus(status, details, cli.paint));
    else if (status.selection?.brief) cli.out(renderOverview(status, details, cli.paint));
    else cli.out(renderStatus(status, cli.paint));
  });
}

type Asker = (filter: StatusFilter) => Promise<StatusReport | Refusal>;

/** Asks one witness. Once it has sent all groups, later filters are applied to that answer. */
function asker(connection: AdminConnection, deadline: Deadline, { linearizable }: StatusOptions): Asker {
  let whole: StatusReport | null = null;
  return async (filter) => {
    if (whole !== null) return ensureFiltered(whole, filter);
    const isFiltered = Object.keys(filter).length > 0;
    // A witness would refuse a malformed name; to the user it is just an unknown group.
    const isSent = isFiltered && (filter.groups ?? []).every(isGlob);
    const request = { kind: "status", linearizable, ...(isSent ? { filter } : {}) } as const;
    const response = await connection.request(request, deadline.leftMs);
    if (response.kind === "refused") return response;
    const { status } = expectKind(response, "status");
    if (status.selection === undefined) whole = status;
    return isFiltered ? ensureFiltered(status, filter) : status;
  };
}

/** A misspelt name must not pass for "nothing is there", or "nothing is wrong". */
async function checkFilter(
  { groups, site }: StatusFilter,
  { selection, raft }: StatusReport,
  statusOf: Asker,
): Promise<Refusal | null> {
  // The name may be newer than this state.
  if (raft.outdated !== undefined) return null;
  if (selection?.unknownSite) return refuse("unknown_site", `no group has a site ${site}`);
  const [name] = groups ?? [];
  if (name === undefined || selection?.matching !== 0) return null;
  const all = await statusOf({ briefAbove: 0 });
  if (isRefusal(all)) return all;
  const known = all.groups.map(({ group }) => group.id);
  return known.some((id) => matchesGlob(name, id))
    ? null
    : refuse("unknown_group", unknownGroupText(name, known));
}

/** The worst finding. A partitioned witness knows no leader, so its report is used only if no other one answers. */
async function check(filter: StatusFilter, options: StatusOptions): Promise<CheckResult> {
  let leaderless: StatusReport | null = null;
  try {
    const { answer } = await ask<StatusReport>(
      options,
      () => undefined,
      async (connection, deadline) => {
        const statusOf = asker(connection, deadline, options);
        // A brief report has only the first of its warnings, which may not be the worst.
        const status = await statusOf({ ...filter, briefAbove: FEW_GROUPS });
        if (isRefusal(status)) return status;
        if (isLed(status)) return (await checkFilter(filter, status, statusOf)) ?? status;
        leaderless ??= status;
        return cutOff(status.witness);
      },
    );
    return checkStatus(answer);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    return leaderless === null ? checkResult("unknown", error.message) : checkStatus(leaderless);
  }
}
