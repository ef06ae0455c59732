/** What a switchover would do, as messages in proto/pointsman/v1/admin.proto. */

import { siteId } from "../../core/base/ids.js";
import {
  PLAN_REMEDIES,
  type PlanPreview,
  type PlanRefusal,
  type SharePreview,
  type StepPreview,
} from "../../core/model/admin.js";
import { STEP_ORDER } from "../../core/model/step.js";
import {
  branded,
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
import { openEnum, openRefusalCode } from "./open-sets.js";
import { readiness } from "./wire-readiness.js";

const ofOneGroup = {
  group: string,
  from: nullable(branded(siteId, string)),
  steps: list(
    message<StepPreview>({
      step: openEnum(STEP_ORDER, "STEP_NAME"),
      what: string,
      deadlineMs: millis,
      longestMs: nullable(millis),
      usualMs: nullable(millis),
      runs: count,
    }),
  ),
  refusal: nullable(
    message<PlanRefusal>({
      code: openRefusalCode,
      message: string,
      remedy: optional(openEnum(PLAN_REMEDIES, "PLAN_REMEDY")),
    }),
  ),
};

/** PlanPreview. */
export const planPreview: MessageCodec<PlanPreview> = message<PlanPreview>({
  group: ofOneGroup.group,
  from: ofOneGroup.from,
  to: branded(siteId, string),
  steps: ofOneGroup.steps,
  refusal: ofOneGroup.refusal,
  obstacle: optional(string),
  readiness: optional(readiness),
  together: missingIfEmpty(
    list(message<SharePreview>({ ...ofOneGroup, after: list(string), onFailure: string })),
  ),
  drainsDownSite: optional(flag),
});
