/** A group's `data`: how much a failover of its database may lose. */

import { z } from "zod";
import { RESTART_WAIT_MS, SILENCE_WAIT_MS } from "../core/model/agents/service-change.js";
import { type GroupConfig, isRequiredOfPrimary } from "../core/model/config.js";
import type { DataConfig } from "../core/model/database/data.js";
import { BYTE_UNITS } from "../core/model/database/text.js";
import type { Warn } from "../schema/advice-codes.js";
import { DEFAULTS } from "../schema/defaults.js";
import { describe, durationDefault, optional } from "../schema/describe.js";
import { type Finding, findingAt, type Path } from "../schema/problem.js";
import { duration, flag, leaf, Malformed, outOfBounds, Refused, timeLimit } from "../schema/values.js";

const LOSS_MAX = 1024 ** 4;

const loss = leaf(
  "none, or an amount such as 16MB",
  (value): number | "none" | Refused => {
    const text = typeof value === "string" ? value.trim().toLowerCase() : "";
    if (text === "none") return text;
    const [, amount, prefix = ""] = /^(\d+(?:\.\d+)?) ?(?:([kmgt])i?)?b$/.exec(text) ?? [];
    const bytes = Math.floor(
      Number(amount) * 1024 ** BYTE_UNITS.findIndex((unit) => unit.toLowerCase() === `${prefix}b`),
    );
    if (value === 0 || bytes === 0)
      return new Refused(
        "cannot be kept by asynchronous replication",
        "Write `none`: each commit then waits for the standby.",
      );
    if (Number.isNaN(bytes))
      return new Malformed(
        "is not an amount of data",
        "Write `none`, or a number with kB, MB or GB, such as 16MB.",
      );
    return bytes <= LOSS_MAX ? bytes : outOfBounds("Write at most 1TB.");
  },
  { title: "none, or an amount such as 16MB", type: "string" },
);

export const dataSchema = z.strictObject({
  loss: describe(
    loss,
    "`none`: each commit waits for the standby, and a failover loses nothing that was acknowledged. An amount: replication is asynchronous, and a standby that was further behind does not take over.",
  ),
  strict: optional(
    flag,
    "With `loss: none`: without a standby, commits wait until one is back, even after a failover. Otherwise the primary continues alone.",
    { default: false },
  ),
  confirmCrash: optional(
    flag,
    "With `loss: none`, `true` makes a [crash](concepts/when-a-group-moves.md) wait for `confirm` like any other failure.",
    { default: false },
  ),
  wait: optional(
    duration({ minMs: 0, maxMs: RESTART_WAIT_MS }),
    "With an amount under `loss`: how long a [silent primary](concepts/when-a-group-moves.md) is waited for, because a failover could lose its last writes.",
    durationDefault(SILENCE_WAIT_MS),
  ),
  apply: optional(
    timeLimit,
    "A standby that needs longer to apply what it has received does not take over.",
    durationDefault(DEFAULTS.data.applyMs),
  ),
});

export function buildData(section: z.output<typeof dataSchema>): DataConfig {
  return {
    lossBytes: section.loss === "none" ? null : section.loss,
    applyMs: section.apply ?? DEFAULTS.data.applyMs,
    ...(section.strict && { isStrict: true }),
    ...(section.confirmCrash === false && { skipsConfirm: true }),
    ...(section.confirmCrash === true && section.loss === "none" && { confirmsCrash: true }),
    ...(section.wait !== undefined && { waitMs: section.wait }),
  };
}

/** What in a group with `data` would let it lose data without a word. */
export function checkData(
  data: DataConfig,
  fence: string,
  onDrainFailure: string | undefined,
  path: Path,
): Finding[] {
  const findings: Finding[] = [];
  if (fence !== "agent")
    findings.push(
      findingAt(
        "contradiction",
        [...path, "data"],
        "needs agents, which manage the databases",
        "Write `fence: agent`, or leave out `data`.",
      ),
    );
  if (data.isStrict && data.lossBytes !== null)
    findings.push(
      findingAt(
        "contradiction",
        [...path, "data", "strict"],
        "needs synchronous replication",
        "Write `loss: none`, or leave out `strict`.",
        "true",
      ),
    );
  if (data.skipsConfirm && data.lossBytes !== null)
    findings.push(
      findingAt(
        "contradiction",
        [...path, "data", "confirmCrash"],
        "needs synchronous replication, because a restart loses less than an asynchronous failover",
        "Write `loss: none`, or leave out `confirmCrash`.",
        "false",
      ),
    );
  if (data.waitMs !== undefined && data.lossBytes === null)
    findings.push(
      findingAt(
        "contradiction",
        [...path, "data", "wait"],
        "has no effect, because a failover with `loss: none` loses no write",
        "Leave out `wait`.",
      ),
    );
  if (onDrainFailure === "skip")
    findings.push(
      findingAt(
        "contradiction",
        [...path, "steps", "drain", "onFailure"],
        "would let a planned move lose data",
        "Leave it out in a group with `data`.",
        onDrainFailure,
      ),
    );
  return findings;
}

/** A site that elects its own leader is up while any of its servers is; its agents report a failed election. */
export function adviseData({ data, sites }: GroupConfig, path: Path, warn: Warn): void {
  for (const { site, anyAgent, targets } of data === undefined ? [] : sites) {
    const required = targets.filter(isRequiredOfPrimary);
    if (anyAgent !== true || required.length === 0) continue;
    if (required.some(({ probe }) => probe.kind === "combined" && probe.listedAs !== "all")) continue;
    warn(
      "check_before_election",
      [...path, "sites", site, "targets"],
      "a check of one database server, or of the leader, turns a failover within the site into one between sites",
      "Check all of its servers as one: any: [{ tcp: HOST1:5432 }, { tcp: HOST2:5432 }].",
    );
  }
}
