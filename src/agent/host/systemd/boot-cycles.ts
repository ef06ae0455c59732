/**
 * A mount is ordered before the target that stands for all file systems of its kind, even with `noauto`. If it is
 * listed after a unit that waits for that target, the order is a cycle, and at boot systemd drops a job of its choice.
 *
 * No drop-in can help: the unit that systemd makes from /etc/fstab has its own `Before`, and drop-ins only add to that.
 * A running host starts and stops the units regardless, so this blocks nothing.
 */
import type { HostFault } from "../../../core/model/status/readiness.js";
import type { Binding } from "./service-bindings.js";
import { namesIn } from "./systemctl.js";

/** For each such target, the usual ones that are reached only after it. */
const LATER_TARGETS: Readonly<Record<string, readonly string[]>> = {
  "local-fs.target": ["sysinit.target", "basic.target", "network.target", "network-online.target"],
  "remote-fs.target": ["systemd-user-sessions.service", "multi-user.target"],
};

export function bootCycleFaults(bindings: readonly Binding[]): readonly HostFault[] {
  const listed = bindings.filter(({ isListed }) => isListed).map(({ unit }) => unit);
  return listed.flatMap(({ Id, Before }, at) =>
    Object.entries(LATER_TARGETS).flatMap(([target, later]): HostFault[] => {
      if (!Id.endsWith(".mount") || !namesIn(Before).includes(target)) return [];
      const waiting = listed
        .slice(0, at)
        .find(({ After }) => namesIn(After).some((name) => name === target || later.includes(name)));
      if (waiting === undefined) return [];
      const message = `unit ${Id} follows ${waiting.Id} in a cycle with ${target}, so the next boot may skip other mounts: add nofail to its options, and run \`systemctl daemon-reload\``;
      return [{ code: "hands_unit_unfit", message, blocks: false }];
    }),
  );
}
