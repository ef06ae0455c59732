/** The database cases, by name. Neighbours with the same `setup` share a deployment, but each also passes alone. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { nextBelow, type RandomState } from "../../../../src/core/base/random.js";
import type { StepName } from "../../../../src/core/model/state.js";
import { PLACE, PLACES, type Place } from "../tickets/deployment.js";
import { HOSTS } from "../tickets/network.js";
import * as acts from "./acts.js";
import { cutOff, HOOK } from "./faults.js";
import { frozenServerChecked } from "./frozen-check.js";
import type { Kind } from "./kind.js";
import { rebootedInLeave } from "./leave-acts.js";
import { newMachine } from "./machine-acts.js";
import type { Act, Roles } from "./play.js";
import { frozenInResumption, frozenInSwitchover } from "./promotion-acts.js";
import * as restores from "./restore-acts.js";
import { dataAt, type Servers, type Setup } from "./scene.js";
import * as standbys from "./standby-acts.js";
import { witnessesRestored } from "./witness-acts.js";
import { logOutgrowsDisk, WRITE_ACTS } from "./write-acts.js";

export interface Case {
  readonly name: string;
  readonly setup: Setup;
  readonly act: Act;
  /** The witness that leads, as far as the cluster lets it. Null: the case begins at the first start. */
  readonly leader: Place | null;
  /** The group is gone afterwards, so the act judges the result itself, and the next case gets a new deployment. */
  readonly endsGroup?: boolean;
}

export const SYNC: Setup = { lossBytes: null };
export const ASYNC: Setup = { lossBytes: 1 << 20 };
const HOOKS: Setup = {
  ...ASYNC,
  group: {
    route: [{ exec: HOOK }],
    announce: [{ exec: HOOK }],
    retry: { limit: 2 },
  },
};

export function on(
  prefix: string,
  setup: Setup,
  named: Record<string, Act>,
  leader: Place | null = "c",
): Case[] {
  return Object.entries(named).map(([name, act]) => ({ name: `${prefix}/${name}`, setup, act, leader }));
}

async function primaryAtB({ a, b }: Servers): Promise<void> {
  await b.create();
  await a.copy("b");
}

/** Nothing is touched and nobody is served until an operator chooses a site. */
function unclear(role: "primary" | "standby"): Act {
  return async (scene) => {
    scene.writers.run(["outside"]);
    await scene.see(
      "the data is unclear",
      (report) =>
        report.standing.code === "data_unclear" &&
        HOSTS.every((site) => dataAt(report, site)?.facts?.role === role),
    );
    await sleep(acts.LEASE_MS);
    assert.equal((await scene.report()).group.plan, null);
    assert.deepEqual(scene.writers.acks, []);
    for (const site of HOSTS) assert.equal(await scene.servers[site].isWritable(), role === "primary");
    await scene.forceSwitchover("b");
    await scene.writers.served("b");
  };
}

const EITHER_MODE: Record<string, Act> = {
  "database-killed": acts.databaseKilledForGood,
  switchover: acts.switchover,
  "site-cut-off": acts.siteCutOff,
  "site-cut-off-with-clients": acts.cutOffWithClients,
  "agent-frozen": acts.agentFrozen,
  "agent-dead": acts.agentDead,
  "reboot-database-first": acts.primaryRebooted,
  "both-rebooted": acts.bothRebooted,
  "witnesses-lost": acts.witnessesLost,
  "rollback-after-promotion": acts.promotionUnseen,
};

/** The agent is that of the site where the step does its work. */
function killsIn(...steps: StepName[]): Record<string, Act> {
  const kills: Record<string, Act> = {};
  for (const step of steps) {
    const agent = step === "drain" || step === "fence" ? "old-agent" : "new-agent";
    kills[`leader-killed-in-${step}`] = acts.killedIn(step, "leader");
    kills[`agent-killed-in-${step}`] = acts.killedIn(step, agent);
  }
  return kills;
}

