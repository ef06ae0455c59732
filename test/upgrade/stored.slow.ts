/**
 * A cluster of this build starts on the files that each release wrote, shows what that release read from them, and
 * fails over. A sample has one witness's directory, so the other two get copies of its log.
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFileSync } from "node:child_process";
import crypto from "node:crypto";
import { closeSync, cpSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { mock, test } from "node:test";
import { stringify } from "yaml";
import { loadConfigOrThrow } from "../../src/cli/load-config.js";
import { createFolder } from "../../src/cli/setup/tls-folder.js";
import { leaseUnderDrift } from "../../src/core/model/agents/lease.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { LOG_VERSION } from "../../src/core/model/log/log-version.js";
import type { Member } from "../../src/core/model/members.js";
import type { AuditRecord, GroupState, State } from "../../src/core/model/state.js";
import type { DiskIdentity } from "../../src/format/identity.js";
import type { StartupState } from "../../src/format/startup-state.js";
import { AdminClient } from "../../src/index.js";
import { openStorage } from "../../src/witness/storage/storage.js";
import { act } from "../e2e/harness/act.js";
import { COMMAND } from "../e2e/harness/cluster.js";
import { command } from "../e2e/harness/command.js";
import { GROUP } from "../e2e/harness/document.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { until } from "../support/until.js";
import { THIS } from "./packages.js";
import { LATEST, RELEASES, type Released, samplesOf } from "./released.js";
import { keepDataInMemory } from "./rolling.js";
import { withoutTexts } from "./without-texts.js";

keepDataInMemory();

const SERVICE = join(THIS, "dist/src/cli/demo/service.js");
const ENVIRONMENT = { ...process.env, SAMPLE_SECRET: "not-a-secret", SAMPLE_URL: "http://127.0.0.1:1/in" };
const VIP = "10.60.0.100";
const SLOWLY = { everyMs: 500 };
/** The sample's folder of each agent. */
const AGENTS = { a: "primary", b: "agent" } as const;

/** The machine of an address. The cluster of 0.1.0 ran on loopback, and the others in a lab like this one. */
const machineOf = (address = ""): number => Number(/^10\.0\.(\d)\./.exec(address)?.[1] ?? 1);

/** The processes of a sample's cluster, at the addresses that it has stored. */
class Revived {
  readonly lab = NetLab.create({ sites: 3 });
  readonly directory = temporaryDirectory("stored");
  readonly identity: DiskIdentity;
  /** As the release read it. */
  readonly state: State;
  readonly config: ClusterConfig;
  readonly #archive: string;
  readonly #stored: string;
  readonly #logs: string[] = [];

