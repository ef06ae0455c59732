/** What a witness without data requires of its file, beyond what it tolerates in one that its cluster runs on. */
import { groupsLackingFence } from "../../config/inherit.js";
import type { WitnessConfig } from "../../core/model/config.js";
import { hostsOf, isLoopback } from "../../io/tls/warnings.js";
import type { OwnConfig } from "./own-file.js";

/** Why it does not start, with the remedy; null: it may. `self`: where it listens; null if it lacks certificates. */
export function newFileRefusal(own: OwnConfig, self: WitnessConfig | null): string | null {
  const { path, config, statesTls } = own;
  const off = "Write `tls: off` only if anybody who reaches a witness may move your services";
  if (!statesTls && self === null)
    return `${path} has no \`tls\`, so TLS is on: create the certificates with \`pointsman tls init ${path}\`. ${off}`;
  if (!statesTls && config.tls === undefined && self !== null && !hostsOf(self).every(isLoopback))
    return `${path} has no \`tls\`, but the local file has this witness listen beyond loopback: write \`tls: {}\`. ${off}`;
  const [group] = groupsLackingFence(own);
  return group === undefined
    ? null
    : `${path} does not state groups.${group}.fence, which a new witness requires: write \`fence: agent\`, or \`fence: none\` if the service stores nothing`;
}
