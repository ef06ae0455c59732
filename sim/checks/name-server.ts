/** A stale DNS update never wins (S3): the epoch of a record never goes back, and one epoch writes one site. */
import { Violation } from "../violation.js";
import type { NameRecord } from "../world/outside.js";
import type { World } from "../world.js";

const NAME = "S3 NoStaleEffect";

export function watchNameServer(world: World): void {
  const { changes, deletions } = world.outside;
  const last = new Map<string, NameRecord>();
  let seen = 0;
  world.watch({
    onStep: () => {
      for (; seen < changes.length; seen++) {
        const change = changes[seen];
        if (change === undefined) return;
        const { group, record } = change;
        if (deletions.includes(seen)) last.clear();
        const before = last.get(group) ?? record;
        last.set(group, record);
        if (record.epoch < before.epoch)
          throw new Violation(NAME, `${group} went back from epoch ${before.epoch} to ${record.epoch}`);
        if (record.epoch === before.epoch && record.site !== before.site)
          throw new Violation(
            NAME,
            `epoch ${record.epoch} of ${group} wrote ${before.site} and ${record.site}`,
          );
      }
    },
  });
}
