/** TLS in `pointsman status`, and the result of `pointsman tls check`. Pure. */
import type { TlsReport } from "../core/model/access.js";
import { DAY_MS, EXPIRY_DAYS, formatDate } from "../io/tls/verify.js";
import { columns } from "./table.js";
import { type Paint, printable } from "./terminal.js";
import { listed } from "./words.js";

/** The stages of `tls replace-ca`, in order. */
export const CA_STAGES = ["trust", "issue", "finish"] as const;
export type CaStage = (typeof CA_STAGES)[number];

export interface CaChange {
  readonly stage: CaStage;
  /** The name of the new CA. */
  readonly authority: string;
}

export interface CaProgress extends CaChange {
  /** What keeps the stage from being complete; empty: the next one is safe. */
  readonly waiting: readonly string[];
  /** Who was last seen with a certificate of the old CA. They do not hold a stage back. */
  readonly people: readonly string[];
}

/** The CAs that a running witness or agent uses. */
export interface MachineTrust {
  readonly name: string;
  readonly signedBy: string | null;
  readonly trusts: readonly string[];
  /** Why the other fields cannot be relied on; null: they can. */
  readonly doubt: string | null;
}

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
  readonly machines: readonly MachineTrust[];
  /** Null: the CA is not being replaced. */
  readonly replacement: CaProgress | null;
  /** With --dir: the certificates in that folder. */
  readonly issued?: readonly IssuedLine[];
}

interface IssuedLine {
  readonly kind: string;
  readonly name: string;
  readonly expiresWallMs: number;
  readonly signedBy: string | null;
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

/** One line for `status`, if TLS is in use and has no problem. */
export function tlsLines(tls: TlsReport | undefined): string[] {
  return tls !== undefined && tls.mode !== "off" && tls.warnings.length === 0 ? [summary(tls)] : [];
}

export function renderTlsCheck(check: TlsCheck, paint: Paint): string {
  const { ok, witnesses, machines, replacement } = printable(check);
  const lines = witnesses.flatMap(({ witness, tls, problems, remarks }) => [
    `${paint.bold(witness)}: ${tls === null ? "not known" : summary(tls)}`,
    ...problems.map((problem) => paint.yellow(`  ! ${problem}`)),
    ...remarks.map((remark) => `  ? ${remark}`),
  ]);
  lines.push(...trustLines(machines), ...(replacement === null ? [] : progressLines(replacement, paint)));
  if (!ok) return lines.join("\n");
  const isRequired = witnesses.every(({ tls }) => tls?.mode === "require");
  return [
    ...lines,
    isRequired ? "ok" : "ok: all clients seen in the last five minutes are ready for `mode: require`",
  ].join("\n");
}

/** The certificates of a folder, the first to expire at the top. */
export function renderIssued(issued: readonly IssuedLine[], nowMs: number): string {
  const rows = printable(issued)
    .toSorted((a, b) => a.expiresWallMs - b.expiresWallMs)
    .map(({ kind, name, expiresWallMs, signedBy }) => {
      const days = (expiresWallMs - nowMs) / DAY_MS;
      const remark = days < 0 ? " (expired)" : days < EXPIRY_DAYS.warning ? " (expires soon)" : "";
      return [`${kind}/${name}`, formatDate(expiresWallMs) + remark, signedBy ?? "another CA"];
    });
  return `${columns([["IN THE FOLDER", "VALID UNTIL", "SIGNED BY"], ...rows]).join("\n")}\n`;
}

function trustLines(machines: readonly MachineTrust[]): string[] {
  if (machines.every(({ signedBy }) => signedBy === null)) return [];
  const rows = machines.flatMap(({ name, signedBy, trusts: [first, ...more] }) => [
    [name, signedBy ?? "not known", first ?? "not known"],
    ...more.map((one) => ["", "", one]),
  ]);
  return ["", ...columns([["MACHINE", "SIGNED BY", "TRUSTS"], ...rows]), ""];
}

function progressLines({ stage, authority, waiting, people }: CaProgress, paint: Paint): string[] {
  const next = CA_STAGES[CA_STAGES.indexOf(stage) + 1];
  const start = `New CA ${authority}: the stage \`${stage}\` is`;
  if (waiting.length > 0)
    return [
      `${start} not complete, so ${next === undefined ? "the old CA may still be accepted" : "the next one is NOT safe"}.`,
      ...waiting.map((line) => paint.yellow(`  ! ${line}`)),
    ];
  if (next === undefined) return [`${start} complete, and no machine trusts the old CA.`];
  return [
    `${start} complete. It is safe to run \`pointsman tls replace-ca ${next}\`.`,
    ...(stage === "trust"
      ? ["  ? people and programs cannot be checked: they need their files from this stage first"]
      : []),
    ...people.map((name) => `  ? ${name} has not used the new identity file yet, and will need it`),
  ];
}

function summary({ mode, certificates }: TlsReport): string {
  if (certificates.length === 0) return "no TLS";
  const untilMs = Math.min(...certificates.map(({ expiresWallMs }) => expiresWallMs));
  return `TLS ${mode === "require" ? "required" : mode === "prefer" ? "preferred" : mode}; certificates valid until ${formatDate(untilMs)}`;
}
