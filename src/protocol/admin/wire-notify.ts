/** Receivers of notifications, as messages in proto/pointsman/v1/admin.proto. */
import type { NotifyTestReport, ReceiverReport } from "../../core/model/notify.js";
import {
  type Codec,
  count,
  flag,
  list,
  type MessageCodec,
  message,
  millis,
  nullable,
  optional,
  string,
} from "../protobuf/codec.js";

const receivers = list(
  message<ReceiverReport>({
    receiver: string,
    owed: count,
    failing: nullable(
      message<NonNullable<ReceiverReport["failing"]>>({
        sinceWallMs: millis,
        attempts: count,
        error: string,
      }),
    ),
  }),
);

/** A list of ReceiverReport; an empty one is absent. */
export const receiverReports: Codec<readonly ReceiverReport[] | undefined> = {
  encode: (value) => receivers.encode(value ?? []),
  decode: (wire) => {
    const reports = receivers.decode(wire);
    return reports.length === 0 ? undefined : reports;
  },
};

/** NotifyTestReport. */
export const notifyTestReport: MessageCodec<NotifyTestReport> = message<NotifyTestReport>({
  witness: string,
  results: list(
    message<NotifyTestReport["results"][number]>({
      receiver: string,
      ok: flag,
      message: string,
      witness: optional(string),
    }),
  ),
});
