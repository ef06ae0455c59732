/**
 * Applies all commands of one log entry. The state is the same as from `apply`, command by command, but each command
 * costs only the group that it names: it is applied to a state that has no other group and no history, and the record
 * of all groups and the history are copied once for the entry.
 */
import type { LogIndex, Term } from "../base/ids.js";
import { lookup } from "../model/group.js";
import { type Envelope, groupOfCommand } from "../model/log/command.js";
import { type AuditRecord, type GroupState, HISTORY_MAX, type State } from "../model/state.js";
import { type Applied, apply } from "./apply.js";
import { assertInvariants } from "./invariants.js";

/** What one command of an entry did. */
export interface AppliedCommand extends Omit<Applied, "state"> {
  /** The state of the command's group afterwards; null if it names no existing group. */
  readonly group: GroupState | null;
}

/** The state after the entry, and what each command did. Throws `InvariantError` as `assertInvariants` does. */
export function applyEntry(
  before: State,
  at: { readonly index: LogIndex; readonly term: Term },
  envelopes: readonly Envelope[],
): { readonly state: State; readonly commands: readonly AppliedCommand[] } {
  /** Up to date except for `changed` and `added`. */
  let state = before;
  const changed = new Map<string, GroupState>();
  const added: AuditRecord[] = [];
  const merge = (): void => {
    if (changed.size > 0) {
      const groups = { ...state.groups };
      for (const [id, group] of changed) groups[id] = group;
      state = { ...state, groups };
      changed.clear();
    }
    if (added.length > 0)
      state = { ...state, history: state.history.concat(added.splice(0)).slice(-HISTORY_MAX) };
  };
  const commands = envelopes.map((envelope): AppliedCommand => {
    const id = groupOfCommand(envelope.command);
    const group = id === null ? undefined : (changed.get(id) ?? lookup(state.groups, id));
    if (group === undefined) {
      merge();
      const applied = checked(state, at, envelope);
      state = applied.state;
      return withoutState(applied, null);
    }
    // The last record is kept so that the next ones can be numbered.
    const history = (added.length > 0 ? added : state.history).slice(-1);
    const applied = checked({ ...state, groups: { [group.id]: group }, history }, at, envelope);
    const after = applied.state.groups[group.id] ?? group;
    if (after !== group) changed.set(group.id, after);
    added.push(...applied.records);
    state = { ...applied.state, groups: state.groups, history: state.history };
    return withoutState(applied, after);
  });
  merge();
  return { state, commands };
}

const checked: typeof apply = (before, at, envelope) => {
  const applied = apply(before, at, envelope);
  assertInvariants(before, applied.state, envelope.command);
  return applied;
};

function withoutState(
  { records, accepted, reason, outcome }: Applied,
  group: GroupState | null,
): AppliedCommand {
  return { records, accepted, reason, outcome, group };
}
