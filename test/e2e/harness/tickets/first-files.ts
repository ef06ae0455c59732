/** Runs `init` for a deployment's files, with the flags of that build. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { commandIn, isThisBuild } from "../../../upgrade/packages.js";
import { command } from "../command.js";
import type { Written } from "./deployment.js";
import { VIP } from "./network.js";
import { GROUP } from "./scene.js";
import { HTTP_PORT } from "./watched.js";

interface Hosts {
  /** The service's address, by site. */
  readonly sites: Readonly<Record<string, string>>;
  readonly witnesses: readonly string[];
  /** Undefined: the web service. */
  readonly port: number | undefined;
}

/**
 * Resolves with the witnesses' file, as an operator would change it who wants failovers at once, and quick ones: no
 * observing, no drain of requests, and `confirm: 300ms` at each target. 0.5.0 wrote it that way.
 */
export async function writeFiles(
  root: string,
  out: string,
  { sites, witnesses, port }: Hosts,
): Promise<Written> {
  const script = commandIn(root);
  const hosts = Object.values(sites);
  const checkAt = (host: string): string =>
    port === undefined ? `http://${host}:${HTTP_PORT}/` : `${host}:${port}`;
  const isOld =
    !isThisBuild(root) && (await command(["init", "--help"], { script })).stdout.includes("--move");
  const service = isOld
    ? `--move ${VIP}/24 --services ${hosts.map(checkAt)}`
    : `${VIP}/24 --check ${port ?? checkAt(VIP)} --serving ${hosts.join(" --standby ")} --stateless --despite-checks`;
  const line = `init ${service} --cluster ${GROUP} --sites ${Object.keys(sites)} --witnesses ${witnesses} --interface lan0 --admin operator`;
  const { exit, stderr } = await command([...line.split(" "), "--out", out], { script });
  assert.equal(exit, 0, stderr);
  const { probes: _, ...document } = parse(readFileSync(join(out, "pointsman.yaml"), "utf8"));
  const { mode: _mode, ...group } = document.groups[GROUP];
  for (const site of Object.keys(sites)) group.sites[site].targets.service.confirm = "300ms";
  return { ...document, groups: { [GROUP]: { ...group, fence: "agent" } } };
}
