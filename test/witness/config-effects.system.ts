/** The predicted effects of a new configuration, compared with what a simulated cluster then does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClusterShape, documentOf, SMALL_CLUSTER, WRONG_PORT } from "../../sim/document.js";
import { beforeEnabling } from "../../sim/enable-rounds.js";
import { Hosts } from "../../sim/hosts/hosts.js";
import { leads, World } from "../../sim/world.js";
import { epoch } from "../../src/core/base/ids.js";
import type { AdminRequest } from "../../src/core/model/admin.js";
import {
  allTargets,
  type ClusterConfig,
  type GroupConfig,
  type GroupSite,
  type TargetConfig,
} from "../../src/core/model/config.js";
import type { ServiceEffect } from "../../src/protocol/admin/wire-config.js";
import { lookUpNames } from "../../src/witness/config/changes.js";
import { effectsOf, unwatchedAgentsFilter } from "../../src/witness/config/effects.js";
import { type Configured, stateUnder } from "../../src/witness/config/forecast.js";
import { refusalOfEffects } from "../../src/witness/config/validate.js";
import { A, B, config, decideCommand, group, withPrimary } from "../core/model/fixture.js";
import { DataScene } from "../sim/data-fixture.js";
import { ask } from "../sim/log-version-fixture.js";

/** What replaces the first group. */
type Edit = (shop: GroupConfig) => GroupConfig | GroupConfig[];

interface Case {
  readonly shape?: Partial<ClusterShape>;
  /** Runs when site a is primary. */
  readonly first?: (w: World) => void;
  readonly edit: Edit;
  /** As `brief` gives them. */
  readonly effects: readonly string[];
  /** What a person has to do before the predicted moves happen. */
  readonly person?: AdminRequest;
}

const ANN = { group: "shop", by: "ann", reason: "" };
const removed: Edit = () => [];
const renamed: Edit = (shop) => ({ ...shop, id: "store" });
const reversed: Edit = (shop) => ({ ...shop, sites: shop.sites.toReversed() });
const unfenced: Edit = (shop) => ({ ...shop, fence: { kind: "none" } });
const atSites =
  (change: (at: GroupSite) => Partial<GroupSite>) =>
  (shop: GroupConfig): GroupConfig => ({
    ...shop,
    sites: shop.sites.map((at) => ({ ...at, ...change(at) })),
  });
const check = (site: string, id: string, change: Partial<TargetConfig>) =>
  atSites((at) => ({
    targets: at.targets.map((one) => (at.site === site && one.id === id ? { ...one, ...change } : one)),
  }));
const agentsAt = (site: string, ...agents: string[]): Edit =>
  atSites((at) => (at.site === site ? { agents } : {}));
const added =
  (change: Partial<GroupConfig> = {}): Edit =>
  (shop) => [shop, { ...shop, id: "wiki", ...change }];
const failing =
  (...keys: string[]) =>
  (w: World): void => {
    for (const key of keys) w.outside.set(key, "refused");
  };
const toB = (w: World): void => assert.equal(ask(w, { kind: "switchover", ...ANN, to: B }).kind, "accepted");
const wikiAtB = (w: World): void => w.outside.serve("wiki", B);

