/**
 * No witness is given what its release cannot read (S9): neither an entry, nor a state. It would stop there, and again
 * after each restart.
 */
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { logVersionOf, THIS_RELEASE } from "../../src/core/model/log/log-version.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

export function watchReleases(world: World): void {
  world.watch({
    onEffect: ({ id, release }, effect) => {
      if (effect.kind !== "persist" || release.logVersion >= THIS_RELEASE.logVersion) return;
      const { entries, snapshot } = effect;
      const unread = entries.flatMap(({ type, data, index }) => {
        if (type !== "EntryNormal" || data.length === 0) return [];
        const read = decodeEnvelopes(data, release);
        return "error" in read ? [`entry ${index}: ${read.error}`] : [];
      });
      if (snapshot !== null && logVersionOf(snapshot.data) > release.logVersion)
        unread.push(`the state at ${snapshot.index}: it has log version ${logVersionOf(snapshot.data)}`);
      if (unread.length > 0)
        throw new Violation(
          "S9 AllCanRead",
          `${id} runs an older release, which cannot read ${unread.join("; ")}`,
        );
    },
  });
}
