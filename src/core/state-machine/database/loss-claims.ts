/**
 * What a switch claims to have lost: the basis of that claim, and its correction by the old primary's rejoin. Also what
 * a source has lost without a switch.
 */
import type { Epoch, SiteId } from "../../base/ids.js";
import { agentsAt } from "../../model/agents/lease.js";
import { findGroup, type GroupConfig } from "../../model/config.js";
import { type DataLoss, type Diverged, hasDrained, mayHaveLost } from "../../model/database/data.js";
import type { ResumedCommand } from "../../model/database/resumed.js";
import {
  type ComparedCommand,
  isReported,
  isUnreported,
  type ReportedFinding,
  replacedIn,
} from "../../model/database/set-aside.js";
import { describeLoss, formatBytes, formatTransactions } from "../../model/database/text.js";
import { lookup } from "../../model/group.js";
import { FIELDS_VERSION, logVersionOf, SET_ASIDE_VERSION } from "../../model/log/log-version.js";
import { movesOf, writeMove } from "../../model/move.js";
import type { GroupState, Plan, State } from "../../model/state.js";
import { type AuditEvent, auditEvent, type Change, refused, withFields, withGroup } from "../change.js";

/** Findings kept for each agent of a site. One is not enough, because a restored host reports an earlier one again. */
const FINDINGS_KEPT = 8;

/** The loss of a plan that gets the ticket now. If nothing is lost, `basis` says why. */
export function withBasis(state: State, { source }: GroupState, plan: Plan, loss: DataLoss): DataLoss {
  if (logVersionOf(state) < SET_ASIDE_VERSION || mayHaveLost(loss)) return loss;
  return { ...loss, basis: hasDrained(plan, source) ? "drained" : "synced" };
}

/** Records the present source as a former one. Call it just before the ticket's site becomes the source. */
export function withSourceReplaced(state: State, group: GroupState): GroupState {
  const { source, ticket, formerSources = [] } = group;
  if (logVersionOf(state) < SET_ASIDE_VERSION || source === undefined) return group;
  const others = formerSources.filter(({ site }) => site !== ticket.site && site !== source.site);
  return { ...group, formerSources: [...others, { site: source.site, epoch: ticket.epoch }] };
}

/** `DataSource.covers`, for the source that the running plan is about to make. Older log versions have no `basis`. */
export function coveredBySwitch({ source, plan }: GroupState): readonly SiteId[] {
  if (plan?.loss?.basis === undefined || !source?.synced.includes(plan.to)) return [];
  return [source.site, ...source.synced, ...(source.covers ?? [])];
}

export function compared(state: State, { group: id, site, diverged, isIntact }: ComparedCommand): Change {
  const before = lookup(state.groups, id);
  const config = state.config === null ? undefined : findGroup(state.config, id);
  if (before === undefined || config?.data === undefined) return refused(`group ${id} has no data`);
  const { formerSources = [] } = before;
  const group = { ...before, formerSources: formerSources.filter((one) => one.site !== site) };
  const epoch = replacedIn(before, site) ?? null;
  const claim = [group.plan, ...movesOf(group)].find((move) => move?.epoch === epoch)?.loss;
  const lossEvent = (message: string, result: string): AuditEvent => ({
    ...auditEvent("loss", id, message),
    epoch,
    fields: { result, site },
  });
  if (diverged === undefined) {
    const cleared = isIntact && claim && mayHaveLost(claim) && { ...claim, setAside: { transactions: 0 } };
    if (!cleared) return withGroup(state, group);
    const news = `the switch of ${id} from ${site} has lost nothing: ${describeLoss(cleared)}`;
    const events = logVersionOf(state) < FIELDS_VERSION ? [] : [lossEvent(news, "none")];
    return withGroup(state, withLoss(group, epoch, cleared), ...events);
  }
  if (!isUnreported(before, site, diverged)) return refused("this finding is in the history already");

  const reported = findingsWith(config, before, { site, id: diverged.id });
  const loss = claim && { ...claim, setAside: { transactions: diverged.transactions } };
  const finding =
    loss === undefined
      ? `site ${site} of ${id} had ${formatTransactions(diverged)} that the primary lacks, possibly acknowledged`
      : `correction to the switch of ${id} from ${site}: ${describeLoss(loss)}`;
  const changes = diverged.tables === undefined ? "" : ` They changed ${diverged.tables}.`;
  const message = `${finding}.${changes} ${describeFate(id, site, diverged)}`;
  return withGroup(
    state,
    { ...(loss === undefined ? group : withLoss(group, epoch, loss)), toldFindings: reported },
    lossEvent(message, "set_aside"),
  );
}

export function resumed(state: State, command: ResumedCommand): Change {
  const { site, id, bytes } = command;
  const group = lookup(state.groups, command.group);
  const config = state.config === null ? undefined : findGroup(state.config, command.group);
  if (group === undefined || config?.data === undefined) return refused(`group ${command.group} has no data`);
  if (isReported(group, command)) return refused("this loss is in the history already");
  const message = `the database of ${group.id} at ${site} has resumed without ${formatBytes(bytes)} of the log that it had, which \`data.loss\` allows: acknowledged writes may be lost`;
  return withGroup(
    state,
    { ...group, toldFindings: findingsWith(config, group, { site, id }) },
    withFields(auditEvent("loss", group.id, message), { result: "resumed", site }),
  );
}

function findingsWith(
  config: GroupConfig,
  { toldFindings = [] }: GroupState,
  finding: ReportedFinding,
): readonly ReportedFinding[] {
  const { site } = finding;
  const own = [...toldFindings.filter((one) => one.site === site), finding];
  return [
    ...toldFindings.filter((one) => one.site !== site),
    ...own.slice(-FINDINGS_KEPT * agentsAt(config, site).length),
  ];
}

function withLoss(group: GroupState, epoch: Epoch | null, loss: DataLoss): GroupState {
  const { plan } = group;
  return {
    ...group,
    plan: plan?.epoch === epoch ? { ...plan, loss } : plan,
    moves: movesOf(group).map((move) => writeMove(move.epoch === epoch ? { ...move, loss } : move)),
  };
}

function describeFate(group: string, site: SiteId, { transactions, keptIn, isWaiting }: Diverged): string {
  if (isWaiting) return `The rejoin of ${site} waits for your decision: see \`pointsman status ${group}\``;
  // What could not be counted stays in the data directory until that is replaced.
  const place = transactions === null ? `; \`pointsman status ${group}\` shows where` : ` in ${keptIn}`;
  return `The rejoin of ${site} sets this data aside${place}`;
}