const CASES: Readonly<Record<string, Case>> = {
  "a group without agents is removed": { edit: removed, effects: ["shop stays a>a"] },
  "a group with agents is removed": { shape: { agents: 1 }, edit: removed, effects: ["shop stops a>!"] },
  "the primary's agent is renamed": {
    shape: { agents: 1 },
    edit: agentsAt("a", "new"),
    effects: ["shop stops a>!"],
  },
  "one of the primary's agents is removed": {
    shape: { agents: 2 },
    edit: agentsAt("a", "a-1"),
    effects: ["shop stops a>!"],
  },
  "one of the standby's agents is removed": { shape: { agents: 2 }, edit: agentsAt("b", "b-1"), effects: [] },
  "agents no longer fence": { shape: { agents: 1 }, edit: unfenced, effects: [] },
  "a group is removed whose agents no longer fence, but still serve": {
    shape: { agents: 1 },
    first: (w) => apply(w, unfenced),
    edit: removed,
    effects: ["shop stops a>!"],
  },
  "agents begin to fence": {
    edit: (shop) => ({ ...shop, fence: { kind: "agent", drainMs: null, promoteMs: null } }),
    effects: [],
  },
  "a standby is removed": {
    shape: { sites: 3 },
    edit: (shop) => ({ ...shop, sites: shop.sites.slice(0, 2) }),
    effects: [],
  },
  "a group is renamed at its first site": {
    edit: renamed,
    effects: ["store first_primary >a", "shop stays a>a"],
  },
  "a group is renamed at its second site": {
    first: toB,
    edit: renamed,
    effects: ["store first_primary b>a!", "shop stays b>b"],
  },
  "sites with databases are reordered with automatic failback, after a rollback": {
    shape: { agents: 1, dataLoss: "none", failbackMs: 6000 },
    first: (w) => {
      w.run(2000);
      toB(w);
      ask(w, { kind: "abort", ...ANN });
    },
    edit: reversed,
    effects: ["shop moves a>b!"],
  },
  "sites are reordered": { edit: reversed, effects: [] },
  "sites are reordered with automatic failback": {
    shape: { failbackMs: 6000 },
    edit: reversed,
    effects: ["shop moves a>b!"],
  },
  "sites are reordered with automatic failback to a cold standby": {
    shape: { failbackMs: 6000, cold: "refused" },
    edit: reversed,
    effects: ["shop moves a>b!"],
  },
  "a check with required: primary is mistyped": {
    shape: { cold: "refused" },
    edit: check("a", "web", { probe: WRONG_PORT }),
    effects: [],
  },
  "sites are reordered during a hold": {
    shape: { failbackMs: 0 },
    first: (w) => ask(w, { kind: "hold", ...ANN }),
    edit: reversed,
    effects: ["shop moves a>b"],
    person: { kind: "resume", ...ANN },
  },
  "sites are reordered during a timed hold": {
    shape: { failbackMs: 0 },
    first: (w) => ask(w, { kind: "hold", ...ANN, forMs: 4000 }),
    edit: reversed,
    effects: ["shop moves a>b!"],
  },
  "failback becomes automatic": {
    first: toB,
    edit: (shop) => ({ ...shop, failback: { kind: "automatic", afterMs: 0 } }),
    effects: ["shop moves b>a!"],
  },
  "a proposed failback no longer needs approval": {
    shape: { failbackMs: 0 },
    first: (w) => apply(w, (shop) => reversed({ ...shop, mode: "approve" })),
    edit: (shop) => ({ ...shop, mode: "automatic" }),
    effects: ["shop moves a>b!"],
  },
  "a failing check becomes required": {
    first: failing("shop/a/db"),
    edit: check("a", "db", { required: true }),
    effects: ["shop moves a>b!"],
  },
  "a failing check becomes required, and no site can take over": {
    first: failing("shop/a/db", "shop/b/web"),
    edit: check("a", "db", { required: true }),
    effects: ["shop stays a>a"],
  },
  "a failing check gets a weight": {
    first: failing("shop/a/db"),
    edit: check("a", "db", { weight: 5 }),
    effects: ["shop moves a>b!"],
  },
  "a partner's failing check becomes required": {
    shape: { groups: 2, together: "chain" },
    first: failing("shop/a/db"),
    edit: check("a", "db", { required: true }),
    effects: ["shop moves a>b!", "mail moves a>b!"],
  },
  "groups at different sites are linked": {
    shape: { groups: 2 },
    first: toB,
    edit: (shop) => ({ ...shop, after: ["mail"] }),
    effects: ["mail stays a>a", "shop stays b>b"],
  },
  "a check of the primary is mistyped": { edit: check("a", "web", { probe: WRONG_PORT }), effects: [] },
  "the check that blocks a failover becomes optional": {
    first: failing("shop/a/web", "shop/b/api"),
    edit: check("b", "api", { required: false }),
    effects: ["shop moves a>b"],
  },
  "a group is copied at its second site": { first: toB, edit: added(), effects: ["wiki first_primary b>a!"] },
  "a new group shares only its checks": {
    first: toB,
    edit: added({ promote: null }),
    effects: ["wiki first_primary >a"],
  },
  "a new group follows its partner": {
    first: toB,
    edit: added({ after: ["shop"] }),
    effects: ["wiki first_primary >b"],
  },
  "a new group's names point to its second site": {
    first: wikiAtB,
    edit: added(),
    effects: ["wiki first_primary >b"],
  },
  "a new group fails back from where it serves": {
    shape: { failbackMs: 0 },
    first: wikiAtB,
    edit: added(),
    effects: ["wiki moves b>a!", "wiki first_primary >b"],
  },
  "a new group's checks fail where it serves": {
    first: (w) => {
      wikiAtB(w);
      failing("wiki/b/web", "wiki/b/api")(w);
    },
    edit: added(),
    effects: ["wiki first_primary b>a!"],
  },
};

/** "GROUP KIND FROM>TO", with "!" if it needs the flag. */
function brief({ group: id, kind, from, to, interrupts }: ServiceEffect): string {
  return `${id} ${kind} ${from ?? ""}>${to ?? ""}${interrupts ? "!" : ""}`;
}

