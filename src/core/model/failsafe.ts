/**
 * The failsafe: a primary keeps its lease while it reaches the leader or all agents of its panel.
 *
 * A *panel* is the set of agents at the other sites whose promises together replace the leader's answer. The *floor*
 * numbers the changes of a group's panel: no agent gives or uses a promise under a panel below the floor that it knows.
 * A fence must wait until every former panel has ended. docs/internals/protocol.md has the rules (F1 to F9) and the
 * proof.
 */
import { type Epoch, epoch, type LogIndex, logIndex } from "../base/ids.js";
import type { SourceReading } from "./data.js";
import type { GroupState } from "./state.js";

/** The note on a group that cannot move, because its silent primary may be serving on the failsafe. */
export const PRIMARY_SILENT = "primary_silent";

/** The group's `lastEpoch` and the log index when its panel changed. */
export interface MembershipVersion {
  readonly epoch: Epoch;
  readonly index: LogIndex;
}

/** Below every panel. */
export const NO_VERSION: MembershipVersion = { epoch: epoch(0), index: logIndex(0) };

/** Negative if `a` is lower. Epochs come first, because restoring a backup twice repeats log indexes. */
export function compareVersions(a: MembershipVersion, b: MembershipVersion): number {
  return a.epoch - b.epoch || a.index - b.index;
}

export interface FailsafeMember {
  readonly agent: string;
  /** A random number that the agent keeps for as long as it remembers its floor. */
  readonly token: number;
  /** Where it listens for other agents, as host:port; absent: it is reached only through witnesses. */
  readonly address?: string;
}

/** A panel that was replaced or withdrawn, and that a holder may still be using. */
export interface FormerMembers {
  /** The floor while it was current. */
  readonly number: MembershipVersion;
  /** Null: any panel of an earlier cluster, since the ticket is new or was restored. */
  readonly members: readonly string[] | null;
  /** Agents whose hosts were powered off after the panel was withdrawn; absent: none. */
  readonly off?: readonly string[];
}

/** The replicated part of a group's failsafe. */
export interface Failsafe {
  readonly floor: MembershipVersion;
  /** The current panel, whose number is the floor. Absent: none. Empty: `failsafe: always`, which needs no promise. */
  readonly panel?: readonly FailsafeMember[];
  /** Those that have not ended, oldest first. */
  readonly former: readonly FormerMembers[];
}

const NO_FAILSAFE: Failsafe = { floor: NO_VERSION, former: [] };

export function failsafeOf({ failsafe }: GroupState): Failsafe {
  return failsafe ?? NO_FAILSAFE;
}

/** Agents may still be serving on the promises of an earlier cluster's panel, so no lease may be granted. */
export function hasUnknownMembers(group: GroupState): boolean {
  return failsafeOf(group).former.some(({ members }) => members === null);
}

/** The holders that may be serving without anyone's answer (`failsafe: always`): only they can end that. */
export function unaidedHolders(group: GroupState): readonly string[] {
  const { panel, former } = failsafeOf(group);
  const holders = group.ticket.lease?.agents ?? [];
  if (panel?.length === 0) return holders;
  return holders.filter((agent) =>
    former.some(({ members, off }) => members?.length === 0 && !off?.includes(agent)),
  );
}

/** The silent holders that keep a fence waiting: they may be using a panel that no member can end. */
export function awaitedHolders(group: GroupState, isSilent: (agent: string) => boolean): readonly string[] {
  const { panel, former } = failsafeOf(group);
  const current = panel === undefined ? [] : [{ members: panel.map(({ agent }) => agent), off: undefined }];
  const unended = [...current, ...former].filter(({ members }) => members?.every(isSilent) === true);
  const holders = unended.length === 0 ? [] : (group.ticket.lease?.agents ?? []);
  return holders.filter((agent) => isSilent(agent) && unended.some(({ off }) => !off?.includes(agent)));
}

/** Whether the agent may be giving or using promises under a known former panel of the group. */
export function involves(group: GroupState, agent: string): boolean {
  const isHolder = group.ticket.lease?.agents.includes(agent) === true;
  return failsafeOf(group).former.some(
    ({ members }) => members !== null && (isHolder || members.includes(agent)),
  );
}

export type FailsafeCommand =
  /** Replaces the panel, if the floor is still `after` and the ticket is held under `epoch`. Null: no panel. */
  | {
      readonly kind: "panel";
      readonly group: string;
      readonly epoch: Epoch;
      readonly after: MembershipVersion;
      readonly members: readonly FailsafeMember[] | null;
    }
  /** No gate is open under these former panels, and none ever will be. */
  | {
      readonly kind: "panel_end";
      readonly group: string;
      readonly numbers: readonly MembershipVersion[];
      /** The `powerOff` hook ended them; absent: the agents' reports did. */
      readonly isPoweredOff?: boolean;
    }
  /** An operator vouches that the hosts of these agents are powered off now. */
  | { readonly kind: "hosts_off"; readonly agents: readonly string[]; readonly by: string };

/** What an agent reports about one group's failsafe. */
export interface FailsafeReport {
  readonly group: string;
  /** The highest floor or panel number that it has heard. */
  readonly floor: MembershipVersion;
  /** Time since it last gave or used a promise below that floor, or else since it started. Unit: ms. */
  readonly quietMs: number;
  /** Null: the group is not in its file, so it gives no promise. */
  readonly token: number | null;
  /** It lets traffic in, and would have stopped by now without the failsafe. */
  readonly isInUse: boolean;
  /** At a holder: how each member of its panel answers. A member that was first asked a moment ago is left out. */
  readonly answers: readonly MemberAnswer[];
}

export interface MemberAnswer {
  readonly agent: string;
  /** `relayed`: only through witnesses. */
  readonly path: "direct" | "relayed" | "none";
}

/** From one agent to another, directly or through any witness. A promise repeats the asks that it agrees to. */
export interface FailsafeMessage {
  readonly kind: "ask" | "promise";
  readonly from: string;
  readonly to: string;
  /** The holder's incarnation in both kinds: ask numbers restart in each process. */
  readonly incarnation: number;
  /** Numbers the holder's messages, so that a member answers only the first copy. */
  readonly seq: number;
  readonly asks: readonly PromiseRequest[];
  /** In an ask: the groups whose gates the sender bypasses. In a promise: those of them that it must shut (H6). */
  readonly bypassed?: readonly string[];
}

export interface PromiseRequest {
  readonly group: string;
  /** The panel's number. */
  readonly panel: MembershipVersion;
  /** The member's token, as listed in the panel. */
  readonly token: number;
  /** The number of the holder's lease request. */
  readonly ask: number;
  /** For the member to pass on: the witnesses may not hear what is written under this lease. */
  readonly reading?: SourceReading;
}
