/** The messages of a takeover in proto/pointsman/v1/admin.proto. */
import { siteId, witnessId } from "../../core/base/ids.js";
import type { TakeoverConfirmation, TakeoverGroupReport, TakeoverReport } from "../../core/model/takeover.js";
import {
  branded,
  type Codec,
  flag,
  indexCount,
  list,
  type MessageCodec,
  message,
  millis,
  nullable,
  string,
} from "../protobuf/codec.js";

const witness = branded(witnessId, string);

/** TakeoverConfirmation. Its names are only compared, never stored or shown. */
export const takeoverConfirmation: MessageCodec<TakeoverConfirmation> = message<TakeoverConfirmation>({
  sites: list(branded(siteId, string)),
  agents: list(string),
  index: indexCount,
});

/** TakeoverReport. */
export const takeoverReport: MessageCodec<TakeoverReport> = message<TakeoverReport>({
  witness,
  stage: string as Codec<TakeoverReport["stage"]>,
  hasTakenOver: flag,
  knownUntilWallMs: nullable(millis),
  answering: list(witness),
  silent: list(witness),
  confirmation: takeoverConfirmation,
  groups: list(
    message<TakeoverGroupReport>({
      group: string,
      stage: string as Codec<TakeoverGroupReport["stage"]>,
      message: string,
    }),
  ),
});
