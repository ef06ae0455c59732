/** Tokens, revocations and TLS status, as messages in proto/pointsman/v1/admin.proto. */

import { type AccessReport, type Revocation, type TlsReport, TOKEN_ROLES } from "../../core/model/access.js";
import { flag, list, type MessageCodec, message, millis, optional, string } from "../protobuf/codec.js";
import { openEnum, openText } from "./open-sets.js";

/** AccessReport. */
export const accessReport: MessageCodec<AccessReport> = message<AccessReport>({
  tokens: list(
    message<AccessReport["tokens"][number]>({
      name: string,
      role: openText(TOKEN_ROLES, "TOKEN_ROLE"),
      expiresWallMs: millis,
      acceptedAfterExpiry: optional(flag),
    }),
  ),
  revocations: list(message<Revocation>({ name: string, untilWallMs: millis })),
});

/** TlsReport. */
export const tlsReport: MessageCodec<TlsReport> = message<TlsReport>({
  mode: openEnum(["off", "prefer", "require"], "TLS_MODE"),
  certificates: list(message<TlsReport["certificates"][number]>({ name: string, expiresWallMs: millis })),
  unproven: list(message<TlsReport["unproven"][number]>({ who: string, ageMs: millis })),
  warnings: list(message<TlsReport["warnings"][number]>({ code: string, message: string })),
});
