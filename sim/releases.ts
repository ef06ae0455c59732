/**
 * The releases that simulated witnesses run: this one, and the first one that users have. The first release is emulated
 * by this code, which stops at anything that release cannot read, unless a built checkout of it is given (`npm run sim
 * -- --released DIR`).
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Release, THIS_RELEASE } from "../src/core/model/log/log-version.js";
import type { Effect, Input } from "../src/core/witness/contract.js";
import { Witness } from "../src/core/witness/witness.js";
import type { WitnessOptions } from "../src/core/witness/witness-context.js";

export const FIRST_RELEASE: Release = { ...THIS_RELEASE, logVersion: 0 };

export function isFirstRelease({ logVersion }: Release): boolean {
  return logVersion === FIRST_RELEASE.logVersion;
}

/** The first release as it was built. */
let First: typeof Witness | null = null;

/** From now on, witnesses on the first release run the build under `root`. */
export async function useReleased(root: string): Promise<void> {
  const file = pathToFileURL(join(root, "dist/src/core/witness/witness.js")).href;
  const released = (await import(file)) as { readonly Witness: typeof Witness };
  First = withPresentNames(released.Witness);
}

export function witnessOf(release: Release): typeof Witness {
  return isFirstRelease(release) ? (First ?? Witness) : Witness;
}

/** The internals that the checkers inspect, with their names in the first release. */
const FORMER_PARTS = { context: "ground", requestHandler: "desk" } as const;

/** In the first release an `incarnation` was called `life`; on the wire, which is not simulated, it still is. */
function withPresentNames(Released: typeof Witness): typeof Witness {
  for (const [name, former] of Object.entries(FORMER_PARTS))
    Object.defineProperty(Released.prototype, name, {
      get(this: Record<string, unknown>) {
        return this[former];
      },
    });
  return class extends Released {
    constructor(options: WitnessOptions) {
      super(withBothNames(options));
    }

    override step(...inputs: readonly Input[]): Effect[] {
      return super.step(...inputs.map(withBothNames)).map(withBothNames);
    }
  };
}

/** A copy in which every object with one of the two names also has the other. */
function withBothNames<T>(value: T): T {
  if (typeof value !== "object" || value === null) return value;
  const { incarnation, life, message, view, report, reply } = value as Record<string, unknown>;
  const number = incarnation ?? life;
  const named = number === undefined ? {} : { incarnation: number, life: number };
  const inner = Object.entries({ message, view, report, reply }).flatMap(([name, part]) =>
    typeof part === "object" && part !== null ? [[name, withBothNames(part)]] : [],
  );
  // Drivers treat the fields that views of the first release lack as empty.
  const isView = "observations" in value && "abstaining" in value && "seq" in value;
  return { ...(isView ? { unheard: [], looks: [] } : {}), ...value, ...Object.fromEntries(inner), ...named };
}
