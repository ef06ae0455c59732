/**
 * A configuration as far as it could be read, and how a contradiction in it is reported.
 */
import type { SiteId, WitnessId } from "../core/base/ids.js";
import type { EmbeddedDnsConfig, GroupConfig, Timings, WitnessConfig } from "../core/model/config.js";
import type { Path, ProblemCode } from "./problem.js";

/** What could be read. Null: that section has errors of its own; nothing is concluded from it. */
export interface Draft {
  readonly witnesses: readonly WitnessConfig[] | null;
  readonly sites: readonly SiteId[] | null;
  readonly leaders: readonly WitnessId[];
  readonly timings: Timings | null;
  /** `absent`: there is no such section. */
  readonly dns: EmbeddedDnsConfig | "absent" | null;
  readonly groups: readonly GroupConfig[];
  /** Also of the groups that could not be read. */
  readonly groupNames: readonly string[];
}

/** Reports one contradiction. */
export type Find = (
  code: ProblemCode,
  path: Path,
  message: string,
  remedy: string,
  value?: string | null,
) => void;
