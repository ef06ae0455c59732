/** The settings that a build's own guided setup writes for PostgreSQL, found by running it. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import type { Written } from "../../e2e/harness/tickets/deployment.js";
import { GROUP } from "../../e2e/harness/tickets/scene.js";
import { asPostgres, exec, preparePrimary } from "../../kinds/databases/postgresql.fixture.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { commandIn } from "../../upgrade/packages.js";

interface Group {
  readonly sites: Record<string, { readonly targets: { service: { readonly tcp: string } } }>;
  readonly [key: string]: unknown;
}

/** `root`: a built checkout or an installed package. `bin`: PostgreSQL's programs. */
export async function runGuidedInit(root: string, bin: string, loss: string): Promise<Written> {
  const top = temporaryDirectory("guided");
  const data = join(top, "data");
  const pgCtl = (verb: string): Promise<string> =>
    asPostgres(join(bin, "pg_ctl"), "-D", data, "-l", join(top, "server.log"), verb);
  try {
    // The setup asks about a database only if one answers.
    const port = await freePort();
    await exec("chown", "postgres", top);
    await preparePrimary(bin, data, port);
    await pgCtl("start");
    return await writtenBy(root, port, loss, join(top, "etc"));
  } finally {
    if (existsSync(join(data, "postmaster.pid"))) await pgCtl("stop");
    removeDirectory(top);
  }
}

async function writtenBy(root: string, port: number, loss: string, out: string): Promise<Written> {
  const sites = { serving: "127.0.0.1", standby: "127.0.0.2", check: port };
  const flags = { ...sites, loss, cluster: GROUP, site: "none", host: "127.0.0.3", admin: "operator", out };
  const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, `${value}`]);
  const init = spawn(process.execPath, [commandIn(root), "init", "127.0.0.50/8", ...words], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  const ended = once(init, "close");
  let said = "";
  init.stderr.on("data", (text) => (said += text));
  const file = join(out, "pointsman.yaml");
  try {
    // Having written the file, the command waits for its witness to be started.
    await until("init writes its file", () => existsSync(file) || init.exitCode !== null);
  } finally {
    init.kill("SIGKILL");
    await ended;
  }
  assert.ok(existsSync(file), said);
  return parse(readFileSync(file, "utf8")) as Written;
}

/** Gives a deployment's file those settings. It keeps its own addresses, and is enabled from the start. */
export function adoptSettings(document: Written, guided: Written): void {
  const { witnesses, groups, ...cluster } = guided;
  const { mode, client, verify, sites, ...group } = groups[GROUP] as Group;
  const own = document.groups[GROUP] as Group;
  for (const [site, { targets }] of Object.entries(own.sites))
    targets.service = { ...sites[site]?.targets.service, tcp: targets.service.tcp };
  Object.assign(own, group);
  Object.assign(document, cluster);
}
