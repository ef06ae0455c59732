/** Tokens, revocations and the state of TLS, as messages in proto/pointsman/v1/admin.proto. */
import type { AccessReport, Revocation, TlsReport } from "../../core/model/access.js";
import { list, type MessageCodec, message, millis, oneOf, string } from "../protobuf/codec.js";
import { tokenRole } from "../protobuf/writes.js";

/** AccessReport. */
export const accessReport: MessageCodec<AccessReport> = message<AccessReport>({
  tokens: list(
    message<AccessReport["tokens"][number]>({ name: string, role: tokenRole, expiresWallMs: millis }),
  ),
  revocations: list(message<Revocation>({ name: string, untilWallMs: millis })),
});

/** TlsReport. */
export const tlsReport: MessageCodec<TlsReport> = message<TlsReport>({
  mode: oneOf(["off", "prefer", "require"], "TLS_MODE"),
  certificates: list(message<TlsReport["certificates"][number]>({ name: string, expiresWallMs: millis })),
  unproven: list(message<TlsReport["unproven"][number]>({ who: string, ageMs: millis })),
  warnings: list(message<TlsReport["warnings"][number]>({ code: string, message: string })),
});
