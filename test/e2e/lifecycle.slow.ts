/** Hosts with agents are added, removed, restored and cloned, by an operator who follows the manual. */
import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FIRST_WORD_MS } from "../../src/core/agent/bypass.js";
import { always, until } from "../support/until.js";
import { act } from "./harness/act.js";
import {
  AGENT_STATE,
  addSecondHost,
  editAgentFile,
  FURTHER,
  LEASE_MS,
  leaderless,
  listAgents,
  OPTIONS,
  obstacle,
  rejoinEmpty,
  settled,
  typeAt,
  withCluster,
} from "./harness/lifecycle-acts.js";
import { type Deployment, PLACE, PLACES } from "./harness/tickets/deployment.js";
import { HOSTS, type HostName, TicketsNetwork, VIP } from "./harness/tickets/network.js";
import { GROUP } from "./harness/tickets/scene.js";
import { clockMs, HTTP_PORT, PORT } from "./harness/tickets/watched.js";
import type { Answer } from "./harness/tickets/witnessed.js";

const ALWAYS = { group: { failsafe: "always" } };
const DECLARE_OFF = `switchover ${GROUP} --to a --primary-off`;

/** Waits until b has served for a lease. Site a, with its `other` host, must have stopped before b began. */
async function expectMovedToB(on: Deployment, fromMs: number, other: readonly Answer[] = []): Promise<void> {
  await on.served("b", (await on.served("b", fromMs)).atMs + LEASE_MS);
  const beganMs = on.kernels.b.find(({ sinceMs }) => sinceMs >= fromMs)?.atMs ?? assert.fail("b is shut");
  const late = [...on.kernels.a, ...other].filter(({ sinceMs }) => sinceMs > beganMs);
  assert.equal(late.length, 0, "both sites let traffic in");
}

async function switchToB(on: Deployment, other: readonly Answer[] = []): Promise<void> {
  const fromMs = clockMs();
  await until("the switchover is accepted", async () => {
    const { exit, output } = await on.host("a").type(`pointsman switchover ${GROUP} --to b`);
    // A site that has just come up is not stable yet.
    return !/b has been up for .*\[not_eligible\]/.test(output) && { exit, output };
  }).then(({ exit, output }) => assert.equal(exit, 0, output));
  await expectMovedToB(on, fromMs, other);
}

async function expectMoveRefused(on: Deployment): Promise<void> {
  const { exit, output } = await on.host("a").type(`pointsman switchover ${GROUP} --to b`);
  assert.notEqual(exit, 0, output);
  assert.ok(output.includes(DECLARE_OFF), output);
}

/** Returns the command's output. The leader refuses until it has itself heard nothing for more than a lease. */
async function declareOff(on: Deployment): Promise<string> {
  const { exit, output } = await until("the leader counts the host as silent", async () => {
    const typed = await on.host("a").type(`pointsman ${DECLARE_OFF}`);
    return !/try again in a few seconds/.test(typed.output) && typed;
  });
  assert.equal(exit, 0, output);
  return output;
}

/** Site a gets a second host while w-a is down. Then only w-a is left, and the host serves on its own. */
async function forgetSecondHost(on: Deployment): ReturnType<typeof addSecondHost> {
  await settled(on);
  await on.leader();
  await on.witness("a").stop();
  await on.leader(["b", "c"]);
  // `config apply` fails in the end, because w-a cannot confirm the change.
  const second = await addSecondHost(on, "--despite-trial --wait 1s || true");
  await settled(on, ["b", "c"]);
  // By then a2 has heard, with a renewal, that it needs none.
  await on.served("a", clockMs() + LEASE_MS);

  await Promise.all([on.witness("b").powerOff(), on.witness("c").powerOff()]);
  await on.witness("a").start();
  await leaderless(on, "a");
  const aloneMs = clockMs() + 2 * LEASE_MS;
  await until("a2 serves without a leader", () => (second.kernel.at(-1)?.sinceMs ?? 0) > aloneMs);
  return second;
}

