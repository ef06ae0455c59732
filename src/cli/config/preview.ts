/**
 * The effects that `config diff` shows. A viewer may run it, and may not have witnesses try a configuration, so the
 * command makes the witnesses' forecast itself, from a copy of their state.
 */
import type { AdminClient } from "../../client/admin-client.js";
import type { AdminConnection } from "../../client/connection.js";
import { AdminError } from "../../client/error.js";
import type { Refusal } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { decodeState } from "../../core/model/snapshot.js";
import { NO_GROUPS } from "../../core/model/status-filter.js";
import type { ServiceEffect } from "../../protocol/admin/wire-config.js";
import { effectsOf, unwatchedAgentsFilter } from "../../witness/config/effects.js";
import { stateUnder } from "../../witness/config/forecast.js";

export interface Preview {
  readonly effects?: readonly ServiceEffect[];
  /** Why there is no forecast. */
  readonly problem?: string;
}

/** Never fails because of the cluster: the differences are worth showing even without a leader. */
export async function previewEffects(client: AdminClient, config: ClusterConfig): Promise<Preview> {
  try {
    const { answer } = await client.withWitness<Uint8Array[]>((witness, { leftMs }) =>
      fetchState(witness, leftMs),
    );
    const state = decodeState(answer);
    if ("error" in state) return { problem: state.error };
    if (state.config === null) return { problem: "no configuration is replicated yet" };
    const before = { ...state, config: state.config };
    const unwatched = unwatchedAgentsFilter(before);
    // On the wire, an empty list of groups would select them all.
    const filter = unwatched === NO_GROUPS ? { briefAbove: 0 } : unwatched;
    const { clusterTimeMs: nowMs, agents } = await client.status({ filter });
    const after = stateUnder(before, config, nowMs);
    if (typeof after === "string") return { problem: `the cluster would refuse the change: ${after}` };
    return { effects: await effectsOf({ before, after }, { nowMs, agents }) };
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return { problem: error.message };
  }
}

/** The first part of a backup, which has everything but the history and the past moves. */
async function fetchState(witness: AdminConnection, silenceMs: number): Promise<Uint8Array[] | Refusal> {
  const chunks = witness.backup(silenceMs);
  try {
    for (;;) {
      const next = await chunks.next();
      if (next.done === true) return next.value ?? [];
      if (next.value.kind === "part") return [next.value.data];
    }
  } finally {
    await chunks.return(null);
  }
}
