/** Causes each incident of docs/incidents in the manual's first cluster, and types the page's commands. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type Document, parseDocument } from "yaml";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { NAME, VIP } from "./harness/lab/addresses.js";
import { KEY_FILE, Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { Pages } from "./harness/lab/pages.js";
import { commandsOf, play } from "./harness/lab/transcript.js";
import { Worker } from "./harness/lab/worker.js";

const CONFIG = "/etc/pointsman/pointsman.yaml";
const HOOK = "/etc/pointsman/hooks/promote";
const pages = new Pages("incidents");

class Scene {
  readonly lab: Lab;
  readonly a: Machine;
  readonly b: Machine;
  readonly c: Machine;
  readonly webA: Machine;
  readonly webB: Machine;
  readonly witnesses: readonly Machine[];
  readonly worker: Worker | undefined;

  constructor(lab: Lab, worker?: Worker) {
    this.worker = worker;
    this.lab = lab;
    this.a = lab.machine("a");
    this.b = lab.machine("b");
    this.c = lab.machine("c");
    this.webA = lab.machine("web-a");
    this.webB = lab.machine("web-b");
    this.witnesses = [this.a, this.b, this.c];
  }

  /** With agents, a `promote` hook, and short pauses. */
  async setUp(): Promise<void> {
    const page = readFileSync(join(THIS, "docs/start/first-cluster.md"), "utf8");
    const [init, invite, , agents] = [...page.matchAll(/^```console\n(.*?)^```/gms)].map(([, text]) => text);
    await play(this.lab, commandsOf(`${init}${invite}`));
    this.promoteWith("true");
    for (const one of this.witnesses)
      one.write(
        "/etc/pointsman/pointsman-local.yaml",
        `cluster: shop\nwitness: w-${one.name}\nallow: { programs: [/etc/pointsman/hooks] }\n`,
      );
    await play(this.lab, commandsOf(`${agents}a# pointsman enable shop`));
    await this.configure({ promote: { exec: [HOOK] }, holdDown: "1s", stability: "1s", retry: { limit: 2 } });
    await this.b.shows("status", /ready: would fail over to b/);
  }

  promoteWith(line: string): void {
    for (const one of this.witnesses) one.write(HOOK, `#!/bin/sh\n${line}\n`, 0o755);
  }

  async configure(keys: Record<string, unknown>): Promise<void> {
    const config = parseDocument(await this.b.run("pointsman config show"));
    for (const [key, value] of Object.entries(keys)) config.setIn(["groups", "shop", key], value);
    this.b.write("/tmp/next.yaml", String(config));
    await until("the change is accepted", () => this.b.run("pointsman config apply /tmp/next.yaml --yes"));
  }

  async atEachWitness(page: string, part: string): Promise<void> {
    await Promise.all(this.witnesses.map((one) => pages.type(one, page, part, { "w-a": `w-${one.name}` })));
  }

  async explains(page: string, pattern: RegExp): Promise<void> {
    const look = async (): Promise<boolean> => {
      assert.match(await pages.type(this.b, page, "explain"), pattern);
      return true;
    };
    await until("the page's command shows the cause", look, { everyMs: 1000 });
  }

  async servedBy(site: string): Promise<void> {
    await this.lab.servedBy(site);
    await this.worker?.runsOnlyAt(this.lab.machine(`web-${site}`));
  }

  /** The customer must have reached site b; then site a is repaired, and serves again. */
  async expectFailoverAndReturn(): Promise<void> {
    await this.servedBy("b");
    await this.webA.run("systemctl start nginx");
    await this.b.shows("status", /fail over to a/);
    await pages.type(this.b, "no-failover", "--to a");
    await this.servedBy("a");
    await this.b.shows("status", /fail over to b/);
  }
}

async function diagnose(t: TestContext, { b, c, webA }: Scene): Promise<void> {
  await act(t, "the first commands show the primary", async () => {
    assert.match(await pages.type(b, "diagnose", "status"), /primary a/);
    assert.match(await pages.type(b, "diagnose", "codes", { CODE: "hold_blocks" }), /on hold/);
    assert.equal((await pages.type(b, "diagnose", "dig")).match(/10\.1\.0\.10/g)?.length, 2);
    assert.match(await pages.type(b, "diagnose", "agents"), /shop/);
    assert.match(await pages.type(webA, "diagnose", "agent check"), /@lease-shop/);
  });
  await act(t, "a wiped witness is refused, and replaced", async () => {
    await c.run("systemctl stop pointsman@w-c; rm -r /var/lib/pointsman; systemctl start pointsman@w-c");
    await b.shows("members", /other_disk/);
    assert.match(await pages.type(b, "witness", "journalctl"), /other_disk/);
    await pages.type(b, "witness", "replace");
    await b.shows("status", /ready: would fail over to b/);
  });
}

