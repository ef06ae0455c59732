/** From a check as it was written (probe-schema.ts) to its `ProbeSpec`, with all defaults filled in. */

import type { CombinedProbe, ProbeSpec, SingleProbe, VerifyProbe } from "../core/model/config.js";
import { CHECK_CONFIGS } from "../kinds/checks/configs.js";
import { VERIFY_SPECS } from "../kinds/checks/specs.js";
import { writtenKind } from "../kinds/config.js";
import type { ProbeSection, SingleSection } from "./probe-schema.js";

/** The schema guarantees exactly one kind. */
export function buildProbe(target: ProbeSection): ProbeSpec {
  if (target.heartbeat !== undefined) return { kind: "heartbeat", name: target.heartbeat.name };
  return buildSentProbe(target);
}

/** Any kind but a heartbeat. */
export function buildSentProbe(target: ProbeSection): SingleProbe | CombinedProbe {
  const listedAs = (["any", "all", "of"] as const).find((key) => target[key] !== undefined);
  if (listedAs === undefined) return buildSingleProbe(target);
  const written: readonly (SingleSection & { readonly weight?: number | undefined })[] =
    target[listedAs] ?? [];
  const parts = written.map((part) => ({ probe: buildSingleProbe(part), weight: part.weight ?? 1 }));
  const atLeast = target.atLeast ?? (listedAs === "all" ? parts.length : 1);
  return { kind: "combined", listedAs, atLeast, parts };
}

function buildSingleProbe(section: SingleSection): SingleProbe {
  const kind = writtenKind(CHECK_CONFIGS, section);
  return CHECK_CONFIGS[kind].build(section[kind]);
}

export function buildVerifyProbe(section: Pick<SingleSection, keyof typeof VERIFY_SPECS>): VerifyProbe {
  const kind = writtenKind(VERIFY_SPECS, section);
  return CHECK_CONFIGS[kind].build(section[kind]);
}
