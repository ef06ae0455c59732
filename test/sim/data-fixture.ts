/** A directed scene whose group has a database at each site. */
import assert from "node:assert/strict";
import type { ClusterShape } from "../../sim/document.js";
import type { Database } from "../../sim/hosts/database.js";
import type { DatabaseJobs } from "../../sim/hosts/database-jobs.js";
import { probeDatabases } from "../../sim/world/database-checks.js";
import { siteId } from "../../src/core/base/ids.js";
import { type Edit, Scene } from "./failsafe-fixture.js";

/** One second of writes. Unit: bytes. */
export const LOSS = 2000;

export class DataScene extends Scene {
  constructor(seed: number, dataLoss: number | "none", shape: Partial<ClusterShape> = {}, first?: Edit) {
    super(seed, { dataLoss, tickMs: 50, ...shape }, first);
    for (const database of this.hosts.databases("shop")) database.bufferMs = shape.dataBufferMs ?? 0;
    probeDatabases(this.world, this.hosts);
  }

  jobs(site: string): DatabaseJobs {
    return this.hosts.dataJobs("shop").find(({ database }) => database.site === site) ?? assert.fail();
  }

  at(site: string): Database {
    return this.jobs(site).database;
  }

  untilSynced(sites: string): void {
    this.until(`[${sites}] is synced`, () => this.group()?.source?.synced.join() === sites);
  }

  writesAt(site: string): void {
    this.movesTo(site);
    const { length } = this.at(site).log;
    this.until(`${site} writes`, () => this.at(site).mayAcknowledge && this.at(site).isStored(length + 1));
  }

  /** Runs until the site writes, and every other one could take over. */
  settlesAt(site: string): this {
    this.writesAt(site);
    const others = this.hosts.databases("shop").filter((one) => one.site !== site);
    this.until(`all follow ${site}`, () => others.every(({ following }) => following === site));
    if (this.config.groups[0]?.data?.lossBytes === null)
      this.untilSynced(others.map((one) => one.site).join());
    this.world.run(1500);
    return this;
  }

  /** Waits until the site's rejoin needs consent, and gives it. */
  discardAt(site: string): void {
    this.insist({ kind: "rejoin", group: "shop", site: siteId(site), discard: true, by: "ann" });
  }

  /** Cuts the site off from the witnesses and the other sites. */
  isolate(site: string): () => void {
    return this.cut(`site ${site}`, "*");
  }

  /** The ticket stays where it is for longer than a failover takes. */
  stays(): void {
    const site = this.group()?.ticket.site;
    this.world.run(6000);
    assert.equal(this.group()?.ticket.site, site);
  }
}