  constructor(release: Released) {
    this.#archive = samplesOf(release);
    execFileSync("tar", ["-xzf", this.#archive, "-C", this.directory]);
    const contents = JSON.parse(readFileSync(this.at("contents.json"), "utf8"));
    // The agents' files are from the time of the later directory.
    this.#stored = "compacted" in contents ? "compacted" : "witness";
    this.identity = contents[this.#stored].identity;
    this.state = contents[this.#stored].state;
    this.config = this.state.config ?? assert.fail("the sample has no configuration");
  }

  at(...names: string[]): string {
    return join(this.directory, ...names);
  }

  /** Samples hold neither the configuration's file nor certificates. */
  async prepare(): Promise<void> {
    const shown = await command(["config", "show", "--from", this.at("state.pmbackup")]);
    // A cluster that is configured from files leaves the text out of its backups.
    const text =
      this.state.configSource === undefined
        ? readFileSync(this.#archive.replace(/tgz$/, "yaml"))
        : shown.stdout;
    writeFileSync(this.at("pointsman.yaml"), text);
    await createFolder(this.at("tls"), await loadConfigOrThrow(this.at("pointsman.yaml")), "e2e");
    cpSync(this.at(this.#stored), this.at("copy"), { recursive: true });
    const { storage, restored } = await openStorage({ directory: this.at("copy"), identity: this.identity });
    await storage.close();
    for (const member of this.state.members)
      if (member.witness !== this.identity.witness) await this.#copyLog(restored, member);
  }

  startWitness(id: string): AdminClient {
    const { peers, admin } = this.config.witnesses.find((one) => one.id === id) ?? assert.fail(id);
    const machine = machineOf(peers[0]);
    this.lab.run(machine, "ip", ["address", "replace", admin.replace(/:\d+$/, "/32"), "dev", "lo"]);
    const data = id === this.identity.witness ? this.at(this.#stored) : this.at(id);
    const words = ["run", "--config", this.at("pointsman.yaml"), "--witness", id, "--data", data];
    this.#start(id, machine, [COMMAND, ...words], this.at("tls", id));
    return new AdminClient({ address: join(data, "admin.sock") });
  }

  startAgent(site: keyof typeof AGENTS): void {
    const data = this.at(AGENTS[site]);
    // The agent would finish this departure, and change the units of the host that runs the tests.
    rmSync(join(data, "left-going"), { force: true });
    const file = {
      ...{ cluster: this.config.cluster, site, data },
      witnesses: Object.fromEntries(this.config.witnesses.map(({ id, peers }) => [id, peers[0]])),
      tls: { mode: "require", directory: this.at("tls", `agent-${site}`) },
      groups: { [GROUP]: { addresses: { address: `${VIP}/24`, interface: "c0" } } },
    };
    const machine = site === "a" ? 1 : 2;
    this.lab.run(machine, "ip", ["address", "add", `10.60.0.${machine}/24`, "dev", "c0"]);
    writeFileSync(this.at(`${site}.yaml`), stringify(file));
    this.#start(`agent-${site}`, machine, [COMMAND, "agent", "--config", this.at(`${site}.yaml`)]);
  }

  /** Starts what the group's checks ask at that site. */
  startServices(site: string): ChildProcess[] {
    const group = this.config.groups.find(({ id }) => id === GROUP);
    const { targets } = group?.sites.find((one) => one.site === site) ?? assert.fail(site);
    return targets.map(({ id, probe }) => {
      assert.ok(probe.kind === "http" || probe.kind === "tcp");
      const { hostname, port } = new URL(
        probe.kind === "http" ? probe.url : `tcp://${probe.host}:${probe.port}`,
      );
      return this.#start(`${site}-${id}`, machineOf(hostname), [SERVICE, port, id, hostname]);
    });
  }

  /** The sites whose kernel has the virtual address. */
  holders(): string[] {
    return ["a", "b"].filter((_, at) => this.lab.run(at + 1, "ip", ["address"]).includes(`${VIP}/`));
  }

  tails(): string {
    return execFileSync("tail", ["-n", "15", "/dev/null", ...this.#logs], { encoding: "utf8" });
  }

  destroy(): void {
    this.lab.destroy();
    removeDirectory(this.directory);
  }

  /** Makes a member's directory, with the disk id under which the sample knows it. It has no snapshot to start from. */
  async #copyLog(
    { adopted, hardState, entries }: StartupState,
    { witness, node, disk }: Member,
  ): Promise<void> {
    const identity = { cluster: this.identity.cluster, witness };
    const random = mock.method(crypto, "randomUUID", () => disk);
    syncBuiltinESMExports();
    const { storage } = await openStorage({ directory: this.at(witness), identity });
    random.mock.restore();
    syncBuiltinESMExports();
    await storage.adopt({ ...(adopted ?? assert.fail("the sample was no member")), node });
    await storage.append({ hardState, entries, snapshot: null });
    await storage.close();
  }

  #start(name: string, machine: number, words: readonly string[], cwd = this.directory): ChildProcess {
    this.#logs.push(this.at(`${name}.log`));
    const log = openSync(this.at(`${name}.log`), "a");
    const child = this.lab.spawn(machine, process.execPath, words, {
      cwd,
      env: ENVIRONMENT,
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    return child;
  }
}

/** What a start must not change. */
function factsOf({ id, mode, holdReason, ticket, lastEpoch }: GroupState): unknown {
  return { id, mode, holdReason, ticket, lastEpoch };
}

/** Log version 16 has the leader wait longer for a running lease, because it allows clocks to be 10 % wrong. */
function withLongerWait(group: GroupState): GroupState {
  const { lease } = group.ticket;
  return lease === undefined
    ? group
    : { ...group, ticket: { ...group.ticket, lease: leaseUnderDrift(lease, 0.1) } };
}

async function historyAt(client: AdminClient): Promise<AuditRecord[]> {
  const records: AuditRecord[] = [];
  for (let more = true; more;) {
    const { index = 0, seq = null } = records.at(-1) ?? {};
    const page = await client.history({ since: { index, seq }, limit: 1000 });
    records.push(...page.records);
    more = page.more;
  }
  return records;
}

for (const release of Object.values(RELEASES))
  test(`a cluster starts on the files of ${release.version}, shows their groups and history, and fails over`, {
    skip: skipWithoutNetns(),
  }, async (t) => {
    const revived = new Revived(release);
    const { state, config, identity } = revived;
    const before = state.groups[GROUP] ?? assert.fail(`the sample has no ${GROUP}`);
    const [from, to] = before.ticket.site === "a" ? ["a", "b"] : ["b", "a"];
    // The cluster of 0.1.0 had no agents.
    const hasAgents = before.ticket.lease !== undefined;
    const served = async (site: string): Promise<void> => {
      if (hasAgents)
        await until(`only ${site} has the address`, () => revived.holders().join() === site, SLOWLY);
    };
    const clients: AdminClient[] = [];
    try {
      await revived.prepare();
      const [services] = [revived.startServices(from), revived.startServices(to)];
      if (hasAgents) for (const site of ["a", "b"] as const) revived.startAgent(site);

      await act(t, "two witnesses raise the log without the third", async () => {
        const [second = "", third = ""] = config.witnesses
          .map(({ id }) => id)
          .filter((id) => id !== identity.witness);
        const first = revived.startWitness(identity.witness);
        clients.push(first, revived.startWitness(second));
        await until(
          "the log is raised",
          async () => (await first.members()).logVersion >= LATEST.logVersion,
          SLOWLY,
        );
        clients.push(revived.startWitness(third));
      });

      await act(t, "every witness shows the groups and the history, and the primary serves", async () => {
        await served(from);
        for (const client of clients) {
          await until(
            "the log is current",
            async () => (await client.members()).logVersion === LOG_VERSION,
            SLOWLY,
          );
          const { groups, configDiffers } = await until(
            "it has the log",
            () => client.status({ linearizable: true }),
            SLOWLY,
          );
          assert.deepEqual(
            groups.map(({ group }) => factsOf(group)),
            Object.values(state.groups).map(withLongerWait).map(factsOf),
          );
          assert.equal(configDiffers, false);
          assert.ok(state.history.length > 20);
          assert.deepEqual(
            withoutTexts((await historyAt(client)).slice(0, state.history.length)),
            withoutTexts(state.history),
          );
        }
      });

      await act(t, "the primary's service dies, and the other site takes over", async () => {
        const shop = async () => (await clients[0]?.status())?.groups.find(({ group }) => group.id === GROUP);
        await until(
          "both sites are up",
          async () => (await shop())?.sites.every(({ verdict }) => verdict === "up"),
          SLOWLY,
        );
        for (const service of services) service.kill("SIGKILL");
        const { ticket } = await until(
          `${to} is primary`,
          async () => {
            const { group } = (await shop()) ?? assert.fail();
            return group.ticket.site === to && group.plan?.status === "done" && group;
          },
          SLOWLY,
        );
        assert.deepEqual([ticket.status, ticket.epoch], ["held", before.lastEpoch + 1]);
        await served(to);
      });
    } catch (error) {
      console.error(revived.tails());
      throw error;
    } finally {
      revived.destroy();
    }
  });
