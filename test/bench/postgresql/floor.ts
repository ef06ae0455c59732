/**
 * The floor: a bare script that stops one server, promotes the other and moves the address. It has no majority, lease
 * or check, and learns of a kill without looking. Only its word from one site to the other takes the network's time.
 */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { POSTGRESQL, Postgresql } from "../../e2e/harness/data/postgresql.js";
import { open } from "../../e2e/harness/data/postgresql-client.js";
import { DELAY_MS, other } from "../../e2e/harness/data/scene.js";
import { Writers } from "../../e2e/harness/data/writers.js";
import { PLACE } from "../../e2e/harness/tickets/deployment.js";
import { Host } from "../../e2e/harness/tickets/host.js";
import { HOSTS, type HostName, TicketsNetwork, VIP } from "../../e2e/harness/tickets/network.js";
import { clockMs } from "../../e2e/harness/tickets/watched.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { until } from "../../support/until.js";
import type { Contestant } from "./contestant.js";

/** The script handles no others. */
export const FLOOR_FAULTS: readonly string[] = ["server-killed", "switchover"];

const TAKE_ADDRESS = `ip address replace ${VIP}/24 dev lan0; exec arping -q -U -c 1 -I lan0 ${VIP}`;
const DROP_ADDRESS = `exec ip address flush to ${VIP}/32`;
/** A standby that has lost its primary may sleep for five seconds, even after the request to promote it. */
const WAKE =
  "SELECT pg_reload_conf() FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval'";
const EAGERLY = { everyMs: 2 };

export class Floor implements Contestant {
  readonly network = TicketsNetwork.create();
  readonly servers = {} as Record<HostName, Postgresql>;
  readonly writers = new Writers(this.network, POSTGRESQL.client, HOSTS);
  readonly #directory = temporaryDirectory("floor");
  readonly #isSynchronous: boolean;
  #primary: HostName = "a";
  #hasStandby = false;

  private constructor(isSynchronous: boolean) {
    this.#isSynchronous = isSynchronous;
  }

  /** `bin`: PostgreSQL's programs. */
  static async start(bin: string, isSynchronous: boolean): Promise<Floor> {
    const floor = new Floor(isSynchronous);
    try {
      await floor.#setUp(bin);
      return floor;
    } catch (error) {
      await floor.destroy();
      throw error;
    }
  }

  async settle(): Promise<HostName> {
    const primary = this.#primary;
    const standby = this.servers[other(primary)];
    if (!this.#hasStandby) {
      standby.erase();
      await standby.copy(primary);
      // After the copy, so that the standby's commits wait for nobody once it is promoted.
      if (this.#isSynchronous) {
        await this.servers[primary].sql("ALTER SYSTEM SET synchronous_standby_names = '*'");
        await this.servers[primary].sql("SELECT pg_reload_conf()");
      }
      this.#hasStandby = true;
    }
    const fromMs = clockMs();
    this.writers.run();
    const row = await until("a row is written", () => this.writers.latest("outside", primary, fromMs));
    await until("the standby gets it", () => standby.has(row.id));
    return primary;
  }

  async moveTo(site: HostName): Promise<void> {
    const old = this.servers[other(site)];
    const pidFile = old.file("postmaster.pid");
    await old.sql("CHECKPOINT");
    await this.#replace(async () => {
      process.kill(Number.parseInt(readFileSync(pidFile, "utf8"), 10), "SIGINT");
      await until("the primary has stopped", () => !existsSync(pidFile), EAGERLY);
    });
  }

  killServer(site: HostName): Promise<void> {
    return this.#replace(async () => this.servers[site].kill());
  }

  signalManager(): void {
    assert.fail("the script has no process of its own");
  }

  tails(): string {
    const tail = (site: HostName): string[] =>
      readFileSync(this.servers[site].log, "utf8").split("\n").slice(-20);
    return HOSTS.flatMap((site) => [`--- database-${site}`, ...tail(site)]).join("\n");
  }

  async destroy(): Promise<void> {
    for (const server of Object.values(this.servers)) {
      await server.destroy();
      server.place.host.kill();
    }
    this.network.destroy();
    removeDirectory(this.#directory);
  }

  async #replace(stop: () => Promise<void>): Promise<void> {
    const [from, to] = [this.#primary, other(this.#primary)];
    const { query, close } = await open(this.servers[to].place.managementAddress, "postgres");
    const promote = async (): Promise<void> => {
      assert.equal((await query("SELECT pg_promote(false)")).value, "t");
      const isWritable = async (): Promise<boolean> =>
        (await query(`${WAKE}; SELECT pg_is_in_recovery()`)).value === "f";
      await until("the standby is writable", isWritable, EAGERLY);
    };
    try {
      await stop();
      await Promise.all([
        this.#shell(from, DROP_ADDRESS),
        sleep(DELAY_MS).then(() => Promise.all([promote(), this.#shell(to, TAKE_ADDRESS)])),
      ]);
    } finally {
      close();
    }
    this.#primary = to;
    this.#hasStandby = false;
  }

  #shell(site: HostName, script: string): Promise<void> {
    return this.servers[site].place.host.run(["sh", "-ec", script]);
  }

  async #setUp(bin: string): Promise<void> {
    const { lab } = this.network;
    await lab.delay(DELAY_MS);
    const addresses = { a: lab.address(PLACE.a), b: lab.address(PLACE.b) };
    for (const site of HOSTS) {
      const host = await Host.boot(lab, PLACE[site], join(this.#directory, site));
      const managementAddress = lab.managementAddress(PLACE[site]);
      const where = { site, host, bin, addresses, managementAddress, hasSmallDisk: false };
      this.servers[site] = new Postgresql(where);
    }
    await this.servers.a.create();
    await this.#shell("a", TAKE_ADDRESS);
  }
}