function stateOf(w: World): Configured {
  const state = w.processes.find(leads)?.witness?.state;
  assert.ok(state?.config != null);
  return { ...state, config: state.config };
}

function edited(old: ClusterConfig, edit: Edit): ClusterConfig {
  return {
    ...old,
    version: old.version + 1,
    groups: old.groups.flatMap((one, at) => (at === 0 ? edit(one) : one)),
  };
}

function apply(w: World, edit: Edit): void {
  const change = { by: "ann", reason: "", text: "", summary: [] };
  assert.equal(
    ask(w, { kind: "config_apply", config: edited(stateOf(w).config, edit), hash: "h", change }).kind,
    "accepted",
  );
}

async function predict(w: World, edit: Edit): Promise<readonly ServiceEffect[]> {
  const answer = ask(w, { kind: "status", linearizable: false, filter: unwatchedAgentsFilter(stateOf(w)) });
  assert.ok(answer.kind === "status");
  const { clusterTimeMs: nowMs, agents } = answer.status;
  const before = stateOf(w);
  const after = stateUnder(before, edited(before.config, edit), nowMs);
  assert.ok(typeof after !== "string");
  const looks = await lookUpNames({ before, after }, async ({ id }) => {
    const site = w.outside.name(id)?.site;
    return { group: id, signs: site === undefined ? [] : [{ site, text: "it points there" }], problem: "" };
  });
  const mistyped = allTargets(after.config).find(({ target }) => target.probe === WRONG_PORT)?.key;
  return effectsOf(
    { before, after },
    {
      nowMs,
      agents,
      looks,
      tried: (witness, key) => (key !== mistyped && w.outside.isUp(key, witness) ? undefined : "down"),
    },
  );
}

for (const [name, { shape, first, edit, effects, person }] of Object.entries(CASES))
  test(`the forecast comes true when ${name}`, async () => {
    const w = new World({
      seed: 1,
      config: documentOf({ ...SMALL_CLUSTER, tickMs: 50, ...shape }),
      loss: 0,
      delayMs: [1, 2],
    });
    const hosts = new Hosts(w);
    w.outside.isWrongPortOpen = false;
    for (const host of hosts.all) host.start();
    w.run(4000);
    ask(w, { kind: "config_adopt", source: "cluster", version: 1, text: "", by: "ann", reason: "" });
    first?.(w);
    w.run(1500);
    const predicted = await predict(w, edit);
    assert.deepEqual(predicted.map(brief), effects);

    const serving = hosts.all.filter((host) => host.passes("shop"));
    const { appliedIndex } = stateOf(w);
    const moves = (): string[] =>
      stateOf(w).history.flatMap(({ index, kind, group: id, message }) =>
        index > appliedIndex && kind === "plan_done"
          ? [`${id} ${/ (?:to|at) (\w+)/.exec(message)?.[1]}`]
          : [],
      );
    apply(w, edit);
    w.run(5000);
    if (person !== undefined) {
      assert.deepEqual(moves(), []);
      ask(w, person);
      w.run(2000);
    }
    const arrivals = predicted.filter(({ kind }) => kind === "moves" || kind === "first_primary");
    assert.deepEqual(moves().sort(), arrivals.map(({ group: id, to }) => `${id} ${to}`).sort());
    assert.equal(
      serving.some((host) => !host.passes("shop")),
      predicted.some(({ kind }) => kind === "stops" || (kind === "moves" && serving.length > 0)),
    );
  });

/** The effects on a group at a whose sites have addresses of their own. */
async function onNames(route: GroupConfig["route"], edit: Edit, fixed = "ns.example"): Promise<string> {
  const dnsWith = (name: string): ClusterConfig["dns"] => ({
    maxStalenessMs: 1,
    staleness: "stale",
    zones: [
      {
        name: "example",
        nameServers: [],
        contact: "",
        ttlSeconds: 1,
        negativeTtlSeconds: 1,
        records: [{ name, type: "A", values: ["10.9.9.9"] }],
      },
    ],
  });
  const old = config([pointing((site) => site)(group({ route }))], { dns: dnsWith("ns.example") });
  return offline({ ...withPrimary(old).state, config: old }, { ...edited(old, edit), dns: dnsWith(fixed) });
}

async function offline(before: Configured, next: ClusterConfig): Promise<string> {
  const after = stateUnder(before, next, 0);
  assert.ok(typeof after !== "string");
  return (await effectsOf({ before, after }, { nowMs: 0 })).map(brief).join();
}

function pointing(
  hostOf: (site: string) => string,
  name = "shop.example",
): (shop: GroupConfig) => GroupConfig {
  return atSites(({ site }) => ({ records: [{ name, type: "CNAME", values: [`${hostOf(site)}.test`] }] }));
}

