/**
 * Agents are reloaded, restarted and killed as their unit in examples/systemd does it, while a client connects
 * every 20 ms. The lease is long, so that no act depends on the machine's speed; bench/harm.ts measures the gaps.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { COMMAND } from "./harness/cluster.js";
import { siteMachine } from "./harness/machine.js";
import { HOST, type HostName } from "./harness/tickets/network.js";
import { skipTickets, TicketsScene } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { clockMs } from "./harness/tickets/watched.js";

/** The agent of one host, driven by the lines of its unit. */
class Unit {
  readonly file: string;
  readonly #scene: TicketsScene;
  readonly #host: HostName;
  readonly #pidFile: string;

  constructor(scene: TicketsScene, host: HostName) {
    this.#scene = scene;
    this.#host = host;
    this.file = join(scene.cluster.directory, `agent-${host}.yaml`);
    this.#pidFile = join(scene.cluster.directory, `agent-${host}.pid`);
    writeFileSync(this.#pidFile, String(scene.cluster.pid(`agent-${host}`)));
  }

  get pid(): number {
    return Number(readFileSync(this.#pidFile, "utf8"));
  }

  get log(): string {
    return readFileSync(join(this.#scene.cluster.directory, `agent-${this.#host}.log`), "utf8");
  }

  async start(): Promise<void> {
    rmSync(this.#pidFile);
    this.#run([]);
    await until("the agent has started", () => existsSync(this.#pidFile), { timeoutMs: 60_000 });
  }

  /** Gives the exit code. */
  async reload(): Promise<number | null | undefined> {
    this.#run(["reload"]);
    return (await this.#scene.cluster.exited(`agent-${this.#host}`))?.code;
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    const { pid } = this;
    process.kill(pid, signal);
    await until("the agent has ended", () => !isAlive(pid), { everyMs: 10 });
  }

  #run(words: readonly string[]): void {
    const { cluster, network } = this.#scene;
    const line = [COMMAND, "agent", ...words, "--config", this.file, "--pid-file", this.#pidFile];
    cluster.startProgram(`agent-${this.#host}`, siteMachine(network.lab, HOST[this.#host]), line);
  }
}

function isAlive(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
  } catch {
    return false;
  }
}

test("an agent that is replaced keeps its gate open", { skip: skipTickets() }, async (t) => {
  const scene = await TicketsScene.create({
    timings: { ...TEST_OPTIONS.timings, lease: "10s" },
    probes: { interval: "1s", timeout: "1s" },
  });
  try {
    const host = await scene.calm();
    const [primary, standby] = [new Unit(scene, host), new Unit(scene, host === "a" ? "b" : "a")];
    const inside = ["netns", "exec", scene.network.lab.namespace(HOST[host])];
    const nft = async (...words: string[]): Promise<string> =>
      (await promisify(execFile)("ip", [...inside, "nft", "--handle", ...words])).stdout;
    const table = (): Promise<string> => nft("list", "table", "inet", `pointsman-e2e-${host}`);
    const built = (await table()).split("\n")[0];
    const openingOf = async (): Promise<string | undefined> => /@lease-\S+/.exec(await table())?.[0];
    const play = (name: string, body: () => Promise<void>): Promise<void> =>
      act(t, name, async () => {
        const fromMs = clockMs();
        await body();
        const door = await openingOf();
        await until("the lease is renewed", async () => (await openingOf()) !== door);
        await scene.served(host);
        t.diagnostic(`${name}: longest wait for an answer ${scene.outageMs({ fromMs, toMs: clockMs() })} ms`);
        assert.equal(scene.gates(host).shut, 0, scene.beforeShut(host));
        assert.equal((await table()).split("\n")[0], built, "the table was built again");
      });
    const reloads = async (): Promise<void> => {
      for (const unit of [standby, primary]) {
        const { pid } = unit;
        assert.equal(await unit.reload(), 0);
        assert.ok(unit.pid !== pid && isAlive(unit.pid));
        await until("the old process has ended", () => !isAlive(pid));
      }
    };

    await play("by a reload", reloads);
    await play("the successor ignores the signals of log rotation", async () => {
      for (const signal of ["SIGUSR1", "SIGHUP"]) {
        process.kill(primary.pid, signal);
        await until(`${signal} is logged`, () => primary.log.includes(`${signal} is ignored`));
      }
    });
    await play("a reload with a bad file fails, and changes nothing", async () => {
      const [{ pid }, good] = [primary, readFileSync(primary.file, "utf8")];
      appendFileSync(primary.file, "wachtdog: /dev/null\n");
      assert.equal(await primary.reload(), 78);
      writeFileSync(primary.file, `${good}watchdog: /dev/no-such-watchdog\n`);
      assert.equal(await primary.reload(), 69);
      writeFileSync(primary.file, good);
      assert.ok(primary.pid === pid && isAlive(pid));
      assert.match(primary.log, /hands_no_watchdog[\s\S]*reload_failed/);
    });
    await play("by a crash and a start", async () => {
      await primary.end("SIGKILL");
      await primary.start();
    });
    await play("without any leader: by a reload, and by a restart", async () => {
      await Promise.all(["w-a", "w-b"].map((id) => scene.cluster.kill(id)));
      await reloads();
      await primary.end("SIGUSR2");
      await primary.start();
    });
    await act(t, "a stop still shuts the gate, and then there is nothing to reload", async () => {
      await primary.end("SIGTERM");
      assert.equal(scene.gates(host).shut, 1);
      assert.doesNotMatch(await nft("list", "ruleset"), /lease-/);
      assert.equal(await primary.reload(), 69);
      assert.match(primary.log, /agent_not_running/);
    });
  } catch (error) {
    process.stderr.write(`${scene.agentTails()}\n`);
    throw error;
  } finally {
    await scene.destroy();
  }
});
