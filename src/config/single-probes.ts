/** Lists the parts of a combined check, so that each is validated like a single one. */
import type { GroupConfig, ProbeSpec, SingleProbe } from "../core/model/config.js";
import type { Path } from "../schema/problem.js";

/** What a witness probes for the check, each with where it is written; `path` is that of the target. */
export function singleProbes(
  probe: ProbeSpec,
  path: Path = [],
): readonly { readonly probe: SingleProbe; readonly path: Path }[] {
  if (probe.kind === "heartbeat") return [];
  if (probe.kind !== "combined") return [{ probe, path }];
  return probe.parts.map((part, at) => ({ probe: part.probe, path: [...path, probe.listedAs, at] }));
}

/** The same for all that a witness keeps probing for a group; `path` is that of the group. */
export function probesOfGroup(
  { sites, client }: GroupConfig,
  path: Path = [],
): ReturnType<typeof singleProbes> {
  return [
    ...sites.flatMap(({ site, targets }) =>
      targets.flatMap(({ id, probe }) => singleProbes(probe, [...path, "sites", site, "targets", id])),
    ),
    ...(client === undefined ? [] : singleProbes(client.probe, [...path, "client"])),
  ];
}
