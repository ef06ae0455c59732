/** How a kind of check is run. */
import type { TargetKey } from "../../core/model/config.js";
import type { ProbeResult } from "../../core/model/observation.js";
import type { KeepOpen, KeptConnections } from "../../io/net/kept-connections.js";
import type { ProbeOptions } from "./attempt.js";

export interface CheckContext extends ProbeOptions {
  readonly target: TargetKey;
  /** The site that holds the group's ticket; null: none does. */
  readonly primaryOf?: ((group: string) => string | null) | undefined;
  readonly kept: KeptConnections;
  /** Undefined: no connection is kept open. */
  readonly keepOpen: KeepOpen | undefined;
  /** The log has the target as last seen down, perhaps before this witness started. */
  readonly wasDown?: boolean;
}

export interface CheckDriver<C> {
  /** Runs the check once, within `timeoutMs`. An abort ends it as `failed`. */
  run(check: C, context: CheckContext): Promise<ProbeResult>;
  /** The same check, sent to the address that `addressOf` gives for its host. It still asks for the host's name. */
  atAddress?(check: C, addressOf: (host: string) => string | null): C;
}
