/** The checks of `pointsman config check`: a configuration's errors and warnings, and how long a failover may take. */

import { adviseConfig, type MeasuredRtt } from "../../config/advise.js";
import { adviseCommandsHere, commandsOfCluster } from "../../config/commands.js";
import { loadConfig } from "../../config/config.js";
import { type WitnessCost, witnessCost } from "../../config/cost.js";
import { readDocument } from "../../config/document.js";
import { readConfigText } from "../../config/read-file.js";
import { checkSecretFiles, type SecretFinding } from "../../config/secret-check.js";
import { type WitnessId, witnessId } from "../../core/base/ids.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { DataConfig } from "../../core/model/database/data.js";
import { type FailoverBound, failoverBound } from "../../core/witness/status/failover-bound.js";
import { serverQueues } from "../../core/witness/status/server-queues.js";
import { adviseNameServers } from "../../kinds/routes/rfc2136/advise-servers.js";
import { type ConfigProblem, formatPath } from "../../schema/problem.js";
import { measureConnectRtt } from "./round-trip.js";
import { checkRoutes, type RouteFinding } from "./routes.js";
import { checkTlsFiles, type TlsFinding } from "./tls.js";

export interface CheckOptions {
  /** The witness that runs on this machine: its keys and programs are tried, and round trips are measured from it. */
  readonly witness?: string;
  /** The witness's user, if root runs the check. Default: the user of the systemd unit. */
  readonly user?: string;
  readonly probeRtt: boolean;
}

/** Totals over all groups; the cost is per witness. */
export interface Totals extends WitnessCost {
  readonly groups: number;
  /** From the loss of a site until the last group has moved: the highest bound. Unit: ms. */
  readonly allMovedMs: number;
  readonly allMovedWithElectionMs: number;
  /** The servers of the routes, and the number of waves in which each updates its groups. */
  readonly servers: readonly {
    readonly server: string;
    readonly groups: number;
    readonly concurrency: number;
    readonly waves: number;
  }[];
}

/** The whole result of a check; also its JSON form. */
export interface ConfigCheck {
  readonly ok: boolean;
  readonly file: string;
  /** These three are null when there are errors. */
  readonly cluster: string | null;
  readonly version: number | null;
  readonly hash: string | null;
  readonly errors: readonly (Omit<ConfigProblem, "code"> & {
    readonly code: ConfigProblem["code"] | SecretFinding["code"] | TlsFinding["code"] | RouteFinding["code"];
  })[];
  readonly warnings: readonly {
    readonly code: string;
    readonly path: string;
    /** 1-based; 0: the file as a whole. */
    readonly line: number;
    readonly message: string;
    readonly remedy: string;
  }[];
  readonly groups: readonly {
    readonly group: string;
    /** In the order of priority. */
    readonly sites: readonly string[];
    readonly bound: FailoverBound;
    readonly data?: DataConfig;
  }[];
  /** Null when there are errors. */
  readonly totals: Totals | null;
  /** Measured with --probe-rtt, one per address. */
  readonly roundTrips: readonly {
    readonly from: WitnessId;
    readonly to: WitnessId;
    readonly address: string;
    readonly rttMs: number | null;
    readonly problem: string | null;
  }[];
}

/**
 * Checks the file. With `witness`, also checks that its programs can be started here. With `probeRtt`, also validates
 * the timings against the round trips to the other witnesses, and identifies the name servers that accept updates.
 */
