/** Prepares the configurations that the cluster stores for editing, comparing and applying again. */

import { parseDocument } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import type { AdminConnection } from "../../client/connection.js";
import { AdminError } from "../../client/error.js";
import { type AcceptedConfig, parseConfig } from "../../config/config.js";
import { type Difference, differencesOf, isSame } from "../../config/difference.js";
import { withDefaultsInForce, withModesInForce } from "../../config/inherit.js";
import { withVersionLine } from "../../config/stored-text.js";
import type { Refusal } from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { configError } from "../../core/model/log/config-shape.js";
import { decodeState } from "../../core/model/log/snapshot.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import { oneLine } from "../../io/log/printable.js";
import type { ConfigReport, ServiceEffect } from "../../protocol/admin/wire-config.js";
import { formatProblem } from "../../schema/problem.js";
import type { Paint } from "../../text/terminal.js";
import { effectsOf, unwatchedAgentsFilter } from "../../witness/config/effects.js";
import { stateUnder } from "../../witness/config/forecast.js";
import { CliError, EXIT } from "../exit-codes.js";
import { outdatedWarning } from "./outdated.js";
import { readOrThrow } from "./read-text.js";
import { setAlone } from "./set-alone.js";

interface Preview {
  readonly effects?: readonly ServiceEffect[];
  /** Why there is no forecast. */
  readonly problem?: string;
}

/**
 * The text of that version (null: the current one), with its number and the current witnesses and modes. Membership
 * changes through `pointsman members`, and no configuration can bring former members back.
 *
 * Settings of a newer release prevent updating the witnesses. With `warn`, they then stay as written; without it, this
 * throws, because applying such a configuration could restore a witness's former addresses.
 */
export async function fetchConfigText(
  client: Pick<AdminClient, "getConfig">,
  version: number | null,
  warn?: (text: string) => void,
  withoutWitnesses: readonly string[] = [],
): Promise<{ readonly document: string; readonly report: ConfigReport }> {
  const report = await client.getConfig({ version, withDocument: true });
  const wanted = version ?? report.version;
  if (report.document === null)
    throw new CliError(EXIT.refused, "unknown_version", whyNotKept(report, wanted));
  let witnesses: ClusterConfig["witnesses"] = [];
  let written = witnesses;
  let enabled: ClusterConfig["groups"] = [];
  try {
    const [inForce, read] = [settingsOf(report), readText(report.document, `version ${wanted}`)];
    witnesses = inForce.witnesses.filter(({ id }) => !withoutWitnesses.includes(id));
    written = read.config.witnesses;
    // A restore from this text must not let an enabled group observe.
    enabled = withModesInForce(read, inForce).config.groups.filter(
      (one) => !read.config.groups.includes(one),
    );
  } catch (error) {
    if (warn === undefined || !(error instanceof CliError)) throw error;
    warn(
      "this command cannot read all of the cluster's settings, so `witnesses` is shown as it was written and may be out of date",
    );
  }
  const places = (all: typeof witnesses): unknown => all.map(({ id, peers }) => [id, peers]);
  const areOthers = !isSame(places(written), places(witnesses));
  const numbered = withVersionLine(report.document, wanted);
  if (numbered !== null && !areOthers && enabled.length === 0) return { document: numbered, report };
  const yaml = parseDocument(report.document);
  yaml.set("version", wanted);
  for (const { id, mode } of enabled) setAlone(yaml, ["groups", id, "mode"], mode);
  if (areOthers) {
    const section = witnesses.map(({ id, site, peers, admin, dns, metrics, dashboard }) => {
      const old = written.find((one) => one.id === id && isSame(one.peers, peers));
      const served = { metrics: metrics ?? old?.metrics, dashboard: dashboard ?? old?.dashboard };
      const peer = peers.length === 1 ? peers[0] : peers;
      return [id, { site: site ?? undefined, peer, admin, dns: dns ?? undefined, ...served }];
    });
    yaml.set("witnesses", yaml.createNode(Object.fromEntries(section)));
  }
  if (yaml.errors.length === 0) return { document: yaml.toString({ lineWidth: 0 }), report };
  throw new CliError(
    EXIT.refused,
    "unknown_version",
    `version ${wanted} cannot be rewritten: ${yaml.errors[0]?.message}`,
  );
}

