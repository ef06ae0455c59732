/** A group's readiness, failsafe and client check, as messages in proto/pointsman/v1/admin.proto. */

import { siteId, witnessId } from "../../core/base/ids.js";
import type { FailsafeStatus, PromiseStatus } from "../../core/model/agents/failsafe-status.js";
import type { ClientMeasurement, ClientOutage, ClientStatus } from "../../core/model/status/clients.js";
import {
  type Obstacle,
  type Outage,
  READINESS_STATES,
  type Readiness,
} from "../../core/model/status/readiness.js";
import {
  branded,
  type Codec,
  count,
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
import { openEnum } from "./open-sets.js";

/** A word from a list that may grow, so it is sent as text. */
export function word<T extends string>(): Codec<T> {
  return branded((text: string) => text as T, string);
}

/** FailsafeStatus. */
export const failsafeStatus: MessageCodec<FailsafeStatus> = message<FailsafeStatus>({
  state: word(),
  promises: list(message<PromiseStatus>({ agent: string, path: word() })),
  message: string,
});

/** ClientStatus. */
export const clientStatus: MessageCodec<ClientStatus> = message<ClientStatus>({
  state: word(),
  forMs: nullable(millis),
  check: string,
  message: string,
  passing: list(branded(witnessId, string)),
  failing: list(branded(witnessId, string)),
  isLocal: flag,
  expected: optional(word()),
  isInterrupted: optional(flag),
  measured: optional(
    message<ClientMeasurement>({
      intervalMs: millis,
      fromMs: millis,
      untilMs: millis,
      outages: list(
        message<ClientOutage>({ fromMs: millis, untilMs: nullable(millis), resolutionMs: millis }),
      ),
    }),
  ),
});

const obstacles = list(
  message<Obstacle>({
    code: string,
    message: string,
    witnesses: list(branded(witnessId, string)),
    isMisdirected: optional(flag),
    site: optional(string),
  }),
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
      worstMs: optional(millis),
    }),
  ),
  obstacles,
  warnings: obstacles,
  cautions: missingIfEmpty(obstacles),
});
