/** A group's readiness, as messages in proto/pointsman/v1/admin.proto. */

import { siteId, witnessId } from "../../core/base/ids.js";
import { type Obstacle, type Outage, READINESS_STATES, type Readiness } from "../../core/model/readiness.js";
import {
  branded,
  count,
  flag,
  list,
  type MessageCodec,
  message,
  millis,
  nullable,
  string,
} from "../protobuf/codec.js";
import { openEnum } from "./open-sets.js";

const obstacles = list(
  message<Obstacle>({ code: string, message: string, witnesses: list(branded(witnessId, string)) }),
);

/** Readiness. */
export const readiness: MessageCodec<Readiness> = message<Readiness>({
  state: openEnum(READINESS_STATES, "READINESS_STATE"),
  to: nullable(branded(siteId, string)),
  needsApproval: flag,
  outage: nullable(
    message<Outage>({
      serviceMs: millis,
      siteMs: millis,
      switchMs: millis,
      measuredMoves: count,
      cacheMs: millis,
    }),
  ),
  obstacles,
  warnings: obstacles,
});
