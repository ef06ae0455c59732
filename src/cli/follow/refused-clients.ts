/** Warns of a planned move that would serve nobody, or has served nobody. Neither warning changes an exit code. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AdminClient } from "../../client/admin-client.js";
import { AdminError } from "../../client/error.js";
import type { GroupReport, StatusReport } from "../../core/model/admin.js";
import type { Plan } from "../../core/model/state.js";
import { type ClientStatus, PART_CHECKS } from "../../core/model/status/clients.js";
import { type Obstacle, type Readiness, refusesClients } from "../../core/model/status/readiness.js";
import { Deadline } from "../../io/net/deadline.js";
import { type Cli, printable } from "../../text/terminal.js";
import { span } from "../../text/words.js";
import { calledOffError } from "../exit-codes.js";
import { confirmed } from "../request/confirm.js";

const POLL_MS = 200;
/** The witnesses need 10 s of failures to call a group not served. Unit: ms. */
const VERDICT_MS = 15_000;
/** The check proves nothing before the TTL has passed, but a longer one is not waited for. Unit: ms. */
const CACHE_MAX_MS = 15_000;

/** The known reasons why `site` would refuse clients. */
export function refusalsAt(site: string, readiness: Readiness | undefined): readonly Obstacle[] {
  const { obstacles = [], warnings = [], to } = readiness ?? {};
  return [...obstacles, ...warnings].filter((one) => refusesClients(one) && (one.site ?? to) === site);
}

/** Prints the reasons. A person at a terminal may then call the move off, which throws `CliError`. */
export async function askDespite(refusals: readonly Obstacle[], json: boolean, cli: Cli): Promise<void> {
  for (const { message } of refusals) cli.note(printable(`warning: ${message}`));
  if (refusals.length === 0 || json || !process.stdin.isTTY) return;
  if (!(await confirmed("Clients may be refused there. Move anyway? [y/N] ")))
    throw calledOffError("nothing was moved");
}

/** Null: no witness answers. */
export function statusOn(client: AdminClient, group: string): Promise<StatusReport | null> {
  return client
    .status({ filter: { groups: [group] } })
    .catch((error: unknown) => (error instanceof AdminError ? null : Promise.reject(error)));
}

export async function reportOn(client: AdminClient, group: string): Promise<GroupReport | null> {
  return (await statusOn(client, group))?.groups.find((one) => one.group.id === group) ?? null;
}

/** Waits briefly for the `client` check after a finished move, and prints the way back unless it passes. */
export async function warnUnlessServed(
  client: AdminClient,
  plan: Plan,
  limitMs: number,
  cli: Cli,
): Promise<void> {
  const { group, from, to } = plan;
  let report = await reportOn(client, group);
  if (report === null)
    return cli.note(`warning: no witness says whether clients are served. See \`pointsman status ${group}\``);
  if (report.clients === undefined || !hasClientCheck(report.clients)) return;
  const cacheMs = report.cacheMs ?? 0;
  if (cacheMs > Math.min(limitMs, CACHE_MAX_MS))
    return cli.note(
      `DNS caches may lead clients to the old site for ${span(cacheMs)}. To see that they are served afterwards: pointsman status ${group}`,
    );
  const deadline = Deadline.in(Math.min(limitMs, cacheMs + VERDICT_MS));
  let { clients } = report;
  while (clients.state !== "not_served") {
    if (hasPassedSince(clients, (plan.endedAtMs ?? 0) + cacheMs)) return cli.progress("");
    if (deadline.leftMs === 0) break;
    cli.progress("waiting for the client check");
    await sleep(POLL_MS);
    report = await reportOn(client, group);
    // A later move makes the way back obsolete.
    if (report !== null && report.group.lastEpoch > plan.epoch) return cli.progress("");
    clients = report?.clients ?? clients;
  }
  const back = from === null ? "" : `\nTo move it back: pointsman switchover ${group} --to ${from} --wait`;
  const finding = clients.state === "not_served" ? "are NOT SERVED" : "may not be served";
  cli.note(`warning: clients ${finding} at ${to}: ${printable(clients.message)}${back}`);
}

/** A witness that has just started has no measurement yet, but names the check. */
export function hasClientCheck({ check, measured }: Pick<ClientStatus, "check" | "measured">): boolean {
  const parts = Object.values(PART_CHECKS);
  return measured !== undefined || check.split(", ").some((one) => one !== "" && !parts.includes(one));
}

/** Whether clients are served, by results from after that cluster time. */
function hasPassedSince({ state, measured }: ClientStatus, sinceMs: number): boolean {
  if (state !== "served" || measured === undefined) return false;
  const { untilMs, intervalMs, outages } = measured;
  // A witness that cannot reach the address relies on the others, whose opinions change after two failures.
  const lagMs = outages.at(-1)?.untilMs === null ? 2 * intervalMs : 0;
  return untilMs > sinceMs + lagMs;
}
