/**
 * Keeps the witnesses up to date in the file of a cluster that began with one. A witness whose file lists no other
 * would found a second cluster, with valid certificates, if it lost its data.
 *
 * A witness may not write its own file. Where `invite` cannot either, it warns (witness/config/own-file.ts).
 */
import { readFile, realpath } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { parseDocument } from "yaml";
import { parseConfig } from "../../config/config.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { samePeers } from "../../core/model/members.js";
import { rewriteFile } from "../../io/files.js";
import { entryOf } from "../join/addresses.js";
import { movedIn } from "./guided-file.js";
import { ETC } from "./options.js";

/** A file that the operator wrote is left alone once it lists this many witnesses. */
const ENOUGH = 3;

/**
 * Looks beside `authority`, the CA's folder, and where the package keeps the file. `before`: the witnesses before the
 * last one joined. Never rejects; resolves with remarks for the operator.
 */
export async function updateFounderFile(
  config: ClusterConfig,
  before: readonly WitnessConfig[],
  authority: string,
): Promise<string[]> {
  const remarks: string[] = [];
  const byHand = (file: string): string =>
    `Copy \`witnesses\` from \`pointsman config show\` into ${file}, or it could found a second cluster after losing its data.`;
  let isFound = false;
  for (const folder of new Set([resolve(dirname(authority)), ETC])) {
    const file = join(folder, "pointsman.yaml");
    const text = await readFile(file, "utf8").catch(() => "");
    const read = parseConfig(text, file, "start");
    if (read.kind === "refused" || !isSameCluster(read.config, config)) continue;
    isFound = true;
    const isOurs = movedIn(text) !== undefined;
    if (!isOurs && read.config.witnesses.length >= ENOUGH) continue;
    const isUpdated = await update(file, text, read.config, config).catch(() => false);
    if (!isUpdated) remarks.push(byHand(`${file}, which could not be updated`));
    else if (!isOurs)
      remarks.push(`${file} now lists every witness. If a tool writes that file, add them there too.`);
  }
  const [first, second] = before;
  if (!isFound && first !== undefined && second === undefined)
    remarks.push(byHand(`the configuration file of ${first.id}`));
  return remarks;
}

/** Two clusters may have the same name. */
function isSameCluster(written: ClusterConfig, { cluster, witnesses }: ClusterConfig): boolean {
  return written.cluster === cluster && witnesses.some((one) => lists(written, one));
}

function lists({ witnesses }: ClusterConfig, { id, peers }: WitnessConfig): boolean {
  return witnesses.some((one) => one.id === id && samePeers(one.peers, peers));
}

/** The rest stays, because the file also says which hooks and secrets this machine allows. False: it would break. */
async function update(
  file: string,
  text: string,
  written: ClusterConfig,
  { witnesses }: ClusterConfig,
): Promise<boolean> {
  const yaml = parseDocument(text);
  for (const { id } of written.witnesses)
    if (!witnesses.some((one) => one.id === id)) yaml.deleteIn(["witnesses", id]);
  for (const one of witnesses.filter((witness) => !lists(written, witness))) {
    const site = written.sites.some(({ id }) => id === one.site) ? one.site : null;
    yaml.setIn(["witnesses", one.id], entryOf({ ...one, site }));
  }
  // A tool that wrote JSON may read it again.
  const isJson = /^\s*\{\s*"/.test(text);
  const updated = isJson ? `${JSON.stringify(yaml, null, 2)}\n` : yaml.toString({ lineWidth: 0 });
  if (parseConfig(updated, file, "start").kind === "refused") return false;
  await rewriteFile(await realpath(file), updated);
  return true;
}
