/**
 * No witness is given what its release cannot read (S9): neither an entry, nor a state. It would stop there, and again
 * after each restart. And a leader whose log is outdated writes nothing but the upgrade.
 */
import { decodeEnvelopes } from "../../src/core/model/log/command-codec.js";
import { logVersionOf } from "../../src/core/model/log/log-version.js";
import type { Effect } from "../../src/core/witness/contract.js";
import { Violation } from "../violation.js";
import { leads, type Process, type World } from "../world.js";

type Persist = Extract<Effect, { kind: "persist" }>;

export function watchReleases(world: World): void {
  world.watch({
    onEffect: (process, effect) => {
      if (effect.kind !== "persist") return;
      if (world.processes.some(({ release }) => release.logVersion > process.release.logVersion))
        checkReadable(process, effect);
      if (leads(process)) checkRaisedFirst(process, effect);
    },
  });
}

function checkReadable({ id, release }: Process, { entries, snapshot }: Persist): void {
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
}

function checkRaisedFirst({ id, witness, release }: Process, { entries }: Persist): void {
  if (witness === null || logVersionOf(witness.state) >= release.oldestLogVersion) return;
  for (const { type, data, term } of entries) {
    if (type !== "EntryNormal" || data.length === 0 || term !== witness.context.role.term) continue;
    const read = decodeEnvelopes(data);
    const other = "error" in read ? undefined : read.find(({ command }) => command.kind !== "upgrade");
    if (other !== undefined)
      throw new Violation("S9 LogIsRaisedFirst", `${id} writes ${other.command.kind} to an outdated log`);
  }
}
