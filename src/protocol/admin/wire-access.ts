/** Tokens, revocations and TLS status, as messages in proto/pointsman/v1/admin.proto. */

import type {
  AccessReport,
  CertificateReport,
  Expiry,
  Revocation,
  TlsReport,
} from "../../core/model/access.js";
import {
  flag,
  list,
  type MessageCodec,
  message,
  millis,
  missingIfEmpty,
  optional,
  string,
} from "../protobuf/codec.js";
import { openEnum, openText } from "./open-sets.js";

/** AccessReport. */
export const accessReport: MessageCodec<AccessReport> = message<AccessReport>({
  tokens: list(
    message<AccessReport["tokens"][number]>({
      name: string,
      role: openText(),
      expiresWallMs: millis,
      acceptedAfterExpiry: optional(flag),
    }),
  ),
  revocations: list(message<Revocation>({ name: string, untilWallMs: millis })),
});

const expiry = { name: string, expiresWallMs: millis, warnWallMs: optional(millis) };
const certificate = message<CertificateReport>({
  ...expiry,
  authority: optional(message<Expiry>(expiry)),
  signedBy: optional(string),
  trusts: missingIfEmpty(list(string)),
});

/** TlsReport. */
export const tlsReport: MessageCodec<TlsReport> = message<TlsReport>({
  mode: openEnum(["off", "prefer", "require"], "TLS_MODE"),
  certificates: list(certificate),
  people: missingIfEmpty(list(certificate)),
  absent: missingIfEmpty(list(string)),
  unproven: list(message<TlsReport["unproven"][number]>({ who: string, ageMs: millis })),
  warnings: list(message<TlsReport["warnings"][number]>({ code: string, message: string })),
});
