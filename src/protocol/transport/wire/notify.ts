/** What a witness asks the leader to write about notifications. */
import {
  CREDENTIAL_WARNINGS_MAX,
  type CredentialWarning,
  type NotifyCommand,
} from "../../../core/model/notify.js";
import {
  count,
  indexCount,
  list,
  type MessageCodec,
  message,
  nullable,
  optional,
  real,
  union,
} from "../../protobuf/codec.js";
import { incarnation, name, text, witness } from "./text.js";

type Of<Kind extends NotifyCommand["kind"]> = Omit<Extract<NotifyCommand, { kind: Kind }>, "kind">;

/** Notify. */
export const notifyCommand: MessageCodec<NotifyCommand> = union<NotifyCommand>("command", {
  notify_claim: message<Of<"notify_claim">>({
    receiver: name,
    claims: count,
    by: witness,
    incarnation,
    askedAtMonoMs: real(0, Number.MAX_SAFE_INTEGER),
  }),
  notify_result: message<Of<"notify_result">>({
    receiver: name,
    index: indexCount,
    attempt: count,
    error: nullable(text),
    retryAfterMs: optional(count),
  }),
  notify_warn: message<Of<"notify_warn">>({
    warnings: list(message<CredentialWarning>({ key: name, subject: text, text }), CREDENTIAL_WARNINGS_MAX),
  }),
});
