/** When `tls check` calls the next stage of a CA's replacement safe. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { changeAmong, progressOf, trustOf } from "../../src/cli/check/ca-progress.js";
import type { CertificateReport } from "../../src/core/model/access.js";

const [OLD, NEW] = ["Pointsman-CA-of-shop:1", "Pointsman-CA-of-shop:2"];
const BOTH = { signedBy: OLD, trusts: [OLD, NEW] };
type Seen = Partial<CertificateReport> | null;

/** The stage and who holds it back, given what w2 says of itself (null: it is silent) and both say of the agent. */
function verdict(w2: Seen, agentAtW1: Seen, agentAtW2: Seen = agentAtW1, w1: Seen = BOTH): string {
  const entry = (name: string, seen: Seen): CertificateReport[] =>
    seen === null ? [] : [{ name, expiresWallMs: 0, ...seen }];
  const witnesses = (
    [
      ["w1", w1, agentAtW1],
      ["w2", w2, agentAtW2],
    ] as const
  ).map(([witness, own, agent]) => {
    const certificates = [...entry(`witness/${witness}`, own), ...entry("agent/a", agent)];
    return {
      witness,
      problems: [],
      remarks: [],
      tls: own && { mode: "require" as const, certificates, unproven: [], warnings: [] },
    };
  });
  const machines = ["witness/w1", "witness/w2", "agent/a"].map((name) => trustOf(name, witnesses));
  const change = changeAmong(machines);
  if (change === null) return "none";
  return [
    change.stage,
    ...progressOf(change, machines, witnesses).waiting.map((line) => line.split(" ")[0]),
  ].join(" ");
}

test("a machine that is silent, has not reported its CAs or is seen in two states is never safe", () => {
  assert.equal(verdict(BOTH, BOTH), "trust");
  for (const doubtful of [null, {}, { signedBy: OLD }, { signedBy: OLD, trusts: [OLD] }]) {
    assert.equal(verdict(doubtful, BOTH), "trust witness/w2");
    assert.equal(verdict(BOTH, doubtful), "trust agent/a");
  }
  assert.equal(verdict(BOTH, BOTH, { signedBy: OLD, trusts: [OLD] }), "trust agent/a");
});

test("without the folder the furthest machine sets the stage, and a company's two CAs are no replacement", () => {
  assert.equal(verdict(BOTH, { ...BOTH, signedBy: NEW }), "issue witness/w1 witness/w2");
  assert.equal(
    verdict({ signedBy: NEW, trusts: [NEW] }, { ...BOTH, signedBy: NEW }),
    "finish witness/w1 agent/a",
  );
  const company = { signedBy: "issuing:2", trusts: ["root:1", "issuing:2"] };
  assert.equal(verdict(company, company, company, company), "none");
});
