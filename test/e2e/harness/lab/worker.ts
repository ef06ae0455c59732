/** A unit under `services` on both service hosts, handled as the manual says. */
import assert from "node:assert/strict";
import { parseDocument } from "yaml";
import { until } from "../../../support/until.js";
import type { Machine } from "./machine.js";
import { Pages } from "./pages.js";

const UNIT = "shop-worker.service";
const AGENT_FILE = "/etc/pointsman/agent.yaml";

function listServices(host: Machine, isListed: boolean): void {
  const file = parseDocument(host.read(AGENT_FILE));
  const path = ["groups", "shop", "services"];
  if (isListed) file.setIn(path, [{ unit: UNIT, stop: "1s" }]);
  else file.deleteIn(path);
  host.write(AGENT_FILE, String(file));
}

export class Worker {
  readonly #hosts: readonly Machine[];
  readonly #incidents: Pages;
  #overlaps = 0;

  constructor(hosts: readonly Machine[], incidents: Pages) {
    this.#hosts = hosts;
    this.#incidents = incidents;
  }

  async install(): Promise<void> {
    for (const host of this.#hosts) {
      await host.addUnits({ [UNIT]: "[Service]\nExecStart=/bin/sleep infinity" });
      listServices(host, true);
      await new Pages("guides").type(host, "services", "agent units");
    }
  }

  sample(): void {
    // A move may fall between two reads, so each host is read twice.
    if ([...this.#hosts, ...this.#hosts].every((host) => host.hasProcesses(UNIT))) this.#overlaps += 1;
  }

  async runsOnlyAt(primary: Machine): Promise<void> {
    await until(`the worker runs at ${primary.name}`, () => primary.hasProcesses(UNIT));
    this.sample();
    assert.equal(this.#overlaps, 0);
  }

  async startByHand(host: Machine): Promise<void> {
    await assert.rejects(host.run(`systemctl start ${UNIT}`));
    listServices(host, false);
    await this.#incidents.type(host, "by-hand", "agent units");
    await host.run(`systemctl start ${UNIT}`);
    await this.runsOnlyAt(host);
  }

  async putBack(host: Machine): Promise<void> {
    listServices(host, true);
    await this.#incidents.type(host, "by-hand", "agent units");
  }

  async rebind(oldCluster: string): Promise<void> {
    for (const host of this.#hosts) {
      await until("the worker has stopped", () => !host.hasProcesses(UNIT));
      await this.#incidents.type(host, "restore", "agent units", { shop: oldCluster });
    }
  }
}