const IN_STEPS = killsIn("precheck", "drain", "fence", "promote", "verify");
const IN_FAILOVER: Record<string, Act> = {
  "leader-killed-in-failover": acts.killedIn("promote", "leader", false),
  "agent-killed-in-failover": acts.killedIn("promote", "new-agent", false),
};

function firstStarts(setup: Setup): Case[] {
  const start = (name: string, act: Act, databases?: Setup["databases"]): Case[] =>
    on("start", databases === undefined ? setup : { ...setup, databases }, { [name]: act }, null);
  return [
    ...start("primary-at-second-site", async (scene) => assert.equal(await scene.settle(), "b"), primaryAtB),
    ...start("two-writable", unclear("primary"), (servers) =>
      primaryAtB(servers).then(() => servers.a.promote()),
    ),
    ...start("none-writable", unclear("standby"), (servers) =>
      primaryAtB(servers).then(() => servers.b.restartReadOnly()),
    ),
    ...start("empty-standby", async (scene) => assert.equal(await scene.settle(), "a")),
  ];
}

/** Played once, with the smallest loss that the kind can keep. */
const STRICTEST_MODE: Record<string, Act> = {
  ...IN_FAILOVER,
  "standby-dies": acts.standbyDies,
  "standby-then-primary-die": acts.standbyThenPrimaryDie,
  "primary-restarted-read-only": ({ servers }, { primary }) => servers[primary].restartReadOnly(),
  "rejoin-at-once": standbys.rejoinAtOnce,
  "rejoin-own-log-missing": standbys.ownLogMissing,
};

const SYNC_CASES = on("sync", SYNC, { ...EITHER_MODE, ...STRICTEST_MODE });
const ASYNC_CASES: readonly Case[] = [
  // Planned moves are played here, where no synchronous commit would make up for a faulty drain.
  ...on("async", ASYNC, {
    ...EITHER_MODE,
    ...IN_STEPS,
    "drain-twice": acts.agentKilledDuring("shutdown"),
    "promote-twice": acts.agentKilledDuring("promotion"),
    "promotion-fails": acts.promotionFails,
    "frozen-in-promotion": frozenInSwitchover,
    "frozen-in-resumption-before-mark": frozenInResumption("mark"),
    "frozen-in-resumption-before-open": frozenInResumption("open"),
    "standby-within-loss": standbys.withinLoss,
    "restored-within-loss": restores.directoryWithStandbyAway("within loss"),
    "standby-beyond-loss": standbys.beyondLoss,
    "standby-not-streaming": standbys.notStreaming,
    "standby-paused": standbys.impaired("paused", /paused/),
    "standby-slow": standbys.impaired("slow", /appl/),
    "standby-diverged": standbys.diverged,
    "rejoin-killed-in-rewind": standbys.rewindKilled,
    "rejoin-killed-in-copy": standbys.copyKilled,
    "rejoin-primarys-log-missing": standbys.primarysLogMissing,
  }),
  ...on("hooks", HOOKS, {
    "rollback-after-writes": acts.rollbackAfterWrites,
    ...killsIn("route", "announce"),
  }),
];

const RESTORES: Record<string, Act> = {
  "directory-standby-well": restores.standbyWell("directory"),
  "directory-standby-refusing": restores.standbyRefusing("directory"),
  "directory-standby-away": restores.directoryWithStandbyAway("beyond loss"),
  "host-standby-well": restores.standbyWell("host"),
  "host-standby-refusing": restores.standbyRefusing("host"),
  "host-standby-away": restores.hostWithStandbyAway("running"),
  "host-witnesses-restarted": restores.hostWithStandbyAway("restarted"),
  "host-new-machine": newMachine,
  "accepted-standby-well": restores.accepted("well"),
  "accepted-standby-away": restores.accepted("away"),
  // The last on its deployment, because it replaces the cluster.
  "witnesses-from-backup": witnessesRestored,
};

function strictest({ whyAsynchronous }: Kind): Setup {
  return whyAsynchronous === undefined ? SYNC : ASYNC;
}

