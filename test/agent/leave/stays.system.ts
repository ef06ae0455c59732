/** What a departure says stays on a host without systemd, and that it does stay. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import type { LeavePlan } from "../../../src/agent/leave/contract.js";
import { loadAgentConfig } from "../../../src/config/agent-file.js";
import { MAIN } from "../../cli/command.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { Segment } from "../../support/segment.js";

const TASKS = fileURLToPath(new URL("../../../src/agent/leave/root-main.js", import.meta.url));
const skip = skipWithoutNetns();

interface Stage {
  readonly folder: string;
  /** Runs a command line on the host, whose /run is empty. */
  sh(line: string): string;
  task<T>(name: "describe" | "release", role: string): T;
}

async function stage(t: TestContext, shop: (folder: string) => object): Promise<Stage> {
  const segment = Segment.create(1);
  const folder = temporaryDirectory("stays");
  t.after(() => {
    segment.destroy();
    removeDirectory(folder);
  });
  const data = join(folder, "agent");
  mkdirSync(data);
  const file = {
    cluster: "acme",
    site: "a",
    data,
    witnesses: { w: "127.0.0.1:7400" },
    groups: { shop: shop(folder) },
  };
  writeFileSync(join(folder, "agent.yaml"), JSON.stringify(file));
  const loaded = await loadAgentConfig(join(folder, "agent.yaml"), "start");
  const { config } = loaded.kind === "refused" ? assert.fail(JSON.stringify(loaded.errors)) : loaded;
  const sh = (line: string): string =>
    segment
      .run(1, "unshare", ["--mount", "sh", "-ec", `mount -t tmpfs run /run; cd ${folder}; ${line}`])
      .trim();
  const task = <T>(name: string, role: string): T => {
    const argument = { group: "shop", role, together: [{ group: "shop", role }], config };
    writeFileSync(join(folder, "task"), JSON.stringify({ name, argument }));
    sh(`${process.execPath} ${TASKS} .`);
    const { value, error } = JSON.parse(readFileSync(join(folder, "answer"), "utf8"));
    return error === undefined ? value : assert.fail(error);
  };
  return { folder, sh, task };
}

test("without systemd, the fence at boot shuts the ports that a leave has kept", { skip }, async (t) => {
  const { sh, task } = await stage(t, () => ({ ports: { tcp: ["8000-8009"], udp: [53] } }));
  const [remark = ""] = task<string[]>("release", "standby");
  assert.match(remark, /^port 8000-8009, 53\/udp stays shut/);
  const rules = sh("nft list ruleset");
  assert.match(rules, /tcp dport \{? ?8000-8009/);
  sh(`echo '{"cluster":"acme","role":"standby","isDone":true}' > agent/left-shop`);
  const boot = `nft flush ruleset; ${process.execPath} ${MAIN} agent fence --lay --config agent.yaml >/dev/null 2>&1`;
  assert.equal(sh(`${boot}; nft list ruleset`), rules);
  assert.equal(sh(`${/`(.*?)`/.exec(remark)?.[1]}; nft list ruleset; ${boot}; nft list ruleset`), "");
});

test("a port that was fenced only by default stays shut only if the service is down", { skip }, async (t) => {
  const down = await stage(t, () => ({ ports: { tcp: [8080], assumed: [80] } }));
  assert.match(down.task<LeavePlan>("describe", "standby").warnings.join(), /^port 8080, 80 stays shut/);
  const database = await stage(t, (folder) => ({
    ports: { assumed: [80, "443/udp"] },
    database: { postgresql: { data: join(folder, "main"), hosts: { a: "10.77.0.1", b: "10.77.0.2" } } },
  }));
  database.sh("mkdir main");
  assert.doesNotMatch(database.task<LeavePlan>("describe", "standby").warnings.join(), /stays shut/);
});

test("a leave lists the writes that rejoins have set aside", { skip }, async (t) => {
  const { folder, sh, task } = await stage(t, (folder) => ({
    ports: { tcp: [5432], allow: ["10.77.0.0/24"] },
    database: { postgresql: { data: join(folder, "main"), hosts: { a: "10.77.0.1", b: "10.77.0.2" } } },
  }));
  const said = (): string => task<LeavePlan>("describe", "observed").warnings.join("\n");
  sh("mkdir -p main agent/databases/shop/lost");
  assert.doesNotMatch(said(), /writes/);
  assert.doesNotMatch(task<LeavePlan>("describe", "standby").warnings.join(), /stays shut/);
  sh("mkdir main.kept-2e agent/databases/shop/lost/1f");
  const listed = `stay in ${folder}/agent/databases/shop/lost/1f, ${folder}/main.kept-2e, until`;
  for (const text of [said(), task<string[]>("release", "observed").join()])
    assert.ok(text.includes(listed), text);
  const waiting = { id: "3d", transactions: null, keptIn: join(folder, "main"), isWaiting: true };
  writeFileSync(join(folder, "agent/databases/shop/diverged.json"), JSON.stringify(waiting));
  assert.ok(said().includes(`${folder}/main, until`));
});
