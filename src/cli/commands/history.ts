/**
 * `pointsman history [GROUP]`: the newest decisions and outcomes, or a page of them from a position in the log.
 * `--details` and `--json` have every audit record. With `--moves`, the group's last moves, which are kept for longer.
 */

import { type Command, InvalidArgumentError, Option } from "commander";
import { describeLoss } from "../../core/model/database/text.js";
import { MOVES_MAX, type Move, type MoveStep } from "../../core/model/move.js";
import { fieldsOf } from "../../core/model/old-records.js";
import { planName } from "../../core/model/plan-text.js";
import type { AuditRecord } from "../../core/model/state.js";
import { describeAwaited, describeOutage } from "../../core/model/status/move-outage.js";
import { historyAnswer } from "../../protocol/admin/history.js";
import { HISTORY_LIMIT_MAX, type HistoryQuery, type Place } from "../../protocol/admin/requests.js";
import type { HistoryPage } from "../../protocol/admin/wire.js";
import { renderRecords } from "../../text/record.js";
import { columns, indent } from "../../text/table.js";
import { type Cli, type Paint, printable } from "../../text/terminal.js";
import { instant, span } from "../../text/words.js";
import { usageError } from "../exit-codes.js";
import { ask, askRequest } from "../request/ask.js";
import { type ClientOptions, parseName, parsePlace, withClientOptions } from "../request/options.js";

interface HistoryOptions extends ClientOptions {
  readonly since?: Place;
  readonly limit: number;
  readonly details: boolean;
  readonly moves: boolean;
}

export function registerHistory(program: Command, cli: Cli): void {
  const command = program
    .command("history")
    .description("show decisions and outcomes, oldest first (--json: every record, one per line)")
    .argument("[group]", "only this group", parseName)
    .option(
      "--since <index>",
      "only records after this log index, or after this record (such as 4711.2)",
      parsePlace,
    )
    .option("-n, --limit <count>", "maximum number of records", parseLimit, 100)
    .option("-d, --details", "also show observations, every step, evidence and hook output", false)
    .addOption(
      new Option(
        "--moves",
        `show the last ${MOVES_MAX} moves of the group with their steps instead; they are kept for longer`,
      )
        .default(false)
        .conflicts(["since", "details"]),
    );
  withClientOptions(command).action(async (group: string | undefined, options: HistoryOptions) => {
    if (options.moves) return await showMoves(group, options, cli);
    const { since = null, limit, details } = options;
    const isWhole = details || options.json;
    // The limit counts the records that are shown, and a witness cannot select those.
    const query = { group: group ?? null, since, limit: isWhole ? limit : HISTORY_LIMIT_MAX };
    const { answer } = await ask(options, cli.note, async (connection, deadline) => {
      const found = await connection.history(query, deadline.leftMs);
      if (group === undefined || !("records" in found) || found.records.length > 0) return found;
      // Distinguish "nothing happened" from "there is no such group".
      const known = await connection.request({ kind: "explain", group }, deadline.leftMs);
      return known.kind === "refused" ? known : found;
    });
    const page = isWhole ? answer : mainRecords(answer, { ...query, limit });
    if (page.truncatedBeforeIndex !== null)
      cli.note(
        `older records were dropped; the oldest one left is #${page.truncatedBeforeIndex}. The last moves are kept: pointsman history ${group ?? "GROUP"} --moves`,
      );
    if (options.json) for (const record of page.records) cli.json(record);
    else for (const line of renderRecords(page.records, { details, paint: cli.paint })) cli.out(line);
    if (answer.records.length === 0)
      cli.note(group === undefined ? "no records" : `no records of group ${group}`);
    if (page.more) cli.note(moreRemark(since === null, page.records));
    if (!isWhole && answer.records.some(isDetail))
      cli.note("to see each witness's observations and every step too, add --details");
  });
}

