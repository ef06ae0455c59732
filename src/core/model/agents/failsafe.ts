/**
 * The failsafe: a primary keeps its lease while it reaches the leader or all failsafe members.
 *
 * The *failsafe members* are the agents at the other sites whose promises together replace the leader's answer. Each
 * set of them is a *failsafe membership* (unrelated to Raft's), numbered by a *membership version*: no agent gives or
 * uses a promise below the highest version that it knows. A fence must wait until every former membership has ended.
 * docs/internals/protocol.md has the rules (F1 to F9) and the proof.
 */
import { type Epoch, epoch, type LogIndex, logIndex } from "../../base/ids.js";
import type { SourceReading } from "../database/data.js";
import type { GroupState } from "../state.js";

/** The note on a group that cannot move, because its silent primary may be serving on the failsafe. */
export const PRIMARY_SILENT = "primary_silent";

/** The group's `lastEpoch` and the log index when its failsafe membership changed. */
export interface MembershipVersion {
  readonly epoch: Epoch;
  readonly index: LogIndex;
}

/** Lower than the version of every failsafe membership. */
export const NO_VERSION: MembershipVersion = { epoch: epoch(0), index: logIndex(0) };

/** Negative if `a` is lower. Epochs come first, because restoring a backup twice repeats log indexes. */
export function compareVersions(a: MembershipVersion, b: MembershipVersion): number {
  return a.epoch - b.epoch || a.index - b.index;
}

export interface FailsafeMember {
  readonly agent: string;
  /** A random number that the agent keeps for as long as it remembers its membership version. */
  readonly token: number;
  /** Where it listens for other agents, as host:port; absent: it is reached only through witnesses. */
  readonly address?: string;
}

/** A failsafe membership that was replaced or withdrawn, and that a holder may still be using. */
export interface FormerFailsafe {
  /** This membership's version. */
  readonly number: MembershipVersion;
  /** Null: any membership of an earlier cluster, since the ticket is new or was restored. */
  readonly members: readonly string[] | null;
  /** Agents whose hosts were powered off after the membership was withdrawn; absent: none. */
  readonly off?: readonly string[];
}

/** The replicated part of a group's failsafe. */
export interface Failsafe {
  /** The membership version (`floor` is the stored name). */
  readonly floor: MembershipVersion;
  /** The current members (`panel` is the stored name). Absent: none. Empty: `failsafe: always`, needing no promise. */
  readonly panel?: readonly FailsafeMember[];
  /** Those that have not ended, oldest first. */
  readonly former: readonly FormerFailsafe[];
}

const NO_FAILSAFE: Failsafe = { floor: NO_VERSION, former: [] };

export function failsafeOf({ failsafe }: GroupState): Failsafe {
  return failsafe ?? NO_FAILSAFE;
}

/** Whether agents may still serve under an earlier cluster's failsafe membership. If so, no lease may be granted. */
export function hasUnknownFailsafe(group: GroupState): boolean {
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

/** The silent holders that keep a fence waiting: they may be using a failsafe membership that no member can end. */
export function awaitedHolders(group: GroupState, isSilent: (agent: string) => boolean): readonly string[] {
  const { panel, former } = failsafeOf(group);
  const current = panel === undefined ? [] : [{ members: panel.map(({ agent }) => agent), off: undefined }];
  const unended = [...current, ...former].filter(({ members }) => members?.every(isSilent) === true);
  const holders = unended.length === 0 ? [] : (group.ticket.lease?.agents ?? []);
  return holders.filter((agent) => isSilent(agent) && unended.some(({ off }) => !off?.includes(agent)));
}

/** Whether the agent may be giving or using promises under a known former failsafe membership of the group. */
export function involves(group: GroupState, agent: string): boolean {
  const isHolder = group.ticket.lease?.agents.includes(agent) === true;
  return failsafeOf(group).former.some(
    ({ members }) => members !== null && (isHolder || members.includes(agent)),
  );
}

export type FailsafeCommand =
  /** Sets the members (null: none) if the version is still `after` and the ticket is held under `epoch`. */
  | {
      /** The stored name for a failsafe membership, here and in `panel_end`. */
      readonly kind: "panel";
      readonly group: string;
      readonly epoch: Epoch;
      readonly after: MembershipVersion;
      readonly members: readonly FailsafeMember[] | null;
    }
  /** No gate is open under these former memberships, and none ever will be. */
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
  /** The highest membership version that the agent has heard (`floor` is the wire name). */
  readonly floor: MembershipVersion;
  /** Time since the agent last gave or used a promise below that version, or else since it started. Unit: ms. */
  readonly quietMs: number;
  /** Null: the group is not in its file, so it gives no promise. */
  readonly token: number | null;
  /** It lets traffic in, and would have stopped by now without the failsafe. */
  readonly isInUse: boolean;
  /** At a holder: how each failsafe member answers. A member that was first asked a moment ago is left out. */
  readonly answers: readonly MemberAnswer[];
}

export interface MemberAnswer {
  readonly agent: string;
  /** `relayed`: only through witnesses. */
  readonly path: "direct" | "relayed" | "none";
}

/** From one agent to another, directly or through any witness. `ask` is the wire name of a lease request. */
export interface FailsafeMessage {
  readonly kind: "ask" | "promise";
  readonly from: string;
  readonly to: string;
  /** The holder's incarnation in both kinds: request numbers restart in each process. */
  readonly incarnation: number;
  /** Numbers the holder's messages, so that a member answers only the first copy. */
  readonly seq: number;
  /** The lease requests (`asks` is the wire name). A promise repeats the ones that it agrees to. */
  readonly asks: readonly PromiseRequest[];
  /** In a request: the groups whose gates the sender bypasses. In a promise: which of them it must shut (H6). */
  readonly bypassed?: readonly string[];
}

export interface PromiseRequest {
  readonly group: string;
  /** The membership version (`panel` is the wire name). */
  readonly panel: MembershipVersion;
  /** The member's token, as listed in the membership. */
  readonly token: number;
  /** The number of the holder's lease request. */
  readonly ask: number;
  /** For the member to pass on: the witnesses may not hear what is written under this lease. */
  readonly reading?: SourceReading;
}
