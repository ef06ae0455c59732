/** `notify add` and `notify remove`: change one receiver in the stored configuration, by way of the trial. */
import type { Document } from "yaml";
import type { AdminClient } from "../../client/admin-client.js";
import { isSame } from "../../config/difference.js";
import { readNotify } from "../../config/notify.js";
import type { ClusterConfig } from "../../core/model/config.js";
import { NOTIFIER_CONFIGS } from "../../kinds/notifiers/configs.js";
import { type Finding, formatPath } from "../../schema/problem.js";
import type { Cli } from "../../text/terminal.js";
import { listed } from "../../text/words.js";
import { CliError, EXIT, usageError } from "../exit-codes.js";
import { ETC, secretPath } from "../setup/options.js";
import { requireValid, waitForAll } from "./apply.js";
import { settingsOf } from "./documents.js";
import { editedConfig } from "./edit.js";
import { needsOf, renderNeeds } from "./needs.js";

type Flag =
  "server" | "from" | "security" | "user" | "secretFile" | "signFile" | "serverCa" | "events" | "groups";

export interface AddOptions extends Partial<Record<Flag, string>> {
  readonly name: string;
  readonly replace: boolean;
  readonly by: string;
}

const WAIT_MS = 30_000;

/** The receiver as the configuration has it. The schema will refuse flags that do not suit the kind. */
export function receiverOf(key: string, words: readonly string[], options: AddOptions): object {
  const {
    name,
    server,
    from,
    security,
    user,
    secretFile,
    signFile,
    serverCa: caFile,
    events,
    groups,
  } = options;
  const given = defined({
    ...{ server, security, from, user, caFile },
    secretFile: secretFile && secretPath(secretFile),
    sign: signFile && { secretFile: secretPath(signFile) },
  });
  const secret = (ending: string): object => ({ secretFile: `${ETC}/${name}.${ending}` });
  const kind = Object.values(NOTIFIER_CONFIGS).find(({ schemas }) => key in schemas);
  const keys = kind?.fromCommand?.({ key, words, given, secret });
  if (typeof keys === "string") throw usageError(keys);
  return defined({ [key]: { ...keys, ...given }, events: events?.split(","), groups: groups?.split(",") });
}

function defined(keys: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(keys).filter(([, value]) => value !== undefined));
}

/** Returns the version that has the receiver. Adding the same one again changes nothing. */
export async function addReceiver(
  client: AdminClient,
  receiver: object,
  { name, replace, by }: AddOptions,
  cli: Cli,
): Promise<number> {
  const report = await client.getConfig({ withDocument: true });
  const config = settingsOf(report);
  const findings: Finding[] = [];
  const [built] = readNotify(
    { [name]: receiver },
    config.groups.map(({ id }) => id),
    findings,
  );
  if (findings.length > 0)
    throw usageError(
      findings.map(({ path, message, remedy }) => `${formatPath(path)} ${message}. ${remedy}`).join("\n"),
    );
  if (config.notify?.some((one) => isSame(one, built))) return report.version;
  return change(client, { by, reason: `notify add ${name}` }, cli, (yaml) => {
    if (yaml.hasIn(["notify", name]) && !replace)
      throw new CliError(
        EXIT.refused,
        "config_conflict",
        `there is already a receiver ${name}: add --replace, or give this one another --name`,
      );
    yaml.setIn(["notify", name], yaml.createNode(receiver));
  });
}

/** Returns the new version. */
export async function removeReceiver(
  client: AdminClient,
  name: string,
  by: string,
  cli: Cli,
): Promise<number> {
  return change(client, { by, reason: `notify remove ${name}` }, cli, (yaml, { notify = [] }) => {
    const names = notify.map(({ id }) => id);
    if (!names.includes(name))
      throw usageError(`there is no receiver ${name}; there are: ${listed(names) || "none"}`);
    yaml.deleteIn(names.length === 1 ? ["notify"] : ["notify", name]);
  });
}

async function change(
  client: AdminClient,
  why: { readonly by: string; readonly reason: string },
  cli: Cli,
  edit: (yaml: Document, config: ClusterConfig) => void,
): Promise<number> {
  const request = { ...(await editedConfig(client, edit)), ...why, allowInterruption: false };
  const trial = await client.tryConfig(request);
  requireValid(trial, "the configuration");
  if (trial.refusal !== null) {
    const needs = needsOf(request.document, trial);
    if (needs.length > 0) cli.note(renderNeeds(needs));
    const isExplained = needs.length > 0 && trial.refusal.code === "config_forbidden";
    const message = isExplained
      ? "nothing was changed yet: do that, then repeat this command"
      : trial.refusal.message;
    throw new CliError(EXIT.refused, trial.refusal.code, message, { trial, needs });
  }
  await client.applyConfig(request);
  const version = request.baseVersion + 1;
  await waitForAll(client, version, trial, WAIT_MS);
  return version;
}
