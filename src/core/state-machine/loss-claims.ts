/** What a switch claims to have lost: the basis of that claim, and its correction by the old primary's rejoin. */
import type { Epoch, SiteId } from "../base/ids.js";
import { findGroup } from "../model/config.js";
import { type DataLoss, type Diverged, hasDrained, mayHaveLost } from "../model/data.js";
import { describeLoss, formatTransactions } from "../model/data-text.js";
import { lookup } from "../model/group.js";
import { agentsAt } from "../model/lease.js";
import { logVersionOf, SET_ASIDE_VERSION } from "../model/log-version.js";
import { movesOf, writeMove } from "../model/move.js";
import { type ComparedCommand, isUnreported, replacedIn } from "../model/set-aside.js";
import type { GroupState, Plan, State } from "../model/state.js";
import { type Change, refused, withGroup } from "./change.js";

/** For each agent of a site. More than one, because a restored host reports an earlier finding again. */
const FINDINGS_KEPT = 8;

/** The loss of a plan that gets the ticket now. If that is none, it says why. */
export function withBasis(state: State, { source }: GroupState, plan: Plan, loss: DataLoss): DataLoss {
  if (logVersionOf(state) < SET_ASIDE_VERSION || mayHaveLost(loss)) return loss;
  return { ...loss, basis: hasDrained(plan, source) ? "drained" : "synced" };
}

/** To be called when the ticket's site is about to become the source. */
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

export function compared(state: State, { group: id, site, diverged }: ComparedCommand): Change {
  const before = lookup(state.groups, id);
  const config = state.config === null ? undefined : findGroup(state.config, id);
  if (before === undefined || config?.data === undefined) return refused(`group ${id} has no data`);
  const { formerSources = [], toldFindings = [] } = before;
  const group = { ...before, formerSources: formerSources.filter((one) => one.site !== site) };
  if (diverged === undefined) return withGroup(state, group);
  if (!isUnreported(before, site, diverged)) return refused("this finding is in the history already");

  const own = [...toldFindings.filter((one) => one.site === site), { site, id: diverged.id }];
  const reported = [
    ...toldFindings.filter((one) => one.site !== site),
    ...own.slice(-FINDINGS_KEPT * agentsAt(config, site).length),
  ];
  const epoch = replacedIn(before, site) ?? null;
  const claim = [group.plan, ...movesOf(group)].find((move) => move?.epoch === epoch)?.loss;
  const loss = claim && { ...claim, setAside: { transactions: diverged.transactions } };
  const finding =
    loss === undefined
      ? `site ${site} of ${id} had ${formatTransactions(diverged)} that the primary lacks, possibly acknowledged`
      : `correction to the switch of ${id} from ${site} (epoch ${epoch}): ${describeLoss(loss)}`;
  const message = `${finding}. ${describeFate(id, site, diverged)}`;
  return withGroup(
    state,
    { ...(loss === undefined ? group : withLoss(group, epoch, loss)), toldFindings: reported },
    { kind: "note", group: id, epoch, step: null, message, detail: [] },
  );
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