function whyNotKept({ witness, version, versions }: ConfigReport, wanted: number): string {
  if (wanted === version)
    return `the text of version ${version} is not stored, and the file of ${witness} is another one: ask a witness that has it, or run \`pointsman config apply FILE\``;
  const kept = versions.filter(({ hasDocument }) => hasDocument).map((one) => one.version);
  return `the text of version ${wanted} is not kept; ${kept.length === 0 ? "no version is kept yet" : `these are: ${kept.join(", ")}`}`;
}

/** Each argument is a file or a version number. Without `to`, compares the current configuration with `from`. */
export async function compare(
  client: AdminClient,
  from: string,
  to: string | undefined,
  by: string,
  paint: Paint,
): Promise<{ readonly differences: readonly Difference[]; readonly outdated?: string | null } & Preview> {
  const isVersion = (name: string): boolean => /^\d{1,15}$/.test(name);
  const inForce = async (): Promise<ClusterConfig> =>
    settingsOf(await client.getConfig({ withDocument: true }));
  const read = async (name: string): Promise<ClusterConfig> => {
    if (!isVersion(name)) {
      const file = readText(await readOrThrow(name), name);
      return to === undefined ? withModesInForce(file, await inForce()).config : file.config;
    }
    const { document, report } = await fetchConfigText(client, Number(name));
    return withDefaultsInForce(readText(document, `version ${name}`), settingsOf(report)).config;
  };
  if (to !== undefined) return { differences: differencesOf(await read(from), await read(to)) };
  const next = await read(from);
  const differences = differencesOf(await inForce(), next);
  if (differences.length === 0) return { differences, effects: [] };
  const outdated = isVersion(from)
    ? null
    : await outdatedWarning(client, { file: from, document: await readOrThrow(from), by }, paint);
  return { differences, outdated, ...(await previewEffects(client, next)) };
}

/** The current configuration. Throws `CliError` if the witness sent something else. */
export function settingsOf({ witness, settings }: Pick<ConfigReport, "witness" | "settings">): ClusterConfig {
  let value: unknown;
  try {
    value = JSON.parse(settings ?? "");
  } catch {
    throw unreadable(witness, "it is missing, or is not JSON");
  }
  const error = configError(value);
  if (error !== null) throw unreadable(witness, error);
  return value as ClusterConfig;
}

function unreadable(witness: string, error: string): CliError {
  const message = `the configuration that ${witness} sent cannot be read (${error}): use the command from the same release as that witness`;
  return new CliError(EXIT.internal, "internal", oneLine(message, 500));
}

function readText(text: string, name: string): AcceptedConfig {
  const read = parseConfig(text, name, "start", 1);
  if (read.kind === "accepted") return read;
  throw new CliError(
    EXIT.config,
    read.errors[0]?.code ?? "invalid",
    read.errors.map(formatProblem).join("\n"),
    { errors: read.errors },
  );
}

/**
 * The effects that `config diff` shows. A viewer may run it, and may not have witnesses try a configuration, so the
 * command makes the witnesses' forecast itself, from a copy of their state.
 * Never fails because of the cluster: the differences are worth showing even without a leader.
 */
async function previewEffects(client: AdminClient, config: ClusterConfig): Promise<Preview> {
  try {
    const { answer } = await client.withWitness<Uint8Array[]>((witness, { leftMs }) =>
      fetchState(witness, leftMs),
    );
    const state = decodeState(answer);
    if ("error" in state) return { problem: state.error };
    if (state.config === null) return { problem: "no configuration is replicated yet" };
    const before = { ...state, config: state.config };
    const unwatched = unwatchedAgentsFilter(before);
    // On the wire, an empty list of groups would select them all.
    const filter = unwatched === NO_GROUPS ? { briefAbove: 0 } : unwatched;
    const { clusterTimeMs: nowMs, agents } = await client.status({ filter });
    const after = stateUnder(before, config, nowMs);
    if (typeof after === "string") return { problem: `the cluster would refuse the change: ${after}` };
    return { effects: await effectsOf({ before, after }, { nowMs, agents }) };
  } catch (error) {
    if (!(error instanceof AdminError)) throw error;
    return { problem: error.message };
  }
}

/** The first part of a backup, which has everything but the history and the past moves. */
async function fetchState(witness: AdminConnection, silenceMs: number): Promise<Uint8Array[] | Refusal> {
  const chunks = witness.backup(silenceMs);
  try {
    for (;;) {
      const next = await chunks.next();
      if (next.done === true) return next.value ?? [];
      if (next.value.kind === "part") return [next.value.data];
    }
  } finally {
    await chunks.return(null);
  }
}