async function noFailover(t: TestContext, scene: Scene): Promise<void> {
  const { b, webA, lab } = scene;
  await act(t, "a group on hold is forced over", async () => {
    await b.run("pointsman hold shop --reason forgotten");
    await webA.run("systemctl stop nginx");
    await b.shows("explain shop", /the primary, a, is down/);
    await scene.explains("no-failover", /hold_blocks/);
    await b.shows("status", /NOT SERVED/);
    await pages.type(b, "diagnose", "status");
    await pages.type(b, "no-failover", "--primary-down");
    await lab.servedBy("b");
    await pages.type(b, "no-failover", "resume");
    await scene.expectFailoverAndReturn();
  });
  await act(t, "a proposal is approved", async () => {
    await scene.configure({ mode: "approve" });
    await webA.run("systemctl stop nginx");
    await scene.explains("no-failover", /awaits_approval/);
    await pages.type(b, "no-failover", "approve");
    await lab.servedBy("b");
    await scene.configure({ mode: "automatic", failsafe: "always" });
    await scene.expectFailoverAndReturn();
  });
  await act(t, "a silent primary is declared off", async () => {
    webA.switchOff();
    await scene.explains("no-failover", /primary_silent/);
    await pages.type(b, "no-failover", "--primary-off");
    await webA.switchOn();
    await scene.configure({ failsafe: "standbys" });
    await scene.expectFailoverAndReturn();
  });
}

async function failedSwitch(t: TestContext, scene: Scene): Promise<void> {
  const { b, webA, lab, witnesses } = scene;
  await act(t, "a failed hook is read, repaired and resumed", async () => {
    scene.promoteWith("echo no space left; exit 1");
    await webA.run("systemctl stop nginx");
    await scene.explains("failed-switch", /hold_blocks.*no space left/s);
    scene.promoteWith("true");
    await pages.type(b, "failed-switch", "resume");
    await scene.expectFailoverAndReturn();
  });
  await act(t, "a switchover is aborted", async () => {
    scene.promoteWith('[ "$POINTSMAN_TO" = a ] || sleep 9');
    await b.run("pointsman switchover shop --to b");
    await pages.type(b, "failed-switch", "abort");
    await b.shows("history shop --moves", /rolled back|aborted/);
    await b.shows("status", /ready: would fail over to b/);
    await lab.servedBy("a");
    scene.promoteWith("true");
  });
  await act(t, "a failover with a wrong key is given up, and finished later", async () => {
    for (const one of witnesses) await one.run("tsig-keygen pointsman > /etc/pointsman/tsig.key");
    await webA.run("systemctl stop nginx");
    await b.shows("explain shop", /plan_running/);
    await scene.explains("failed-switch", /dns_badsig/);
    await pages.type(b, "failed-switch", "hold");
    await scene.explains("failed-switch", /hold_blocks/);
    for (const one of witnesses) await one.run(`cat ${KEY_FILE} > /etc/pointsman/tsig.key`);
    await pages.type(b, "failed-switch", "resume");
    await scene.expectFailoverAndReturn();
  });
}

async function lostWitnesses(t: TestContext, scene: Scene): Promise<void> {
  const { a, b, c, webA, webB, witnesses, worker } = scene;
  await act(t, "the last witness takes over, and the others return", async () => {
    for (const one of [a, c, webA]) one.switchOff();
    const look = (): Promise<string> => pages.type(b, "no-leader", "status");
    await until("it names the command", async () => /NO LEADER.*takeover --to b/s.test(await look()), {
      everyMs: 1000,
    });
    await pages.type(b, "no-leader", "takeover");
    await scene.servedBy("b");
    for (const one of [a, c, webA]) await one.switchOn();
    const voters = async () =>
      (await pages.type(b, "no-leader", "members")).match(/^\W*w-[abc] .*\bvoter\b/gm);
    await until("all vote", async () => (await voters())?.length === 3, { everyMs: 2000 });
    // A hold stands in for the higher epoch that a takeover on the other side would leave.
    await b.run("pointsman hold shop --reason epoch");
    await pages.type(b, "no-leader", "pointsman resume");
    await scene.expectFailoverAndReturn();
  });
  await act(t, "without any witness, the service is moved by hand", async () => {
    // So that the witnesses do not fail over by themselves afterwards.
    await b.run("pointsman hold shop --reason forgotten");
    for (const one of witnesses) await one.run(`systemctl stop pointsman@w-${one.name}`);
    webA.switchOff();
    await assert.rejects(pages.type(b, "by-hand", "status"), /ended with 3/);
    await pages.type(webB, "by-hand", "nft");
    scene.promoteWith('echo "$(id -un) promotes $POINTSMAN_TO"');
    assert.match(await pages.type(b, "by-hand", HOOK), /pointsman promotes b/);
    await worker?.startByHand(webB);
    await pages.type(webB, "by-hand", "arping");
    assert.equal(await c.run(`curl -sSm 5 ${VIP}`), "b");
    await pages.type(b, "by-hand", "nsupdate");
    await scene.servedBy("b");
    for (const one of witnesses) await one.run(`systemctl start pointsman@w-${one.name}`);
    await b.shows("status", /leader w-/);
    await worker?.putBack(webB);
    await pages.type(webB, "by-hand", "addr del");
    await b.shows("explain shop", /the primary, a, is down/);
    await pages.type(b, "diagnose", "status");
    await pages.type(b, "by-hand", "switchover");
    await b.run("pointsman resume shop");
    await webA.switchOn();
    await scene.expectFailoverAndReturn();
  });
}

