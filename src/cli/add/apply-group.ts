/** Puts a new group into the stored configuration, in one change and by way of the trial. */
import { isMap, parseDocument } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import { parseConfig } from "../../config/config.js";
import { siteId } from "../../core/base/ids.js";
import { findGroup, targetKey } from "../../core/model/config.js";
import type { ConfigTrial } from "../../protocol/admin/wire-config.js";
import type { Cli } from "../../text/terminal.js";
import { checkSubject } from "../../witness/config/validate.js";
import { requireValid, waitForAll } from "../config/apply.js";
import { editedConfig } from "../config/edit.js";
import { needsOf, renderNeeds } from "../config/needs.js";
import { CliError, EXIT } from "../exit-codes.js";
import { renderTrial } from "../render/config-change.js";
import { groupSection, PROBES, toYaml } from "../setup/guided-file.js";
import type { NewGroup } from "./ask-group.js";
import { groupMoving, sharedPort } from "./neighbours.js";

const WAIT_MS = 30_000;

/** Throws `CliError`, and has then changed nothing, unless its exit code says that this is unknown. */
export async function applyGroup(
  client: AdminClient,
  group: NewGroup,
  { by, despiteChecks }: { readonly by: string; readonly despiteChecks?: boolean },
  cli: Cli,
): Promise<void> {
  const { id, move } = group;
  const edited = await editedConfig(client, (yaml, config) => {
    // The questions took a while.
    const rival = findGroup(config, id) ?? groupMoving(config, move);
    if (rival !== undefined)
      throw new CliError(
        EXIT.refused,
        "config_changed",
        `somebody has just added ${rival.id}: repeat this command`,
      );
    const groups = yaml.get("groups");
    if (isMap(groups)) groups.flow = false;
    yaml.setIn(["groups", id], sectionOf(group, yaml.hasIn(["probes", "confirm"])));
  });
  const request = { ...edited, by, reason: `pointsman add ${move}`, allowInterruption: false };
  refuseSharedPort(request.document, id);
  let trial = await client.tryConfig(request);
  requireValid(trial, "the configuration");
  const despiteTrial =
    trial.refusal?.code === "trial_failed" && (despiteChecks || lacksOnlyStandbys(trial, group));
  if (despiteTrial) trial = await client.tryConfig({ ...request, despiteTrial });
  if (trial.refusal !== null) {
    const { code, message } = trial.refusal;
    const needs = needsOf(request.document, trial);
    if (needs.length > 0) cli.note(renderNeeds(needs));
    else if (code === "trial_failed") cli.note(renderTrial(trial, undefined, cli.paint));
    const remedy = code === "trial_failed" ? ". Correct that, or add --despite-checks if it is expected" : "";
    const why = needs.length > 0 ? "do that, then repeat this command" : `${message}${remedy}`;
    throw new CliError(EXIT.refused, code, `${id} was not added: ${why}`, { trial, needs });
  }
  await client.applyConfig({ ...request, despiteTrial });
  await waitForAll(client, request.baseVersion + 1, trial, WAIT_MS);
}

/** `hasConfirm`: the cluster has its own timing for all checks. */
function sectionOf(group: NewGroup, hasConfirm: boolean): unknown {
  const sites = group.sites.map((site) => ({
    ...site,
    target: { ...site.target, ...(!hasConfirm && PROBES) },
  }));
  const comment = `Added by \`pointsman add ${group.move}\`.`;
  return parseDocument(toYaml(comment, groupSection({ ...group, sites }, group.agents))).contents;
}

/** A standby's database may not exist before its agent has built it. */
function lacksOnlyStandbys({ items }: ConfigTrial, { id, data, sites }: NewGroup): boolean {
  const standbys = sites.slice(1).map((site) => checkSubject(targetKey(id, siteId(site.id), "service")));
  return data !== undefined && items.every(({ blocks, subject }) => !blocks || standbys.includes(subject));
}

function refuseSharedPort(document: string, id: string): void {
  const read = parseConfig(document, "the configuration", "start");
  const group = read.kind === "accepted" ? findGroup(read.config, id) : undefined;
  const shared = read.kind === "accepted" && group !== undefined ? sharedPort(read.config, group) : undefined;
  if (shared === undefined) return;
  const { host, port, other } = shared;
  throw new CliError(
    EXIT.refused,
    "config_conflict",
    `${id} was not added: it shares port ${port} of ${host} with ${other}, and a fenced port answers only where its own group is primary. Give ${id} another port, or make it part of ${other} (docs/start/add-service.md#two-services-on-one-port)`,
  );
}