export async function checkConfig(file: string, options: CheckOptions): Promise<ConfigCheck> {
  const result = await loadConfig(file);
  const nothing = {
    file,
    cluster: null,
    version: null,
    hash: null,
    warnings: [],
    groups: [],
    totals: null,
    roundTrips: [],
  };
  if (result.kind === "refused") return { ...nothing, ok: false, errors: result.errors };
  const { config, hash } = result;
  const self = options.witness === undefined ? null : witnessId(options.witness);
  if (self !== null && !config.witnesses.some((witness) => witness.id === self)) {
    return { ...nothing, ok: false, errors: [unknownWitness(file, self, config)] };
  }
  const secrets =
    self === null
      ? []
      : [...(await checkSecretFiles(config, options.user)), ...(await checkTlsFiles(config, self))];
  const routes =
    self === null || secrets.some(({ isError }) => isError) ? [] : await checkRoutes(config, self);
  const unusable = [...secrets, ...routes].filter(({ isError }) => isError);
  if (unusable.length > 0) {
    const errors = unusable.map(({ code, path, message, remedy }) => {
      return { code, file, line: 0, column: 0, path: formatPath(path), message, remedy, value: null };
    });
    return { ...nothing, ok: false, errors };
  }
  const roundTrips = self !== null && options.probeRtt ? await measure(config, self) : [];
  const measured = roundTrips.flatMap(({ from, to, rttMs }): MeasuredRtt[] =>
    rttMs === null ? [] : [{ from, to, rttMs }],
  );
  const here = [
    ...routes,
    ...(self === null ? [] : await adviseCommandsHere(commandsOfCluster(config))),
    ...(self !== null && options.probeRtt ? await adviseNameServers(config) : []),
  ];
  const lines = new Map(result.warnings.map((warning) => [formatPath(warning.path), warning.line]));
  if (here.length > 0) {
    const text = await readConfigText(file);
    const document = typeof text === "string" ? readDocument(text, file) : { problems: [text] };
    if ("lineOf" in document) for (const { path } of here) lines.set(formatPath(path), document.lineOf(path));
  }
  const groups = config.groups.map((group) => ({
    group: group.id,
    sites: group.sites.map(({ site }) => site),
    bound: failoverBound(config, group),
    ...(group.data && { data: group.data }),
  }));
  return {
    ok: true,
    file,
    cluster: config.cluster,
    version: config.version,
    hash,
    errors: [],
    // Validate again only if the measurements may have changed the findings.
    warnings: [
      ...result.warnings,
      ...(measured.length === 0 ? [] : adviseConfig(config, measured)).filter(
        ({ code }) => code === "election_below_rtt",
      ),
      ...secrets,
      ...here,
    ].map((advice) => ({
      code: advice.code,
      path: formatPath(advice.path),
      line: lines.get(formatPath(advice.path)) ?? 0,
      message: advice.message,
      remedy: advice.remedy,
    })),
    groups,
    totals: totalsOf(config, groups),
    roundTrips,
  };
}

function totalsOf(config: ClusterConfig, groups: ConfigCheck["groups"]): Totals {
  const longest = (field: "totalMs" | "totalWithElectionMs"): number =>
    groups.reduce((ms, { bound }) => Math.max(ms, bound[field]), 0);
  return {
    groups: groups.length,
    ...witnessCost(config),
    allMovedMs: longest("totalMs"),
    allMovedWithElectionMs: longest("totalWithElectionMs"),
    servers: serverQueues(config.groups).map(({ server, limit, groups: { length } }) => {
      return { server, groups: length, concurrency: limit, waves: Math.ceil(length / limit) };
    }),
  };
}

function unknownWitness(file: string, self: WitnessId, config: ClusterConfig): ConfigCheck["errors"][number] {
  const names = config.witnesses.map((witness) => witness.id).join(", ");
  return {
    code: "unknown_reference",
    file,
    line: 0,
    column: 0,
    path: "witnesses",
    message: "has no witness of this name",
    remedy: `Give one of: ${names}.`,
    value: self,
  };
}

function measure(config: ClusterConfig, self: WitnessId): Promise<ConfigCheck["roundTrips"]> {
  const others = config.witnesses.filter((witness) => witness.id !== self);
  return Promise.all(
    others.flatMap((witness) =>
      witness.peers.map(async (address) => {
        const measured = await measureConnectRtt(address);
        return typeof measured === "number"
          ? { from: self, to: witness.id, address, rttMs: measured, problem: null }
          : { from: self, to: witness.id, address, rttMs: null, problem: measured.problem };
      }),
    ),
  );
}
