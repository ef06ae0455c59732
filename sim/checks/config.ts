/**
 * No configuration change is lost (S2). A version is identical at every witness, and each uses the version it has
 * applied. An operator's change directly follows the version it was based on, and no file replaces it while the cluster
 * manages the configuration. The list of versions is bounded (S8) and ends with the current one.
 *
 * Changed records are written only for the primary, under their own epoch, and nothing that Pointsman wrote is ever
 * mistaken for a foreign change (S3). liveness.ts checks that they are eventually written.
 */
import type { ClusterConfig } from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import type { Effect } from "../../src/core/witness/contract.js";
import type { Clients } from "../clients.js";
import { Violation } from "../violation.js";
import { contentOf, UNKNOWN_RECORDS } from "../world/outside.js";
import type { Process, World } from "../world.js";

const LOST = "S2 NoLostChange";
const RECORDS = "S3 OwnRecords";
/** As in core/model/config-change.ts. */
const VERSIONS_MAX = 20;
const TEXTS_MAX = 2 * 1024 * 1024;

export function watchConfig(world: World, clients: Clients): void {
  /** By version: its groups and timings. The witnesses change without a new version. */
  const texts = new Map<number, string>();
  const checked = new WeakSet<ClusterConfig>();
  let latest: State | null = null;

  const checkVersion = (id: string, config: ClusterConfig): void => {
    if (checked.has(config)) return;
    checked.add(config);
    const text = textOf(config);
    if ((texts.get(config.version) ?? text) !== text)
      throw new Violation(LOST, `${id} disagrees with the others about version ${config.version}`);
    texts.set(config.version, text);
  };

  const checkAuthor = ({ config, configHash }: State, before: State | null): void => {
    if (config === null || before?.config == null || before.config.version === config.version) return;
    const request = clients.asked.find(({ name }) => name === configHash)?.request;
    const isApplied = request?.kind === "config_apply";
    if (isApplied && (request.config.version !== config.version || textOf(request.config) !== textOf(config)))
      throw new Violation(LOST, `version ${config.version} is not what ${configHash} has applied`);
  };

  /** The history orders all changes, including those applied together in one step. */
  let isKept = false;
  const checkSource = ({ history }: State, afterIndex: number): void => {
    for (const { kind, group, message } of history.slice(
      history.findLastIndex(({ index }) => index <= afterIndex) + 1,
    )) {
      if (kind !== "config" || group !== null) continue;
      if (message.includes("from now on")) isKept = message.includes("config apply");
      else if (message.includes("asked for by") !== isKept)
        throw new Violation(
          LOST,
          `the configuration comes from ${isKept ? "the cluster" : "files"}, and: ${message}`,
        );
    }
  };

  world.watch({
    onState: ({ id, witness }) => {
      const state = witness?.state;
      if (witness === null || state?.config == null) return;
      checkVersion(id, state.config);
      const { version } = witness.probedConfig;
      if (version !== state.config.version)
        throw new Violation(
          LOST,
          `${id} has applied version ${state.config.version}, but probes with version ${version}`,
        );
      if (state.appliedIndex <= (latest?.appliedIndex ?? 0)) return;
      checkAuthor(state, latest);
      checkSource(state, latest?.appliedIndex ?? 0);
      if (state.configVersions !== latest?.configVersions) checkList(state);
      if (state.groups !== latest?.groups && state.configVersions !== undefined)
        checkNames(world, state, latest);
      latest = state;
    },
    onEffect: (process, effect) => {
      if (effect.kind === "update_records") checkUpdate(process, effect);
      // Only logged records count: a former leader may well find DNS records that it has never seen.
      const record = effect.kind === "publish" && effect.event.kind === "audit" ? effect.event.record : null;
      if (record?.message.includes(UNKNOWN_RECORDS) === true) throw new Violation(RECORDS, record.message);
    },
  });
}

function textOf({ groups, timings }: ClusterConfig): string {
  return JSON.stringify([groups, timings]);
}

/** Unless the state marks the records as outdated, the name server must have the configured ones. */
function checkNames({ outside }: World, { config, groups }: State, before: State | null): void {
  for (const group of config?.groups ?? []) {
    const current = groups[group.id];
    if (
      current === before?.groups[group.id] ||
      current?.plan?.status !== "done" ||
      current.outdated !== undefined
    )
      continue;
    const [found, wanted] = [outside.content(group.id), contentOf(group, current.plan.to)].map((one) =>
      JSON.stringify(one),
    );
    if (found !== undefined && found !== wanted)
      throw new Violation(
        "S2 RecordsFollow",
        `the names of ${group.id} are marked as written, but contain ${found}, not ${wanted}`,
      );
  }
}

function checkList({ config, configVersions = [] }: State): void {
  const size = configVersions.reduce((sum, { text }) => sum + (text?.length ?? 0), 0);
  if (configVersions.length > VERSIONS_MAX || size > TEXTS_MAX)
    throw new Violation("S8 Bounds", `${configVersions.length} versions of ${size} characters are kept`);
  const last = configVersions.at(-1)?.version;
  if (last !== undefined && last !== config?.version)
    throw new Violation(LOST, `version ${config?.version} is in force, and the list ends with ${last}`);
}

function checkUpdate(
  { id, witness }: Process,
  { key, plan }: Extract<Effect, { kind: "update_records" }>,
): void {
  const group = witness?.state.groups[key.group];
  const isPrimary = group?.ticket.status === "held" && group.ticket.site === plan.to;
  if (
    !isPrimary ||
    group.plan?.status !== "done" ||
    key.epoch <= group.plan.epoch ||
    key.epoch > group.lastEpoch
  )
    throw new Violation(
      RECORDS,
      `${id} writes the records of ${plan.to} under epoch ${key.epoch}: ${JSON.stringify(group)}`,
    );
}
