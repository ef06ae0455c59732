/** Subjects and options for tests of preflight checks. */
import assert from "node:assert/strict";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import type { ClusterConfig, GroupConfig } from "../../../src/core/model/config.js";
import type { Subject } from "../../../src/kinds/routes/preflight-context.js";
import { Preflights } from "../../../src/witness/preflight/preflight.js";

export const ZONE = "example.com";
export const FRESH = { maxAgeMs: 0, waitMs: 60_000 };

export function subjectOf(config: ClusterConfig, group = config.groups[0] as GroupConfig): Subject {
  return { config, group, primary: siteId("a"), routed: null, epoch: epoch(7) };
}

/** Checks with a clock that the test sets. */
export function checksWith(secret: Buffer | string) {
  const clock = { ms: 0 };
  const options = {
    witness: "w-a",
    secrets: async () => Buffer.from(secret),
    nowMs: () => clock.ms,
    onBug: assert.ifError,
  };
  return { clock, options, preflights: new Preflights(options) };
}
