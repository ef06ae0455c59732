/** Configuration messages between witnesses: changes that a follower forwards to the leader, and trials. */

import { deflateSync, inflateSync } from "node:zlib";
import { memoize } from "../../../core/base/memoize.js";
import type { ClusterConfig } from "../../../core/model/config.js";
import {
  CONFIG_TEXTS_MAX,
  type ConfigAdopt,
  type ConfigApply,
  type ConfigChange,
  SUMMARY_LINES_MAX,
  TRIAL_OUTCOMES,
  type TrialAnswer,
  type TrialFinding,
  type TrialRequest,
} from "../../../core/model/config-change.js";
import { configError } from "../../../core/model/log/config-shape.js";
import { RECEIVERS_MAX } from "../../../core/model/notify.js";
import { FRAME_BYTES_MAX, TRIAL_FINDINGS_MAX } from "../../../io/limits/peers.js";
import {
  bytes,
  type Codec,
  checked,
  count,
  FieldError,
  list,
  message,
  missingIfEmpty,
  nullable,
  oneOf,
  optional,
  string,
  wireObject,
} from "../../protobuf/codec.js";
import { name, text } from "./text.js";

/** Memoized, because a message is resent until it is answered. */
const deflated = memoize((value: ClusterConfig) => deflateSync(JSON.stringify(value)));

/** Compressed JSON: with all defaults filled in, a thousand groups take megabytes of repetitive text. */
const config: Codec<ClusterConfig> = {
  encode: deflated,
  decode: (wire) => {
    const packed = bytes().decode(wire);
    let value: unknown;
    try {
      value = JSON.parse(inflateSync(packed, { maxOutputLength: FRAME_BYTES_MAX }).toString("utf8"));
    } catch {
      throw new FieldError(`is not compressed JSON of at most ${FRAME_BYTES_MAX} bytes`);
    }
    const error = configError(value);
    if (error !== null) throw new FieldError(`is not a configuration: ${error}`);
    return value as ClusterConfig;
  },
};

const documentText = checked(string, (value) =>
  value.length <= CONFIG_TEXTS_MAX
    ? null
    : `has ${value.length} characters, at most ${CONFIG_TEXTS_MAX} are allowed`,
);

export const configApply = message<Omit<ConfigApply, "kind">>({
  config,
  hash: text,
  change: message<ConfigChange>({
    by: text,
    reason: text,
    text: documentText,
    summary: list(text, SUMMARY_LINES_MAX),
  }),
});

export const configAdopt = message<Omit<ConfigAdopt, "kind">>({
  source: oneOf(["files", "cluster"]),
  version: count,
  text: documentText,
  by: text,
  reason: text,
});

export const trialRequest = message<Omit<TrialRequest, "kind">>({
  id: name,
  config: nullable(config),
  test: optional(
    message<NonNullable<TrialRequest["test"]>>({ receivers: list(name, RECEIVERS_MAX), by: text }),
  ),
});

const findings = list(
  message<TrialFinding>({
    subject: text,
    outcome: oneOf(TRIAL_OUTCOMES),
    text,
    secrets: missingIfEmpty(list(text, TRIAL_FINDINGS_MAX)),
    localFile: optional(text),
  }),
  TRIAL_FINDINGS_MAX,
);

export const trialAnswer = message<Omit<TrialAnswer, "kind">>({
  id: name,
  // A list cannot be absent, but a message that wraps it can.
  findings: nullable<readonly TrialFinding[]>({
    encode: (value) => ({ list: findings.encode(value) }),
    decode: (wire) => findings.decode(wireObject(wire)["list"]),
  }),
});
