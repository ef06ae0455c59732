/** How far the replacement of a CA has come, by what the witnesses report. Pure. What is not known is never safe. */
import { isOwnAuthority } from "../../io/tls/chain.js";
import type { CaChange, CaProgress, MachineTrust, TlsCheck } from "../../text/tls.js";

type Witnesses = TlsCheck["witnesses"];

/** A witness speaks for itself. For an agent, all witnesses that it is connected to must agree. */
export function trustOf(name: string, witnesses: Witnesses): MachineTrust {
  const isAgent = name.startsWith("agent/");
  const reports = witnesses.flatMap(({ witness, tls }) =>
    isAgent || name === `witness/${witness}` ? (tls ?? []) : [],
  );
  const seen = reports.flatMap(({ certificates }) => certificates.filter((one) => one.name === name));
  const { signedBy = null, trusts = [] } = seen.find((one) => one.trusts !== undefined) ?? seen[0] ?? {};
  const doubt = (): string | null => {
    if (seen.length === 0) return "does not answer with TLS: start it, or read its log";
    if (seen.some((one) => one.trusts?.join() !== trusts.join() || one.signedBy !== signedBy))
      return "has not reported which CAs it trusts: check again in 15 seconds";
    const isFaulty =
      !isAgent && reports.some(({ warnings }) => warnings.some(({ code }) => code === "tls_files"));
    return isFaulty ? "has faulty files: correct them, as `pointsman tls check` says" : null;
  };
  return { name, signedBy, trusts, doubt: doubt() };
}

/** The furthest stage that any machine has reached. A company may use several CAs for good, so only ours count. */
export function changeAmong(machines: readonly MachineTrust[]): CaChange | null {
  const authority = machines
    .find(({ trusts }) => trusts.length > 1 && trusts.every(isOwnAuthority))
    ?.trusts.at(-1);
  if (authority === undefined) return null;
  if (machines.some(({ trusts }) => trusts.join() === authority)) return { stage: "finish", authority };
  return { stage: machines.some(({ signedBy }) => signedBy === authority) ? "issue" : "trust", authority };
}

export function progressOf(
  { stage, authority }: CaChange,
  machines: readonly MachineTrust[],
  witnesses: Witnesses,
): CaProgress {
  const waiting = machines.flatMap(({ name, signedBy, trusts, doubt }) => {
    if (doubt !== null) return `${name} ${doubt}`;
    if (!trusts.includes(authority)) return `${name} does not trust the new CA: copy its files`;
    if (stage !== "trust" && signedBy !== authority)
      return `${name} still has its old certificate: copy its files`;
    return stage === "finish" && trusts.length > 1 ? `${name} still trusts the old CA: copy its files` : [];
  });
  const seen = stage === "issue" ? witnesses.flatMap(({ tls }) => tls?.people ?? []) : [];
  const people = new Set(seen.map(({ name }) => name));
  for (const { name, signedBy } of seen) if (signedBy === authority) people.delete(name);
  return { stage, authority, waiting, people: [...people] };
}