/** By the name of a case, or the start of several: why the kind does not play it. */
export function inapplicableTo({ whyAsynchronous, inapplicable }: Kind): Record<string, string> {
  if (whyAsynchronous === undefined) return { ...inapplicable };
  return {
    "sync/": `\`loss: none\` is refused, because ${whyAsynchronous}; each is played under async/`,
    ...inapplicable,
  };
}

export function casesOf(kind: Kind): Case[] {
  const setup = strictest(kind);
  const strict = setup === SYNC ? SYNC_CASES : on("async", ASYNC, STRICTEST_MODE);
  const all = [
    ...firstStarts(setup),
    ...strict,
    ...ASYNC_CASES,
    ...on("tls", ASYNC, { "frozen-server-checked": frozenServerChecked }),
    ...(kind.cases ?? []),
    ...on("idle", setup, { "until-blackout": restores.idleUntilBlackout }),
    ...on("restore", setup, RESTORES),
    ...on("writes", { ...setup, hasSmallDisks: true }, WRITE_ACTS),
    ...(setup === SYNC
      ? on("writes", { ...ASYNC, hasSmallDisks: true }, { "log-outgrows-disk-async": logOutgrowsDisk })
      : []),
    {
      name: "async/rebooted-in-leave",
      setup: ASYNC,
      act: rebootedInLeave,
      leader: "c",
      endsGroup: true,
    } as const,
  ];
  // Each setup is deployed once.
  const placeOf = (one: Case): number => all.findIndex((first) => first.setup === one.setup);
  return all
    .filter(({ name }) => kind.inapplicable?.[name] === undefined)
    .sort((one, other) => placeOf(one) - placeOf(other));
}

/** Random faults with the smallest loss that the kind can keep. Only the agents start databases here. */
export function randomCases(kind: Kind, random: RandomState, rounds: number): Case[] {
  return Array.from({ length: rounds }, (_, at) => randomCase(kind, random, at + 1));
}

function randomCase(kind: Kind, random: RandomState, round: number): Case {
  const pick = <T>(list: readonly T[]): T => list[nextBelow(random, list.length)] as T;
  const role = pick<keyof Roles>(["primary", "standby"]);
  const [forMs, afterMs] = [nextBelow(random, 2 * acts.LEASE_MS), nextBelow(random, 1000)];
  const kills: Record<string, Act> = {
    [`${role}-database-killed`]: async ({ servers }, roles) => servers[roles[role]].kill(),
    [`${role}-agent-frozen-${forMs}ms`]: async ({ on }, roles) => {
      on.agent(roles[role]).signal("SIGSTOP");
      await sleep(forMs);
      on.agent(roles[role]).signal("SIGCONT");
    },
    "database-killed": acts.databaseKilledForGood,
    "agent-dead": acts.agentDead,
  };
  const cuts: Record<string, Act> = {
    "site-cut-off-with-clients": acts.cutOffWithClients,
    [`${role}-cut-off-${forMs}ms`]: async (scene, roles) => {
      cutOff(scene, roles[role], true);
      await sleep(forMs);
      cutOff(scene, roles[role], false);
    },
    [`sites-parted-${forMs}ms`]: async ({ on }) => {
      on.network.lab.cutBoth(PLACE.a, PLACE.b);
      await sleep(forMs);
      on.network.lab.heal();
    },
  };
  const moves: Record<string, Act> = {
    switchover: acts.switchover,
    [`${role}-agent-killed-${afterMs}ms-into-switchover`]: async (scene, roles) => {
      await scene.beginMove(roles.standby);
      await sleep(afterMs);
      await scene.on.agent(roles[role]).crash();
    },
    ...IN_FAILOVER,
  };
  const [name, act] = pick(Object.entries(pick([kills, cuts, moves, IN_STEPS])));
  return { name: `round-${round}/${name}`, setup: strictest(kind), act, leader: pick(PLACES) };
}