/** The page that `query` asks for, of those among `all` records that are no details. */
function mainRecords(all: HistoryPage, query: HistoryQuery): HistoryPage {
  const { records, more } = historyAnswer(
    all.records.filter((record) => !isDetail(record)),
    query,
  );
  const reachesBack = query.since !== null || !more;
  return { records, more, truncatedBeforeIndex: reachesBack ? all.truncatedBeforeIndex : null };
}

function isDetail(record: AuditRecord): boolean {
  const { kind } = record;
  if (kind === "step_finished") return fieldsOf(record).result === "done";
  return kind === "step_begun" || (kind === "observation" && fieldsOf(record).witness !== undefined);
}

async function showMoves(group: string | undefined, options: HistoryOptions, cli: Cli): Promise<void> {
  if (group === undefined) throw usageError("--moves needs a group: pointsman history GROUP --moves");
  const { report } = await askRequest(options, cli.note, { kind: "moves", group }, "moves");
  const moves = report.moves.slice(-options.limit);
  if (options.json) for (const move of moves) cli.json(move);
  else for (const line of renderMoves(moves, cli.paint)) cli.out(line);
  if (moves.length === 0) cli.note(`no moves of group ${group} are kept`);
}

function moreRemark(areNewest: boolean, shown: readonly AuditRecord[]): string {
  if (areNewest)
    return `these are the newest ${shown.length}. For older ones: --limit ${HISTORY_LIMIT_MAX}, or --since 0 to begin with the oldest`;
  const last = shown.at(-1);
  return last === undefined
    ? "there are more"
    : `there are more: continue with --since ${last.index}.${last.seq}`;
}

function parseLimit(text: string): number {
  const value = /^\d{1,4}$/.test(text) ? Number(text) : 0;
  if (value < 1 || value > HISTORY_LIMIT_MAX)
    throw new InvalidArgumentError(`Give a number from 1 to ${HISTORY_LIMIT_MAX}.`);
  return value;
}

/** The output of `--moves`: each move's time, kind, reason and steps, oldest first. */
export function renderMoves(moves: readonly Move[], paint: Paint): string[] {
  return printable(moves).flatMap((move, at) => {
    const { kind, from, to, by, reason, endReason, steps } = move;
    const what = `${planName(kind)} ${from ?? "(none)"} → ${to}, by ${by}`;
    return [
      ...(at === 0 ? [] : [""]),
      `${paint.dim(instant(move.startedWallMs))}  ${what}: ${formatResult(move, paint)}`,
      `  because ${reason}`,
      ...(move.outage === undefined ? [] : [`  ${describeOutage(move.outage)}`]),
      ...(move.outage?.waits ?? []).map((wait) => `  waited ${span(wait.ms)} for ${describeAwaited(wait)}`),
      ...(move.loss === undefined ? [] : [`  ${describeLoss(move.loss)}`]),
      ...(endReason === null ? [] : [paint.red(`  ${endReason}`)]),
      ...indent(columns(steps.map((step) => stepCells(step, move.startedAtMs))), 2),
    ];
  });
}

function formatResult({ status, startedAtMs, endedAtMs }: Move, paint: Paint): string {
  const took = span(endedAtMs - startedAtMs);
  if (status === "done") return `${paint.green("done")} in ${took}`;
  return `${paint.red(status === "rolled_back" ? "rolled back" : status)} after ${took}`;
}

function stepCells(record: MoveStep, startedAtMs: number): string[] {
  const { step, status, attempt, begunAtMs, finishedAtMs, code } = record;
  if (begunAtMs === null) return [step, "not begun"];
  const outcome = `${status === "begun" ? "no outcome" : status}${code === null ? "" : ` [${code}]`}`;
  const begun = `${attempt > 1 ? `attempt ${attempt} ` : ""}began after ${span(begunAtMs - startedAtMs)}`;
  return [step, outcome, finishedAtMs === null ? begun : `${begun}, took ${span(finishedAtMs - begunAtMs)}`];
}
