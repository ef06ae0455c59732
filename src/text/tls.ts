/** TLS in `pointsman status`, and the result of `pointsman tls check`. Pure. */
import type { TlsReport } from "../core/model/access.js";
import { formatDate } from "../io/tls/verify.js";
import { listed } from "./format.js";
import { type Paint, printable } from "./terminal.js";

/** The result of `tls check`; also its JSON form. */
export interface TlsCheck {
  /** Nothing is wrong, and no recently seen client would be refused in mode `require`. */
  readonly ok: boolean;
  readonly witnesses: readonly {
    readonly witness: string;
    /** Null if the witness did not report it. */
    readonly tls: TlsReport | null;
    readonly problems: readonly string[];
    /** Unauthenticated clients that have not been seen for a while. */
    readonly remarks: readonly string[];
  }[];
}

/** What is wrong with a cluster that has TLS. */
export function tlsWarnings(tls: TlsReport | undefined): string[] {
  if (tls === undefined || tls.mode === "off") return [];
  const unproven = tls.unproven.map(({ who }) => who);
  return [
    ...tls.warnings.map(({ code, message }) => `${message} [${code}]`),
    ...(unproven.length === 0 ? [] : [`seen without a certificate or token: ${listed(unproven)}`]),
  ];
}

/**
 * One line for `status`, or none. The lack of TLS is shown here and is not among the warnings, so that an upgrade does
 * not set off everybody's `status --check`.
 */
export function tlsLines(tls: TlsReport | undefined, paint: Paint): string[] {
  if (tls?.mode === "off")
    return tls.warnings.map(({ code, message }) => paint.yellow(`! ${message} [${code}]`));
  return tls?.warnings.length === 0 ? [summary(tls)] : [];
}

export function renderTlsCheck(check: TlsCheck, paint: Paint): string {
  const { ok, witnesses } = printable(check);
  const lines = witnesses.flatMap(({ witness, tls, problems, remarks }) => [
    `${paint.bold(witness)}: ${tls === null ? "not known" : summary(tls)}`,
    ...problems.map((problem) => paint.yellow(`  ! ${problem}`)),
    ...remarks.map((remark) => `  ? ${remark}`),
  ]);
  if (!ok) return lines.join("\n");
  const isRequired = witnesses.every(({ tls }) => tls?.mode === "require");
  return [
    ...lines,
    isRequired ? "ok" : "ok: all clients seen in the last five minutes are ready for `mode: require`",
  ].join("\n");
}

function summary({ mode, certificates }: TlsReport): string {
  if (certificates.length === 0) return "no TLS";
  const untilMs = Math.min(...certificates.map(({ expiresWallMs }) => expiresWallMs));
  return `TLS ${mode === "require" ? "required" : mode === "prefer" ? "preferred" : mode}; certificates valid until ${formatDate(untilMs)}`;
}
