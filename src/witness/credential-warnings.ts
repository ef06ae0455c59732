/** Watches the certificates, keys and tokens that a witness knows of, for its log and for the receivers of `notify`. */

import { createHash } from "node:crypto";
import type { TlsReport, Token } from "../core/model/access.js";
import type { CredentialWarning } from "../core/model/notify.js";
import { targetOf } from "../core/model/old-records.js";
import { isNote } from "../core/model/record.js";
import type { State } from "../core/model/state.js";
import { SERVICE_CERTIFICATE } from "../core/model/status/readiness.js";
import type { Log } from "../io/log/log.js";
import { DAY_MS, EXPIRY_DAYS } from "../io/tls/verify.js";
import {
  authoritiesOf,
  authorityWarning,
  renewalWarning,
  type TlsWarning,
  TOKEN_EXPIRY_DAYS,
  tokenWarning,
} from "../io/tls/warnings.js";
import type { Runtime } from "./runtime.js";

/** The same interval at which the TLS files are reread. Unit: ms. */
const CHECK_MS = 10_000;
/** A warning is repeated when the days left drop below each of these. */
const CERTIFICATE_STAGES = [EXPIRY_DAYS.warning, EXPIRY_DAYS.error, 1, 0];
const AUTHORITY_STAGES = [EXPIRY_DAYS.authority, 90, ...CERTIFICATE_STAGES];
const TOKEN_STAGES = [TOKEN_EXPIRY_DAYS, 1];

/** Starts watching; the returned function stops it. `report` returns this witness's current TLS state. */
export function watchCredentials(
  witness: string,
  runtime: Runtime,
  report: () => TlsReport,
  log: Log,
): () => void {
  const logged = new Set<string>();
  const check = (): void => {
    const { config, access } = runtime.state();
    const tokens = tokenWarnings(access?.tokens ?? []);
    for (const { key, text } of tokens) {
      if (!logged.has(key)) log.warn({ code: "token_expires" }, text);
      logged.add(key);
    }
    if (config?.notify === undefined) return;
    const warnings = [...machineWarnings(witness, report()), ...tokens, ...serviceWarnings(runtime.state())];
    if (warnings.length > 0) runtime.post({ kind: "credentials", warnings });
  };
  const timer = setInterval(check, CHECK_MS).unref();
  // A token that is granted leaves a note in the history.
  const unsubscribe = runtime.subscribe((event) => {
    if (event.kind === "audit" && isNote(event.record) && event.record.group === null) check();
  });
  return () => {
    clearInterval(timer);
    unsubscribe();
  };
}

/** Warnings about the witness's own files, and about the certificates and CAs that it knows of. */
export function machineWarnings(
  witness: string,
  { certificates, people = [], warnings }: TlsReport,
): CredentialWarning[] {
  const day = Math.floor(Date.now() / DAY_MS);
  const files = warnings.flatMap(({ code, message }) => {
    if (code !== "tls_files") return [];
    const hash = createHash("sha256").update(message).digest("hex").slice(0, 8);
    // The day is in the key, so a persistent problem is reported once a day.
    return [
      {
        key: `files ${witness} ${hash} ${day}`,
        subject: `files of ${witness}`,
        text: `${witness}: ${message}`,
      },
    ];
  });
  return [
    ...files,
    ...authoritiesOf(certificates).flatMap((one) =>
      staged(one.name, one.expiresWallMs, AUTHORITY_STAGES, authorityWarning([one])),
    ),
    ...[...certificates, ...people].flatMap((one) =>
      staged(one.name, one.expiresWallMs, CERTIFICATE_STAGES, renewalWarning([one])),
    ),
  ];
}

/** The unsent warnings about services' certificates; one for each, however many checks and witnesses see it. */
export function serviceWarnings({ witnesses, notifications }: State): CredentialWarning[] {
  const faults = Object.values(witnesses)
    .flatMap(({ stale, preflights = {} }) => (stale ? [] : Object.values(preflights)))
    .flatMap((report) => report.faults.filter(({ code }) => code === SERVICE_CERTIFICATE));
  const warnings = new Map<string, CredentialWarning>();
  for (const fault of faults) {
    const [subject, text] = [targetOf(fault), fault.message];
    const key = `service ${createHash("sha256").update(text.slice(subject.length)).digest("hex").slice(0, 16)}`;
    warnings.set(key, { key, subject, text });
  }
  for (const key of notifications?.warned ?? []) warnings.delete(key);
  return [...warnings.values()];
}

export function tokenWarnings(tokens: readonly Token[]): CredentialWarning[] {
  return tokens.flatMap((one) =>
    staged(`token ${one.name}`, one.expiresWallMs, TOKEN_STAGES, tokenWarning([one])),
  );
}

function staged(
  subject: string,
  expiresWallMs: number,
  stages: readonly number[],
  warning: Pick<TlsWarning, "message" | "remedy"> | null,
): CredentialWarning[] {
  if (warning === null) return [];
  const stage = stages.findLast((days) => expiresWallMs - Date.now() < days * DAY_MS);
  return [
    { key: `${subject} ${expiresWallMs} ${stage}`, subject, text: `${warning.message}. ${warning.remedy}` },
  ];
}
