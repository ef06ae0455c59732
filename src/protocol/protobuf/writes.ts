/**
 * The fields of each write. They are the same in admin.proto, where a client requests the write, and in peer.proto,
 * where a follower forwards it to the leader. The caller decides how strictly each field is validated.
 */

import { siteId, witnessId } from "../../core/base/ids.js";
import type { Invitation, Token } from "../../core/model/access.js";
import type { ConfigWrite, WriteRequest } from "../../core/model/admin.js";
import type { LeavingGroup } from "../../core/model/agents/leave.js";
import { REFUSAL_CODES, type RefusalCode } from "../../core/model/code.js";
import { HOLD_FOR_MAX_MS } from "../../core/model/hold.js";
import {
  branded,
  type Codec,
  checked,
  choice,
  count,
  counted,
  epochCount,
  flag,
  indexCount,
  list,
  message,
  nullable,
  optional,
  string,
  type Table,
} from "./codec.js";

/** Why a write is refused. */
export const refusalCode: Codec<RefusalCode> = choice(
  Object.fromEntries(Object.keys(REFUSAL_CODES).map((code) => [code, code])) as Record<RefusalCode, string>,
);

/** Up to the year 9999, so that it can be shown as a date. */
const wallMs = counted((value) => value, Date.UTC(9999, 0));

const holdMs: Codec<number> = checked(count, (ms) =>
  ms >= 1 && ms <= HOLD_FOR_MAX_MS ? null : `is ${ms}: give 1 to ${HOLD_FOR_MAX_MS} ms (24 hours)`,
);

/** An address as `status` shows it. */
const ipAddress: Codec<string> = checked(string, (one) =>
  /^[\w.:%-]{1,80}$/.test(one) ? null : "is not an IP address: give the one that `pointsman status` names",
);

/** What a token may do. */
const tokenRole: Codec<Token["role"]> = choice({
  viewer: "viewer",
  operator: "operator",
  heartbeat: "heartbeat",
});

export const invitationStage: Codec<Invitation["stage"]> = choice({
  open: "open",
  used: "used",
  joined: "joined",
  expired: "expired",
  withdrawn: "withdrawn",
});

/** Codecs for the user-supplied fields. */
export interface WriteFields {
  /** A group, site or witness name. */
  readonly name: Codec<string>;
  /** A token name, or the `KIND/NAME` of a certificate. */
  readonly accessName: Codec<string>;
  readonly sha256: Codec<string>;
  readonly by: Codec<string>;
  /** May be empty. */
  readonly reason: Codec<string>;
  readonly requiredReason: Codec<string>;
  /** A flag that is absent unless it is set. */
  readonly option: Codec<boolean | undefined>;
  readonly address: Codec<string>;
  /** At least one address. */
  readonly addresses: Codec<readonly string[]>;
  readonly anyAddresses: Codec<readonly string[]>;
}

/** A configuration comes from a client as text, and goes to the leader as data. */
type WriteKind = Exclude<WriteRequest, ConfigWrite>["kind"];

/** For each kind of write, a row for every field except the session, which the two protocols place differently. */
export type WriteTables = {
  readonly [Kind in WriteKind]: Table<Omit<Extract<WriteRequest, { kind: Kind }>, "kind" | "session">>;
};

export function writeTables(fields: WriteFields): WriteTables {
  const { name: group, by, reason, requiredReason, option, address } = fields;
  const site = branded(siteId, group);
  const witness = branded(witnessId, group);
  const servers = { metrics: optional(address), dashboard: optional(address) };
  const ifEpoch = optional(epochCount);
  const ifIndex = optional(indexCount);
  return {
    switchover: {
      group,
      to: site,
      by,
      reason,
      despiteChecks: option,
      primaryDown: option,
      primaryOff: option,
      drill: option,
      ifEpoch,
    },
    hold: { group, by, reason: requiredReason, forMs: optional(holdMs), ifEpoch },
    resume: { group, by, ifEpoch, ifIndex },
    rejoin: {
      group,
      site,
      discard: option,
      acceptRestore: option,
      acceptHost: optional(ipAddress),
      by,
      ifEpoch,
    },
    approve: { group, to: nullable(site), by, reason, ifEpoch, ifIndex },
    reject: { group, to: optional(site), by, reason: requiredReason, ifEpoch },
    abort: { group, by, reason, ifEpoch },
    maintenance: { site, active: flag, by, reason },
    leave: { groups: list(message<LeavingGroup>({ group, epoch: epochCount })), off: list(fields.name), by },
    transfer: { to: witness },
    access_grant: { name: fields.name, role: tokenRole, sha256: fields.sha256, expiresWallMs: wallMs, by },
    access_revoke: { name: fields.accessName, untilWallMs: wallMs, by, force: optional(flag) },
    access_invite: {
      id: fields.sha256,
      name: fields.accessName,
      stage: invitationStage,
      key: nullable(fields.sha256),
      host: reason,
      by,
    },
    member_add: {
      witness,
      site: nullable(site),
      peers: fields.addresses,
      admin: address,
      dns: nullable(address),
      ...servers,
      by,
    },
    member_promote: { witness, by },
    member_remove: { witness, force: flag, by },
    member_replace: {
      witness,
      successor: nullable(witness),
      site: nullable(site),
      peers: fields.anyAddresses,
      admin: nullable(address),
      dns: nullable(address),
      ...servers,
      force: flag,
      by,
    },
  };
}
