/** `agent fence --lay` and a running agent meet a firewall that was saved with `nft list ruleset`. A client judges. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { EpochFile } from "../../../../src/agent/epoch-file.js";
import { epoch } from "../../../../src/core/base/ids.js";
import { MAIN } from "../../../cli/command.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { skipWithoutNetns } from "../../../support/netns.js";
import { Segment } from "../../../support/segment.js";
import { until } from "../../../support/until.js";
import { groupResources, HostProcess } from "../fixture.js";

const skip = skipWithoutNetns();
const OWNER = { cluster: "acme", agent: "host-1" };
const SERVER = `require("node:net").createServer((s) => s.on("error", () => {}).end()).listen(8080, () => console.log("ready"))`;
const CLIENT = `require("node:net").connect(8080, process.argv[1], () => console.log("open")).on("error", (e) => console.log(e.code)).resume()`;
const SHUT = "ECONNREFUSED";

class Stage {
  readonly segment = Segment.create(2);
  readonly #directory = temporaryDirectory("fence");
  readonly #data = join(this.#directory, "data");
  readonly #command = [MAIN, "agent", "--config", join(this.#directory, "agent.yaml")];

  static async begin(t: TestContext): Promise<Stage> {
    const stage = new Stage();
    t.after(() => {
      stage.segment.destroy();
      removeDirectory(stage.#directory);
    });
    mkdirSync(stage.#data);
    stage.fence(8080);
    const server = stage.segment.spawn(1, process.execPath, ["-e", SERVER], { stdio: "pipe" });
    await once(server.stdout ?? server, "data");
    return stage;
  }

  fence(port: number): void {
    const groups = { web: { ports: { tcp: port, refuse: "reset" } } };
    const file = { ...OWNER, site: "a", data: this.#data, witnesses: { w: "127.0.0.1:7400" }, groups };
    writeFileSync(join(this.#directory, "agent.yaml"), JSON.stringify(file));
  }

  async remember(state: "observed" | "enabled"): Promise<void> {
    const { file } = await EpochFile.read(this.#data, OWNER);
    const web = state === "observed" ? { seen: epoch(0), ungated: true } : { seen: epoch(1) };
    await file.replace({ web: { ...web, own: epoch(0) } });
  }

  lay(): string {
    return this.segment.run(1, process.execPath, [...this.#command, "fence", "--lay"]);
  }

  async startAgent(): Promise<{ output(): string; end(signal: NodeJS.Signals): Promise<unknown> }> {
    const child = this.segment.spawn(1, process.execPath, this.#command, { stdio: "pipe" });
    let output = "";
    child.stdout?.on("data", (text) => {
      output += text;
    });
    await until("the agent has begun", () => output.includes("started"));
    const end = (signal: NodeJS.Signals): Promise<unknown> => {
      child.kill(signal);
      return once(child, "exit");
    };
    return { output: () => output, end };
  }

  save(): string {
    return this.segment.run(1, "nft", ["list", "ruleset"]);
  }

  load(saved: string): void {
    const file = join(this.#directory, "nftables.conf");
    writeFileSync(file, `flush ruleset\n${saved}`);
    this.segment.run(1, "nft", ["-f", file]);
  }

  knock(): string {
    return this.segment.run(2, process.execPath, ["-e", CLIENT, this.segment.address(1)]).trim();
  }
}

test("a table that was saved while the group observed opens nothing after `enable`", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  await stage.remember("observed");
  stage.lay();
  const saved = stage.save();
  stage.load(saved);
  stage.lay();
  assert.equal(stage.knock(), "open", "a group that still observes is cut off");

  await stage.remember("enabled");
  stage.load(saved);
  assert.match(stage.lay(), /is installed and blocks the traffic;/);
  assert.equal(stage.knock(), SHUT);

  await stage.remember("observed");
  assert.match(stage.lay(), /blocks the traffic;/);
  assert.equal(stage.knock(), SHUT, "a gate that was in effect is opened");
});

test("a table that was saved before a port was fenced does not leave that port open", { skip }, async (t) => {
  const stage = await Stage.begin(t);
  stage.fence(8081);
  stage.lay();
  stage.fence(8080);
  stage.lay();
  assert.equal(stage.knock(), SHUT);
});

test("a primary's lease survives the fence while its agent restarts, but not in another boot", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  await stage.remember("enabled");
  const ports = { ports: [{ protocol: "tcp", from: 8080, to: 8080 }], allow: [], refuse: "reset" } as const;
  const primary = new HostProcess(stage.segment, 1, { groups: [groupResources({ ports })] });
  await primary.call("start");
  await primary.serve({ forMs: 600_000 });
  primary.process.kill("SIGKILL");
  await once(primary.process, "exit");
  assert.match(stage.lay(), /was not changed/);
  assert.equal(stage.knock(), "open");

  // The lease has not ended by the wall clock either, as on a host that boots with a wrong time.
  const saved = stage.save().replace(/boot_\w+/, "boot_0");
  stage.load(saved);
  assert.equal(stage.knock(), "open");
  stage.lay();
  assert.equal(stage.knock(), SHUT);
});

test("a running agent shuts a saved table that a reload brings back, and keeps its own for a successor", {
  skip,
}, async (t) => {
  const stage = await Stage.begin(t);
  await stage.remember("observed");
  stage.lay();
  const saved = stage.save();
  await stage.remember("enabled");
  const agent = await stage.startAgent();
  await until("the port is shut", () => stage.knock() === SHUT);
  stage.load(saved);
  await until("the agent notices", () => agent.output().includes("hands_gate_lost"));
  await until("the port is shut again", () => stage.knock() === SHUT);

  await agent.end("SIGUSR2");
  const handedOver = stage.save();
  stage.lay();
  assert.equal(stage.save(), handedOver);
});
