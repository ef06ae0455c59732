/** Two hosts with real systemd and a database's Debian unit. Each driver runs in the sandbox of the agent's unit. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { sandboxLines } from "../../../src/agent/host/systemd/database-units.js";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { type SiteId, siteId } from "../../../src/core/base/ids.js";
import type { DataFacts } from "../../../src/core/model/database/data.js";
import type { StepOutcome } from "../../../src/core/model/state.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import { type DatabaseConfig, openDatabase } from "../../../src/kinds/databases/drivers.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd } from "../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { NetLab } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { THIS } from "../../upgrade/packages.js";

const AGENT = fileURLToPath(new URL("./debian-agent.fixture.js", import.meta.url));
const PORT = 9000;
const SECRET_FILE = "/etc/pointsman/database.secret";

export class Site extends Systemd {
  readonly id: SiteId;
  readonly #host: Host;

  constructor(id: string, host: Host) {
    super(host);
    this.id = siteId(id);
    this.#host = host;
  }

  async install(config: DatabaseConfig): Promise<void> {
    const stateDir = "/var/lib/pointsman-agent/databases/shop";
    const place = { group: "shop", site: this.id, stateDir, addresses: [], hasLease: "true" };
    const { writablePaths, stopCommand } = openDatabase(config, place);
    writeFileSync(this.#host.outside("/etc/pointsman/database.json"), JSON.stringify({ config, place }));
    writeFileSync(this.#host.outside("/etc/pointsman/stop"), stopCommand.join("\0"));
    writeFileSync(this.#host.outside(SECRET_FILE), "SECRET\n", { mode: 0o600 });
    this.#host.install(THIS);
    await this.boot();
    await this.addUnits({
      [`${config.unit}.service`]: readFileSync(`/lib/systemd/system/${config.unit}.service`, "utf8"),
      "pointsman-agent.service.d/test.conf": [
        "[Service]\nExecStart=",
        `ExecStart=/usr/local/bin/node ${join(INSTALLED, relative(THIS, AGENT))} ${PORT}`,
        ...sandboxLines(writablePaths),
      ].join("\n"),
    });
    // PrivateDevices needs these in the host's own /dev.
    await this.run("cd /dev; mkdir -p pts shm; ln -sf pts/ptmx ptmx; systemctl start pointsman-agent");
    await this.reads(() => true);
  }

  async ask<T>(call: DataJob | "read" | "check"): Promise<T> {
    return JSON.parse(await this.run(`curl -sS -d '${JSON.stringify(call)}' 127.0.0.1:${PORT}`));
  }

  /** Returns the last job's message. */
  async does(...jobs: DataJob[]): Promise<string> {
    let last = "";
    for (const job of jobs) {
      const { kind, message } = await this.ask<StepOutcome>(job);
      const log = readFileSync(this.log, "utf8").slice(-2000);
      assert.equal(kind, "done", `${job.kind} at ${this.id}: ${message}\n${log}`);
      last = message;
    }
    return last;
  }

  /** Waits for such a reading. */
  reads(holds: (facts: DataFacts) => unknown): Promise<DataFacts> {
    const look = async (): Promise<DataFacts> => {
      const facts = await this.ask<DataFacts>("read");
      return holds(facts) ? facts : assert.fail(JSON.stringify(facts));
    };
    return until(`${this.id} reads ${holds}`, look, { everyMs: 300 });
  }

  /** Runs the stop command, as the guard does. */
  async lapse(): Promise<void> {
    await this.run("xargs -0 -a /etc/pointsman/stop env");
  }
}

export async function bootPair(
  t: TestContext,
  kind: "mariadb" | "redis",
  keys: object,
): Promise<[Site, Site]> {
  const lab = NetLab.create({ sites: 2 });
  const top = temporaryDirectory("debian");
  const a = new Site("a", await Host.boot(lab, 1, join(top, "a")));
  const b = new Site("b", await Host.boot(lab, 2, join(top, "b")));
  t.after(() => {
    for (const site of [a, b]) site.powerOff();
    lab.destroy();
    removeDirectory(top);
  });
  const { schema, build } = DATABASE_CONFIGS[kind];
  const hosts = { a: lab.address(1), b: lab.address(2) };
  const config = build(schema.parse({ ...keys, hosts, secretFile: SECRET_FILE }));
  for (const site of [a, b]) await site.install(config);
  return [a, b];
}
