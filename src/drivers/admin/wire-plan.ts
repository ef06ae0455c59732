/** What a switchover would do, as messages in proto/pointsman/v1/admin.proto. */
import { siteId } from "../../core/base/ids.js";
import {
  PLAN_REMEDIES,
  type PlanPreview,
  type PlanRefusal,
  type StepPreview,
} from "../../core/model/admin.js";
import { STEP_ORDER } from "../../core/model/step.js";
import {
  branded,
  count,
  list,
  type MessageCodec,
  message,
  millis,
  nullable,
  oneOf,
  optional,
  string,
} from "../protobuf/codec.js";
import { refusalCode } from "../protobuf/writes.js";
import { readiness } from "./wire-readiness.js";

/** PlanPreview. */
export const planPreview: MessageCodec<PlanPreview> = message<PlanPreview>({
  group: string,
  from: nullable(branded(siteId, string)),
  to: branded(siteId, string),
  steps: list(
    message<StepPreview>({
      step: oneOf(STEP_ORDER, "STEP_NAME"),
      what: string,
      deadlineMs: millis,
      longestMs: nullable(millis),
      usualMs: nullable(millis),
      runs: count,
    }),
  ),
  refusal: nullable(
    message<PlanRefusal>({
      code: refusalCode,
      message: string,
      remedy: optional(oneOf(PLAN_REMEDIES, "PLAN_REMEDY")),
    }),
  ),
  obstacle: optional(string),
  readiness: optional(readiness),
});