test(
  "a host that the survivor of a takeover never knew does not serve beside the next primary",
  OPTIONS,
  (t) =>
    withCluster(t, ALWAYS, async (on) => {
      const second = await forgetSecondHost(on);
      const told = await typeAt(on, "a", "takeover --to a");
      await rejoinEmpty(on, ["b", "c"]);
      await settled(on);
      await switchToB(on, second.kernel);

      assert.match(told, /agent a2 runs, but is not in this witness's configuration.*\[y\/N\]/s);
      assert.match(await obstacle(on, "agent_refused"), /agent a2, at .* is not in the configuration/);
      assert.match(await typeAt(on, "a", "status --check", 1), /agent a2.*agent_refused/);
    }),
);

test(
  "an unknown host that is heard serving after a takeover is not forgotten when it falls silent",
  OPTIONS,
  (t) =>
    withCluster(t, ALWAYS, async (on, notified) => {
      const second = await forgetSecondHost(on);
      on.network.lab.isolate(FURTHER);
      await on.witness("a").restart();
      await leaderless(on, "a");
      await typeAt(on, "a", "takeover --to a");
      await rejoinEmpty(on, ["b", "c"]);
      await settled(on);
      on.network.lab.heal();
      // It would have to obey for a whole lease to be cleared.
      await until("the stray is on record", async () =>
        (await on.status("a")).groups[0]?.readiness?.obstacles.some(({ code }) => code === "agent_stray"),
      );
      await second.agent.powerOff();
      await notified(/switch_blocked.*agent a2, at .* may be serving/);
      await on.served("a", clockMs() + 2 * LEASE_MS);
      assert.match(await typeAt(on, "a", "status --check", 2), /CRITICAL.*agent a2.*agent_stray/);
      await expectMoveRefused(on);
      assert.match(await declareOff(on), /silent stray too: agent a2/);
      await switchToB(on, second.kernel);
    }),
);

/** Until then, removing a2 counts as an interruption. */
async function secondHostDown(on: Deployment): Promise<void> {
  await until("w-b counts agent a2 as down", async () =>
    (await on.status("b")).groups[0]?.sites
      .flatMap(({ targets }) => targets)
      .some(({ target, verdict }) => target.endsWith("a2") && verdict === "down"),
  );
}

/** Site b gets a new host, as far as Pointsman can tell. */
async function replaceStandby(on: Deployment): Promise<void> {
  await on.agent("b").stop();
  rmSync(on.host("b").outside(AGENT_STATE), { recursive: true });
  await on.certify("b-new", on.host("b"));
  editAgentFile(on.host("b"), { agent: "b-new" });
  await on.agent("b").start();
  await listAgents(on, "b", ["b-new"]);
}

test("an agent that was removed long ago does not leave a switchover with nobody serving", OPTIONS, (t) =>
  withCluster(t, {}, async (on) => {
    await on.ready();
    // Otherwise the group fails over when a2 stops.
    await typeAt(on, "b", `hold ${GROUP} --reason "retiring a2"`);
    const second = await addSecondHost(on);
    await settled(on);
    await second.agent.stop();
    await secondHostDown(on);
    await listAgents(on, "a", ["a"]);
    await settled(on);
    await typeAt(on, "b", `resume ${GROUP}`);
    await on.ready();
    await replaceStandby(on);
    await on.ready();
    await switchToB(on, second.kernel);
  }),
);

test(
  "with `failsafe: always`, the primary is not stopped for a move that a removed agent would block",
  OPTIONS,
  (t) =>
    withCluster(t, ALWAYS, async (on) => {
      await settled(on);
      const second = await addSecondHost(on);
      await settled(on);
      await second.agent.powerOff();
      await secondHostDown(on);
      await listAgents(on, "a", ["a"]);
      const { epoch } = (await settled(on)).group.ticket;
      await until("the obstacle names the remedy", async () =>
        (await obstacle(on, "agent_removed")).includes(DECLARE_OFF),
      );

      await expectMoveRefused(on);
      assert.match(await declareOff(on), /now: a2\b/);
      assert.equal((await settled(on)).group.lastEpoch, epoch);
      await on.served("a");
      assert.deepEqual(on.shuts("a"), []);
      await switchToB(on, second.kernel);
    }),
);

/** The service runs at both hosts, and the agents guard its port. */
const GUARDED_PORT = {
  port: HTTP_PORT,
  setUp: async (on: Deployment): Promise<void> => {
    for (const host of HOSTS) {
      editAgentFile(on.host(host), { groups: { [GROUP]: { ports: { tcp: PORT, open: HTTP_PORT } } } });
      await on.service(host).start();
    }
  },
};

const WITNESS_PORT = 7400;
const AGENT_PORT = 7404;

test("a standby that is restored to when it was only observed does not stay open", OPTIONS, (t) =>
  withCluster(t, { group: { mode: "observe", client: undefined }, service: GUARDED_PORT }, async (on) => {
    const { lab } = on.network;
    const state = on.host("b").outside(AGENT_STATE);
    const backup = `${state}.backup`;
    const nft = (input: string) => lab.run(PLACE.b, "nft", ["-f", "-"], { input });
    /** Nobody can call agent b, and it cannot call these ports. */
    const block = (...ports: number[]) =>
      nft(`table ip cut; delete table ip cut; table ip cut {
        chain in { type filter hook input priority 0; tcp dport ${AGENT_PORT} drop; }
        chain out { type filter hook output priority 0; tcp dport { ${ports.join()} } drop; }
      }`);
    const isOpen = (host: HostName = "b"): Promise<boolean> =>
      on
        .host("c")
        .run(["timeout", "5", "bash", "-c", `read -r _ < /dev/tcp/${TicketsNetwork.address(host)}/${PORT}`])
        .then(
          () => true,
          () => false,
        );
    const shuts = () => until("b lets nothing in", async () => !(await isOpen()));
    const bootFromBackup = async (): Promise<void> => {
      await on.agent("b").powerOff();
      const tables = lab.run(PLACE.b, "nft", ["list", "tables"]).match(/^table .*pointsman.*/gm) ?? [];
      for (const table of tables) nft(`delete ${table}`);
      rmSync(state, { recursive: true });
      cpSync(backup, state, { recursive: true });
      block(WITNESS_PORT, AGENT_PORT);
      await on.host("b").run(["pointsman", "agent", "fence", "--lay"]);
      await on.agent("b").start();
      assert.ok(await isOpen(), "the restored state does not say that the group is only observed");
    };

    await on.heard("a");
    await until("agent b has stored where agent a listens", () =>
      readFileSync(`${state}/epochs.json`, "utf8").includes(`${lab.address(PLACE.a)}:${AGENT_PORT}`),
    );
    cpSync(state, backup, { recursive: true });

    await act(t, "while it really is observed, it stays open without a witness", async () => {
      await bootFromBackup();
      block(WITNESS_PORT);
      await always("b is open", FIRST_WORD_MS + 2 * LEASE_MS, isOpen, 500);
      nft("delete table ip cut");
      await on.heard("b");
    });
    await act(t, "the group is enabled", async () => {
      await typeAt(on, "a", `enable ${GROUP} --yes --despite-warnings`);
      assert.equal((await settled(on, PLACES, () => isOpen("a"))).group.ticket.site, "a");
      await shuts();
    });
    await act(t, "it reaches only the primary's agent", async () => {
      await bootFromBackup();
      block(WITNESS_PORT);
      await shuts();
    });
    await act(t, "it reaches only a witness that has no leader", async () => {
      lab.isolate(PLACE.b);
      await leaderless(on, "b");
      await bootFromBackup();
      block(AGENT_PORT);
      await shuts();
    });
  }),
);

for (const { isStopped, name } of [
  {
    isStopped: true,
    name: "after two takeovers, no failover goes to a standby that would refuse the ticket",
  },
  {
    isStopped: false,
    name: "after two takeovers, a standby whose agent was left running does not count as ready",
  },
])
  test(name, OPTIONS, (t) =>
    withCluster(t, {}, async (on) => {
      const { lab } = on.network;
      await on.ready();
      lab.isolate(PLACE.a);
      on.network.bridge("b", false);
      await on.witness("c").powerOff();
      await Promise.all(HOSTS.map((host) => leaderless(on, host)));
      await Promise.all(HOSTS.map((host) => typeAt(on, host, `takeover --to ${host}`)));
      await until("b serves too", () => on.kernels.b.length > 0);

      await on.witness("b").stop();
      if (isStopped) await on.agent("b").stop();
      lab.heal();
      await rejoinEmpty(on, ["b", "c"]);
      if (!isStopped) {
        await on.report("the remedy is to stop the agent", ({ readiness }) =>
          (readiness?.obstacles ?? []).some(({ message }) =>
            /stop the agent and start it again/.test(message),
          ),
        );
        await on.agent("b").stop();
      }
      on.network.bridge("b", true);
      await on.agent("b").start();
      await until("the remedy is to resume", async () =>
        (await obstacle(on, "agent_ahead")).includes(`pointsman resume ${GROUP}`),
      );
      await on.served("a");

      const fromMs = clockMs();
      const { epoch } = (await settled(on)).group.ticket;
      await on.service("a").powerOff();
      await on.report("a is down, and b is passed over", ({ standing }) =>
        standing.message.includes("cannot become primary"),
      );
      await on.service("a").start();
      await on.served("a");
      assert.equal((await settled(on)).group.lastEpoch, epoch);

      await typeAt(on, "a", `resume ${GROUP}`);
      await on.ready();
      await on.service("a").powerOff();
      await expectMovedToB(on, fromMs);
    }),
  );

test("a clone of the primary's host does not get the lease too, even from a new leader", OPTIONS, (t) =>
  withCluster(t, {}, async (on, notified) => {
    const { lab } = on.network;
    const { epoch } = (await on.ready()).group.ticket;
    const clone = await on.cloneHost("clone", FURTHER, "a");
    // On the same segment, it would find the address in use, and leave it alone even with a lease.
    on.network.bridge(FURTHER, false);
    const kernel = on.watchKernel(FURTHER, VIP);
    const expectOriginalAlone = async (): Promise<void> => {
      await sleep(3 * LEASE_MS);
      assert.equal(kernel.length, 0, "the clone let traffic in");
      await on.served("a");
      assert.deepEqual(on.shuts("a"), []);
      assert.deepEqual(on.kernels.b, [], "the standby let traffic in");
    };
    const both = new RegExp(
      `the one at ${lab.address(FURTHER)} gets no lease, .* name first, at ${lab.address(PLACE.a)}\\.`,
    );

    await act(t, "the clone boots, and people are told where it is", async () => {
      await clone.host.run(["pointsman", "agent", "fence", "--lay"]);
      await clone.agent.start();
      await expectOriginalAlone();
      assert.match(await obstacle(on, "agent_twice"), both);
      assert.match(await typeAt(on, "b", "status --check", 2), /CRITICAL.*agent_twice/);
      assert.match((await typeAt(on, "b", "status")).replace(/\s+/g, " "), both);
      await notified(both);
    });
    await act(t, "the leader dies, and the clone's agent restarts", async () => {
      const leader = await on.leader();
      await Promise.all([on.witness(leader).powerOff(), clone.agent.restart()]);
      await on.leader(PLACES.filter((place) => place !== leader));
      await on.witness(leader).start();
      await expectOriginalAlone();
      assert.match(await obstacle(on, "agent_twice"), both);
    });
    await act(t, "the clone is shut down", async () => {
      await clone.agent.powerOff();
      assert.equal((await on.ready()).group.lastEpoch, epoch);
    });
  }),
);

test("an agent that the witnesses refuse is not mistaken for one that is off", OPTIONS, (t) =>
  withCluster(t, {}, async (on) => {
    const refusedFor = (reason: RegExp) =>
      until(`the refusal is ${reason}`, async () => reason.test(await obstacle(on, "agent_refused")));
    await on.ready();
    for (const [wrong, reason] of [
      [{ agent: "b", site: "a" }, /unknown_agent/],
      [{ site: "b", cluster: "other" }, /foreign_cluster/],
    ] as const) {
      editAgentFile(on.host("b"), wrong);
      await on.agent("b").stop();
      // An agent does not start on another cluster's state.
      rmSync(on.host("b").outside(AGENT_STATE), { recursive: true });
      await on.agent("b").start();
      await refusedFor(reason);
    }
    await on.agent("b").stop();
    rmSync(on.host("b").outside(AGENT_STATE), { recursive: true });
    editAgentFile(on.host("b"), { cluster: GROUP });
    await on.agent("b").start();
    await on.ready();
    await typeAt(on, "a", "access revoke agent/b --force");
    await refusedFor(/revoked/);
  }),
);
