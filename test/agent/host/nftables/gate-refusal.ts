/** Starts a gate on a host that cannot hold one. */
import assert from "node:assert/strict";
import type { HostError } from "../../../../src/agent/host/host-error.js";
import { Gate } from "../../../../src/agent/host/nftables/gate.js";

/** Why a gate cannot be laid when programs are looked for in `path`. */
export async function refusal(path: string): Promise<HostError> {
  const before = process.env["PATH"];
  process.env["PATH"] = path;
  const gate = new Gate({ cluster: "acme", agent: "unfit", groups: [], onLost: () => {} });
  try {
    const error = await gate.start().then(
      () => null,
      (reason: HostError) => reason,
    );
    assert.ok(error !== null, "the gate was laid");
    return error;
  } finally {
    process.env["PATH"] = before;
    await gate.stop(true);
  }
}