test("a name that disappears, or gets a standby's address, is an interruption", async () => {
  const [embedded, external] = [[{ kind: "embedded", zone: "example" }] as const, group().route];
  const unrouted: Edit = (shop) => ({ ...shop, route: [] });
  for (const route of [embedded, external]) {
    assert.equal(
      await onNames(
        route,
        pointing((site) => site, "new.example"),
      ),
      "shop stops a>!",
    );
    assert.equal(
      await onNames(
        route,
        pointing((site) => (site === A ? B : A)),
      ),
      "shop moves a>b!",
    );
    assert.equal(
      await onNames(
        route,
        pointing((site) => `new-${site}`),
      ),
      "shop stays a>a",
    );
    assert.equal(
      await onNames(
        route,
        pointing((site) => (site === A ? A : "new")),
      ),
      "",
    );
  }
  for (const edit of [removed, unrouted]) {
    assert.equal(await onNames(embedded, edit), "shop stops a>!");
    assert.equal(await onNames(external, edit), "shop stays a>a");
  }
  // The group's name lives on as a fixed record, which replaces another one.
  assert.equal(await onNames(embedded, removed, "shop.example"), "null stops >!,shop stays a>a");
});

test("a running switch is no effect of the change, unless it loses its fence", async () => {
  const log = withPrimary();
  log.must(
    decideCommand({
      plan: "failover",
      epoch: epoch(2),
      from: A,
      to: B,
      steps: ["precheck", "fence", "promote"],
    }),
  );
  const before = { ...log.state, config: config() };
  assert.equal(
    await offline(
      before,
      edited(config(), (shop) => ({ ...shop, priority: 1 })),
    ),
    "",
  );
  assert.equal(await offline(before, edited(config(), unfenced)), "shop moves a>b!");
});

test("a removed group that comes back is announced with its former primary", async () => {
  const log = withPrimary();
  const empty = edited(config(), removed);
  log.must({ kind: "configure", config: empty, hash: "h" });
  assert.match(await offline({ ...log.state, config: empty }, config()), /^shop first_primary >a(,|$)/);
});

test("a failback that is due anyway does not block other changes", async () => {
  const w = new World({
    seed: 1,
    config: documentOf({ ...SMALL_CLUSTER, failbackMs: 60_000 }),
    loss: 0,
    delayMs: [1, 2],
  });
  w.run(4000);
  toB(w);
  w.run(4000);
  assert.deepEqual(await predict(w, (shop) => ({ ...shop, priority: 1 })), []);
  const sooner = await predict(w, (shop) => ({ ...shop, failback: { kind: "automatic", afterMs: 0 } }));
  assert.match(sooner[0]?.text ?? "", /^moves from b to a at once, without fencing b/);
});

const enabled: Edit = (shop) => ({ ...shop, mode: "automatic" });
const strict: Edit = (shop) => ({ ...shop, ...(shop.data && { data: { ...shop.data, isStrict: true } }) });

for (const dataStrict of [true, false])
  test(`enabling a database group ${dataStrict ? "with" : "without"} \`strict\` foretells whether commits wait`, async () => {
    const scene = new DataScene(1, "none", { dataStrict }, (whole) => beforeEnabling(whole, "observe"));
    scene.world.run(4000);
    const predicted = await predict(scene.world, enabled);
    const pause = predicted.find(({ kind }) => kind === "pauses");
    assert.equal(pause?.interrupts === true, dataStrict);
    assert.equal(refusalOfEffects(predicted), null, "scripts that enable such a group keep working");
    scene.at("b").ailments.add("broken");
    scene.apply(() => scene.whole);
    scene.until("a is the source", () => scene.group()?.source !== undefined);
    scene.world.run(3000);
    const primary = scene.at("a");
    const commitsAlone = (): boolean =>
      primary.mayAcknowledge && primary.waitsFor.length === 0 && primary.isStored(primary.log.length);
    assert.equal(scene.world.runUntil(commitsAlone, 5000), !dataStrict);
    scene.at("b").ailments.delete("broken");
    scene.settlesAt("a");
  });

test("`strict` interrupts only a primary that has no synced standby, or is about to be promoted", async () => {
  const scene = new DataScene(1, "none").settlesAt("a");
  const predicted = async (): Promise<string> => (await predict(scene.world, strict)).map(brief).join();
  assert.equal(await predicted(), "");
  scene.switchover("b");
  assert.equal(await predicted(), "shop pauses b>b!");
  scene.settlesAt("b");
  scene.host("a-1").powerOff();
  scene.untilSynced("");
  assert.equal(await predicted(), "shop stops b>!");
});
