/** Which agent speaks for a site whose servers elect a leader among themselves (docs/internals/protocol.md, C7). */
import type { DataFacts } from "../model/data.js";

export interface Member {
  readonly facts: DataFacts;
  /** When its agent last reported. */
  readonly atMonoMs: number;
}

/** Silence is measured against the other members, so a site that is lost as a whole keeps its speaker. */
export function speakerOf<M extends Member>(members: readonly M[], silentMs: number): M | undefined {
  const latestMs = Math.max(...members.map(({ atMonoMs }) => atMonoMs));
  return members
    .filter(({ atMonoMs }) => latestMs - atMonoMs <= silentMs)
    .sort(({ facts: one }, { facts: other }) => rank(one) - rank(other) || other.position - one.position)[0];
}

function rank({ role, member, diverged }: DataFacts): number {
  if (role === "primary") return 0;
  if (member === "spare") return 4;
  // An operator can consent only to what the witnesses show.
  if (diverged?.isWaiting === true) return 1;
  return member === "leader" ? 2 : 3;
}

/** Two servers that know nothing of each other. */
export function areRivals(members: readonly Member[]): boolean {
  return (
    members.length > 1 && members.some(({ facts }) => facts.role !== "unknown" && facts.member === undefined)
  );
}
