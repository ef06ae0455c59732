/**
 * Members and their messages in proto/pointsman/v1/admin.proto; the other messages are in wire.ts.
 */

import { logIndex, nodeId, siteId, witnessId } from "../../core/base/ids.js";
import type { MemberProgress, MemberReport, MembersReport } from "../../core/model/admin.js";
import type { Member } from "../../core/model/members.js";
import {
  branded,
  type Codec,
  count,
  counted,
  flag,
  list,
  type MessageCodec,
  message,
  millis,
  nullable,
  optional,
  string,
} from "../protobuf/codec.js";
import { openEnum } from "./open-sets.js";

const indexCount = counted(logIndex);
const node = counted(nodeId);
const witness = branded(witnessId, string);

const member: Codec<Member> = message<Omit<Member, "metrics" | "dashboard">>({
  witness,
  node,
  site: nullable(branded(siteId, string)),
  peers: list(string),
  admin: string,
  dns: nullable(string),
  role: openEnum(["voter", "learner"], "MEMBER_ROLE"),
  disk: nullable(string),
  replaces: nullable(node),
  inDocument: flag,
  sinceMs: millis,
});

const progress = message<MemberProgress>({
  match: indexCount,
  active: flag,
  state: string,
  snapshot: nullable(
    message<NonNullable<MemberProgress["snapshot"]>>({
      confirmedBytes: count,
      totalBytes: nullable(count),
    }),
  ),
  refused: nullable(string),
  holdsUpgrade: nullable(string),
  recovering: flag,
});

/** MemberReport. */
export const memberReport: MessageCodec<MemberReport> = message<MemberReport>({
  member,
  progress: nullable(progress),
  rejoins: optional(flag),
});

/** MembersReport. */
export const membersReport: MessageCodec<MembersReport> = message<MembersReport>({
  witness,
  leader: nullable(witness),
  leaderNode: nullable(node),
  appliedIndex: indexCount,
  logVersion: count,
  lastIndex: indexCount,
  clusterTimeMs: millis,
  changeRunning: flag,
  members: list(memberReport),
});
