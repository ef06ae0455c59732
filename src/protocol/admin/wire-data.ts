/** A group's databases, as messages in proto/pointsman/v1/admin.proto. */

import { siteId } from "../../core/base/ids.js";
import type { DataReport } from "../../core/model/admin.js";
import type { DataLoss, DiskProblem, Diverged, SiteData } from "../../core/model/database/data.js";
import {
  branded,
  count,
  epochCount,
  flag,
  list,
  type MessageCodec,
  message,
  millis,
  missingIfEmpty,
  nullable,
  optional,
  string,
} from "../protobuf/codec.js";
import { word } from "./wire-readiness.js";

const site = branded(siteId, string);

const lossFields = {
  behindBytes: nullable(count),
  unseenMs: nullable(millis),
  basis: optional(word<NonNullable<DataLoss["basis"]>>()),
  setAside: optional(message<NonNullable<DataLoss["setAside"]>>({ transactions: nullable(count) })),
};

export const dataLoss: MessageCodec<DataLoss> = message<DataLoss>(lossFields);
const switchLoss = message<NonNullable<DataReport["lastLoss"]>>({ epoch: epochCount, ...lossFields });

type Internal =
  | "followers"
  | "impostors"
  | "history"
  | "activity"
  | "startsWritable"
  | "member"
  | "writeFailure"
  | "isRecovering"
  | "recovery"
  | "needsUpkeep"
  | "whyStopped"
  | "isStartRefused"
  | "hasCrashed"
  | "isRestarting"
  | "isSilent"
  | "isDurable"
  | "whyAsynchronous";

const facts = message<Omit<NonNullable<SiteData["facts"]>, Internal>>({
  role: word(),
  timeline: string,
  position: count,
  problem: optional(string),
  waitsFor: missingIfEmpty(list(site)),
  holdsCommits: optional(flag),
  awaitsStandby: optional(flag),
  retainedBytes: optional(count),
  following: optional(site),
  applyMs: optional(millis),
  blockingReader: optional(string),
  progress: optional(string),
  disk: optional(message<DiskProblem>({ why: string, hasFailed: flag })),
  diverged: optional(
    message<Diverged>({
      id: string,
      transactions: nullable(count),
      keptIn: string,
      isWaiting: flag,
      tables: optional(string),
    }),
  ),
});

export const dataReport: MessageCodec<DataReport> = message<DataReport>({
  lossBytes: nullable(count),
  applyMs: millis,
  isStrict: optional(flag),
  source: nullable(site),
  sites: list(
    message<SiteData>({
      site,
      facts: nullable(facts),
      ageMs: nullable(millis),
      behindBytes: nullable(count),
      isSynced: flag,
      unfit: nullable(string),
      rejoinFailure: optional(string),
    }),
  ),
  staleAfterMs: millis,
  lastLoss: optional(switchLoss),
  lastSwitch: optional(switchLoss),
});
