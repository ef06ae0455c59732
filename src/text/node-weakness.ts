/**
 * Which releases of Node.js a stranger can crash, according to the advisories in docs/reference/security.md. The logs,
 * `status --verbose` and the build of the packages all ask here. No exit code depends on the answer. Pure.
 */

import { shortened } from "../core/base/shortened.js";
import type { RuntimeReport } from "../core/model/admin.js";

/** The first sound release of each maintained line. The lines before and between them get no fixes. */
const FIXED = ["22.24.0", "24.24.0", "26.15.1"] as const;
/** CVE-2026-27135. A distribution's Node.js may load the system's library, so its own version does not tell. */
const FIXED_NGHTTP2 = "1.68.1";
const NAMED_MAX = 10;

const REMEDY =
  "upgrade Node.js, or the package that bundles it; until then, let only witnesses, agents and operators through the firewall";

/** What is wrong with that Node.js, as a clause; null: nothing is known. */
export function nodeWeakness(node: string, nghttp2: string = FIXED_NGHTTP2): string | null {
  const risk = "has known flaws that let anybody who reaches its ports crash it";
  const fixed = FIXED.find((one) => Number.parseInt(one, 10) >= Number.parseInt(node, 10));
  if (fixed !== undefined && isBefore(node, fixed)) return `Node.js ${node} ${risk} (fixed in ${fixed})`;
  return isBefore(nghttp2, FIXED_NGHTTP2)
    ? `Node.js ${node} with nghttp2 ${nghttp2} ${risk} (fixed in nghttp2 ${FIXED_NGHTTP2})`
    : null;
}

/** The weakness with its remedy; null: there is none. */
export function nodeWarning({ node, nghttp2 }: Omit<RuntimeReport, "name">): string | null {
  const weakness = nodeWeakness(node, nghttp2);
  return weakness === null ? null : `${weakness}: ${REMEDY}`;
}

/** One warning for each weak Node.js, with the processes that run on it. */
export function runtimeWarnings(runtimes: readonly RuntimeReport[] = []): string[] {
  const names = new Map<string, Set<string>>();
  for (const runtime of runtimes) {
    const warning = nodeWarning(runtime);
    if (warning !== null) names.set(warning, (names.get(warning) ?? new Set<string>()).add(runtime.name));
  }
  return [...names].map(
    ([warning, all]) => `${shortened([...all].sort(), NAMED_MAX)}: ${warning} [node_http2]`,
  );
}

/** False if `version` is no number at all. */
function isBefore(version: string, other: string): boolean {
  const own = version.split(".").map((part) => Number.parseInt(part, 10));
  const differences = other.split(".").map((part, at) => (own[at] ?? 0) - Number(part));
  return (differences.find((one) => one !== 0) ?? 0) < 0;
}
