/** What a witness's preflight check finds in the simulated world: the same faults that its steps would hit. */

import type { StepName } from "../../src/core/model/state.js";
import type { Fault } from "../../src/core/model/status/readiness.js";
import type { Effect } from "../../src/core/witness/contract.js";
import type { Network } from "./network.js";
import { NAMES, type Outside } from "./outside.js";

type Preflight = Extract<Effect, { kind: "preflight" }>;

const HOOKS = ["drain", "fence", "promote"] as const;

export function preflightFaults(
  { outside, network }: { readonly outside: Outside; readonly network: Network },
  witness: string,
  { group, epoch, routed }: Pick<Preflight, "group" | "epoch"> & Partial<Preflight>,
): readonly Fault[] {
  const fault = (step: StepName, stops: Fault["stops"], code: string, message: string): Fault[] => [
    { step, site: null, stops, code, message },
  ];
  const atNames = (): Fault[] => {
    const lacked = outside.lacks.get(witness)?.outcome;
    if (lacked !== undefined) return fault("route", "this_witness", lacked.code, lacked.message);
    if (network.isBlocked(witness, NAMES))
      return fault("route", "this_witness", "dns_timeout", "the name server does not answer");
    const state = outside.namesState(group.id);
    if (outside.refusesUpdates || state === "refuses")
      return fault("route", "this_witness", "dns_refused", "the name server refuses updates");
    if (state !== null)
      return fault("route", "this_witness", "dns_malformed", "the name server's answers are unusable");
    const isForeign = outside.edited.has(group.id) || (outside.name(group.id)?.epoch ?? 0) > epoch;
    if (isForeign)
      return fault("route", "any_witness", "foreign_change", "somebody else has changed the name");
    const site = outside.name(group.id)?.site;
    return routed && site !== undefined && site !== routed.site
      ? fault("route", "nobody", "names_differ", `the name points to ${site}`)
      : [];
  };
  // Every hook here has a rehearsal of its own.
  const hooks = HOOKS.filter(
    (step) => outside.hooks.has(step) && (step !== "fence" || group.fence.kind === "exec"),
  );
  return [
    ...(outside.misread.has(group.id)
      ? fault("route", "nobody", "route_mismatch", "the route points elsewhere")
      : []),
    ...atNames(),
    ...(outside.faults.get(group.id) ?? []),
    ...hooks.flatMap((step) => fault(step, "this_witness", "hook_failed", `the rehearsal of ${step} fails`)),
  ];
}
