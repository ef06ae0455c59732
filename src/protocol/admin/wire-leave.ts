/** `pointsman leave`, as messages in proto/pointsman/v1/admin.proto. */
import { siteId } from "../../core/base/ids.js";
import type {
  HostLeavePlan,
  Leave,
  LeaveRemark,
  LeaveRole,
  LeavingGroup,
} from "../../core/model/agents/leave.js";
import {
  branded,
  type Codec,
  epochCount,
  flag,
  list,
  type MessageCodec,
  message,
  missingIfEmpty,
  nullable,
  string,
} from "../protobuf/codec.js";
import { name } from "./requests.js";

export interface PlanLeaveQuery {
  /** Empty: all groups. */
  readonly groups: readonly string[];
}

export interface GroupLeavePreview extends LeavingGroup {
  readonly leave: Leave;
  readonly hasBegun: boolean;
}

export interface AgentLeavePreview {
  readonly agent: string;
  /** The witness does not hear it, so its plans are empty. */
  readonly isSilent: boolean;
  readonly plans: readonly HostLeavePlan[];
}

export interface LeavePreview {
  /** Including those that move together with the named ones. */
  readonly groups: readonly GroupLeavePreview[];
  /** Those that have not left yet. */
  readonly agents: readonly AgentLeavePreview[];
}

const strings = list(string);

/** LeaveProgress. */
export const leave: MessageCodec<Leave> = message<Omit<Leave, "by">>({
  site: nullable(branded(siteId, string)),
  standbys: strings,
  primaries: strings,
  done: strings,
  off: strings,
  remarks: missingIfEmpty(list(message<LeaveRemark>({ agent: string, text: string }))),
});

/** PlanLeaveRequest. */
export const leaveQuery: MessageCodec<PlanLeaveQuery> = message<PlanLeaveQuery>({ groups: list(name) });

const hostPlan = message<HostLeavePlan>({
  group: string,
  role: string as Codec<LeaveRole>,
  steps: strings,
  settings: strings,
  warnings: strings,
  obstacles: strings,
});

/** LeavePreview. */
export const leavePreview: MessageCodec<LeavePreview> = message<LeavePreview>({
  groups: list(message<GroupLeavePreview>({ group: string, epoch: epochCount, leave, hasBegun: flag })),
  agents: list(message<AgentLeavePreview>({ agent: string, isSilent: flag, plans: list(hostPlan) })),
});