async function restore(t: TestContext, scene: Scene): Promise<void> {
  const { a, b, c, webA, webB, witnesses, worker } = scene;
  const install = (text: string, edit: (config: Document) => void): void => {
    const config = parseDocument(text);
    config.set("version", Number(config.get("version")) + 1);
    edit(config);
    for (const one of witnesses) one.write(CONFIG, String(config));
  };
  await act(t, "a backup from before the last switch is restored", async () => {
    await a.run("pointsman backup --out /root/shop.backup; pointsman switchover shop --to b --wait");
    for (const one of [b, c]) one.write("/root/shop.backup", readFileSync(a.outside("/root/shop.backup")));
    await scene.atEachWitness("restore", "disable");
    await assert.rejects(pages.type(a, "restore", "status"), /ended with 3/);
    await scene.atEachWitness("restore", "sudo mv");
    await pages.type(a, "restore", "config show");
    install(a.read("/root/restored.yaml"), (config) => config.set("cluster", "shop2"));
    for (const one of witnesses) await one.run("sed -i s/shop/shop2/ /etc/pointsman/pointsman-local.yaml");
    await scene.atEachWitness("restore", "pointsman restore");
    await pages.type(webA, "restore", "pointsman-agent", { "shop-b": "shop-a" });
    await pages.type(webB, "restore", "pointsman-agent");
    await worker?.rebind("shop");
    await scene.atEachWitness("restore", "enable");
    await a.shows("status", /NOT SERVED.*primary a.*names_differ.*leader w-/s);
    assert.doesNotMatch(await pages.type(a, "restore", "status"), /clients served/);
    assert.match(await pages.type(a, "restore", "plan"), /would start now/);
    await pages.type(a, "restore", "switchover");
    await pages.type(a, "restore", "resume");
    await scene.servedBy("b");
    await a.shows("status", /ready: would fail over to a/);
  });
  await act(t, "one data directory is recovered", async () => {
    const text = await a.run("pointsman config show");
    await scene.atEachWitness("restore", "disable");
    install(text, (config) => {
      for (const id of ["w-b", "w-c"]) config.deleteIn(["witnesses", id]);
    });
    await assert.rejects(pages.type(a, "restore", "unsafe-recover", { shop: "shop2" }), /ended with 2/);
    await pages.type(a, "restore", "--i-accept-data-loss", { shop: "shop2" });
    await pages.type(a, "restore", "enable");
    await a.shows("status", /primary b.*leader w-a/s);
    await pages.type(a, "restore", "resume");
    await scene.servedBy("b");
  });
  await act(t, "the cluster is rebuilt from its configuration alone", async () => {
    await pages.type(a, "restore", "disable");
    install(a.read("/root/restored.yaml"), (config) => {
      config.set("cluster", "shop3");
      config.setIn(["groups", "shop", "mode"], "hold");
    });
    for (const one of witnesses)
      await one.run("rm -r /var/lib/pointsman; sed -i s/shop2/shop3/ /etc/pointsman/pointsman-local.yaml");
    await a.run(
      `printf 'server 10.0.0.53\\nupdate delete _pointsman.${NAME} TXT\\nsend\\n' | nsupdate -k ${KEY_FILE}`,
    );
    await pages.type(webA, "restore", "pointsman-agent", { shop2: "shop3", "shop-b": "shop2-a" });
    await pages.type(webB, "restore", "pointsman-agent", { shop2: "shop3", "shop-b": "shop2-b" });
    await worker?.rebind("shop2");
    await scene.atEachWitness("restore", "enable");
    await a.shows("plan shop --to b", /would start now/);
    await pages.type(a, "restore", "switchover");
    await pages.type(a, "restore", "resume");
    await scene.servedBy("b");
    await a.shows("status", /ready: would fail over to a/);
  });
}

test("a service follows a takeover, a manual move and a restore", { skip: skipLab() }, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"], ttl: 1 }, async (lab) => {
    const worker = new Worker([lab.machine("web-a"), lab.machine("web-b")], pages);
    const sampler = setInterval(() => worker.sample(), 20);
    t.after(() => clearInterval(sampler));
    const scene = new Scene(lab, worker);
    await scene.setUp();
    await scene.configure({ fence: { agent: { stop: "6s" } } });
    await worker.install();
    await scene.servedBy("a");
    await scene.b.shows("status", /ready: would fail over to b/);
    for (const incidents of [lostWitnesses, restore]) await incidents(t, scene);
  }),
);

// Last, because it also checks that every command of the pages has been typed.
test("the commands of the incident pages end each incident", { skip: skipLab() }, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"], ttl: 1 }, async (lab) => {
    const scene = new Scene(lab);
    await scene.setUp();
    for (const incidents of [diagnose, noFailover, failedSwitch, lostWitnesses, restore])
      await incidents(t, scene);
    pages.expectAllUsed();
  }),
);
