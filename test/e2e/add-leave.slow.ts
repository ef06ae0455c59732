/**
 * The life of a cluster, by the commands of the manual: one web service, a second with a worker, a live PostgreSQL,
 * a failover of each, `leave`, and a reboot. Each service has a customer who asks every 20 ms.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { NAME } from "./harness/lab/addresses.js";
import type { Customer } from "./harness/lab/customer.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import {
  DB_ADDRESS,
  DB_UNIT,
  NETWORK_FILE,
  sql,
  startApi,
  startDatabase,
  WORKER,
} from "./harness/lab/live-services.js";
import type { Machine } from "./harness/lab/machine.js";
import { type Command, commandsOf, invitationOf, play, transcriptsOf } from "./harness/lab/transcript.js";

const [INIT = [], WITNESSES = [], OBSERVE = [], AGENTS = [], ENABLE = []] =
  transcriptsOf("start/first-cluster");
// guided-application.slow.ts plays the manual's database. This one has a virtual address, for `leave` to hand back.
const [ADD_API = [], ENABLE_API = [], , ENABLE_DB = [], ...UNTESTED] = transcriptsOf("start/add-service");
const ADD_DB = commandsOf(`
  a# pointsman add ${DB_ADDRESS}/24 --sites a,b --serving 10.1.0.20 --standby 10.2.0.20 --check 5432 --loss none --name db --agents db-a,db-b
  db-a# sudo pointsman join …
  > yes
  db-b# sudo pointsman join …
  > …
  > yes`);
const [LEAVE_API = [], LEAVE_ALL = [], ...UNTESTED_LEAVES] = transcriptsOf("operate/leave");
const OPTIONS = { skip: skipLab(), timeout: 1_500_000 };
const LAB = { service: NAME, machines: ["a", "b", "c"], everyMs: 20 } as const;

const workerPid = (host: Machine): Promise<string> => host.run(`systemctl show -P MainPID ${WORKER}`);
const isReady = (at: Machine, group: string, to: string): Promise<void> =>
  at.shows(`status ${group}`, new RegExp(`ready: would fail over to ${to}`));

/** Counts the moments at which the kernel has the worker on both hosts. */
function watchWorker(hosts: readonly Machine[]): () => number {
  let overlaps = 0;
  setInterval(() => {
    // A move may fall between two reads, so each host is read twice.
    if ([...hosts, ...hosts].every((host) => host.hasProcesses(WORKER))) overlaps += 1;
  }, 20).unref();
  return () => overlaps;
}

test("every transcript of the pages is played", () => {
  assert.deepEqual([...UNTESTED, ...UNTESTED_LEAVES], []);
});

test("services are added, fail over and leave, and their customers notice only the failovers", OPTIONS, (t) =>
  Lab.with(LAB, async (lab) => {
    const [api, db] = [await startApi(lab), await startDatabase(lab)];
    const [a, webA, webB, dbA, dbB] = [
      lab.machine("a"),
      lab.machine("web-a"),
      lab.machine("web-b"),
      lab.machine("db-a"),
      lab.machine("db-b"),
    ];
    const overlaps = watchWorker([webA, webB]);
    const sites = new Map([lab.customer, api, db].map((one) => [one, "a"]));
    const notPrinted: string[] = [];
    const follow = async (commands: readonly Command[]): Promise<void> => {
      notPrinted.push(...(await play(lab, commands, () => dbA.read("/etc/pointsman/db.secret").trim())));
    };
    /** No request may fail, except those that `body` has excused with `servedBy`. */
    const step = (name: string, body: () => Promise<unknown>): Promise<void> =>
      act(t, name, async () => {
        await body();
        await Promise.all([...sites].map(([customer, site]) => customer.undisturbed(site)));
        assert.equal(overlaps(), 0);
      });
    const failOver = async (customer: Customer, host: Machine, unit: string): Promise<void> => {
      await host.run(`systemctl kill --signal KILL ${unit}`);
      const served = (await customer.servedBy("b")).flatMap(({ site }) => site ?? []).join("");
      assert.match(served, /^a*b+$/);
      sites.set(customer, "b");
    };

    await step("the shop is set up", () =>
      follow([...INIT, ...WITNESSES, ...OBSERVE, ...AGENTS, ...ENABLE.slice(-1)]),
    );
    await step("the api is added and enabled, with the same certificates and the same worker", async () => {
      const look = (): Promise<string[]> =>
        Promise.all([workerPid(webA), ...[webA, webB].map((host) => host.run("cat /etc/pointsman/tls/*"))]);
      const before = await look();
      await follow(ADD_API);
      await a.shows("status api", /OBSERVING/);
      await follow(ENABLE_API);
      await isReady(a, "api", "b");
      assert.deepEqual(await look(), before);
    });
    await step("the database is added, with the one restart that was agreed to", async () => {
      await follow(ADD_DB);
      const started = Date.parse(await sql(dbA, "SELECT pg_postmaster_start_time()"));
      const failed = (await db.servedBy("a")).filter(({ site }) => site !== "a");
      assert.deepEqual(
        failed.filter(({ at }) => Math.abs(Date.parse(at) - started) > 10_000),
        [],
      );
    });
    await step("it is enabled, and its address is taken over", async () => {
      await follow(ENABLE_DB);
      await a.shows("status db", new RegExp(`Remove it from ${NETWORK_FILE}, line 5`));
      assert.doesNotMatch(await dbA.run(`ip address show to ${DB_ADDRESS}`), /forever/);
      await dbA.run(`sed -i /${DB_ADDRESS}/d ${NETWORK_FILE}`);
      await isReady(a, "db", "b");
    });
    await step("the shop fails over", async () => {
      await failOver(lab.customer, webA, "nginx");
      await webA.run("systemctl start nginx");
      await isReady(a, "shop", "a");
    });
    await step("the api fails over, and its worker with it", async () => {
      await failOver(api, webA, "api");
      await until("the worker runs at b", () => webB.hasProcesses(WORKER));
      await webA.run("systemctl start api");
      await isReady(a, "api", "a");
      const subjects = lab.mails().map(({ headers }) => headers["subject"] ?? "");
      assert.doesNotMatch(
        subjects.findLast((one) => /api.*FAILED OVER/.test(one)) ?? assert.fail(),
        /^shop:/,
      );
    });
    await step("the database fails over, and loses nothing", async () => {
      // The agent restarts a dead server after 3 s, which may be before the witnesses have confirmed its death.
      const dropIns = `/run/systemd/system/${DB_UNIT}.service.d`;
      await dbA.run(`touch /run/broken; mkdir -p ${dropIns}
        printf '[Service]\\nExecStartPre=test ! -e /run/broken\\n' >${dropIns}/broken.conf; systemctl daemon-reload`);
      await failOver(db, dbA, DB_UNIT);
      await dbA.run("rm /run/broken");
      await isReady(a, "db", "a");
      const acknowledged = db.visits().filter(({ site }) => site !== undefined).length;
      assert.ok(Number(await sql(dbB, "SELECT count(*) FROM visits")) >= acknowledged);
    });
    const pid = await workerPid(webB);
    await step("the api leaves, and the shop on the same hosts stays protected", async () => {
      await follow(LEAVE_API);
      await isReady(a, "shop", "a");
    });
    await step("everything leaves, and the printed lines are added", async () => {
      await follow(LEAVE_ALL);
      const shown = LEAVE_ALL[0]?.shown.join("\n") ?? "";
      const [, file = "", lines = ""] = /^Add to (\S+):\n(.*)\nLeave\?/ms.exec(shown) ?? assert.fail(shown);
      dbB.write(file, `${lines}\n`);
      for (const host of [webA, webB, dbA, dbB])
        await until(
          `the agent on ${host.name} ends`,
          () => host.run("! systemctl is-active pointsman-agent"),
          {
            everyMs: 1000,
          },
        );
      assert.equal(await workerPid(webB), pid);
    });
    /** Each host reboots. Only a primary's customers may notice, and they may see no other site. */
    const reboot = async (): Promise<void> => {
      await Promise.all([webA.reboot(), dbA.reboot()]);
      await Promise.all([...sites.keys()].map((customer) => customer.undisturbed("b")));
      await Promise.all([webB.reboot(), dbB.reboot()]);
      for (const customer of sites.keys())
        assert.ok((await customer.servedBy("b")).every(({ site }) => site !== "a"));
      assert.deepEqual([webA.hasProcesses(WORKER), webB.hasProcesses(WORKER)], [false, true]);
      assert.equal(await webA.run("ss -Hltn 'sport = 80 or sport = 8080'"), "");
      assert.equal(await dbA.run(`ip address show to ${DB_ADDRESS}`), "");
      await until("the standby is read-only, and still follows", async () => {
        return (
          (await sql(dbA, "SELECT pg_is_in_recovery(), status FROM pg_stat_wal_receiver")) === "t|streaming"
        );
      });
    };
    await step("after a reboot, everything runs at one site only", reboot);
    await step("purging the package leaves no unit, drop-in or firewall rule", async () => {
      for (const machine of lab.machines.values()) {
        await machine.run("dpkg --purge pointsman");
        const leftovers =
          "find /etc/systemd /run/systemd/system -iname '*pointsman*'; nft list tables; ip xfrm policy";
        assert.equal(await machine.run(leftovers), "", machine.name);
      }
    });
    await step("and it stays so after another reboot", reboot);
    assert.deepEqual(notPrinted, []);
  }),
);

test("add is interrupted at each step, and never lets two sites serve", OPTIONS, (t) =>
  Lab.with(LAB, async (lab) => {
    const api = await startApi(lab);
    const [a, webA, webB] = [lab.machine("a"), lab.machine("web-a"), lab.machine("web-b")];
    const overlaps = watchWorker([webA, webB]);
    await play(lab, [...INIT, ...WITNESSES, ...AGENTS, ...ENABLE.slice(-1)]);
    const pid = await workerPid(webA);
    const flags = "--sites a,b --check :8080/health --standby 10.2.0.10 --key-file /etc/pointsman/tsig.key";
    const add = (): ReturnType<Machine["type"]> =>
      a.type(`pointsman add api.example.com ${flags} --name api --units api-worker`);
    const killAdd = (): Promise<string> => a.run("pkill -KILL -f '^[^ ]*node .*pointsman ad[d]'");
    const step = (name: string, body: () => Promise<unknown>): Promise<void> =>
      act(t, name, async () => {
        await body();
        await assert.rejects(a.run("pointsman enable api --yes"), /api keeps observing/);
        await Promise.all([lab.undisturbed("a"), api.undisturbed("a")]);
        assert.deepEqual([await workerPid(webA), webB.hasProcesses(WORKER), overlaps()], [pid, false, 0]);
      });
    const isBound = `ls /etc/systemd/system/${WORKER}.d/* >/dev/null 2>&1`;
    /** Kills `join` as soon as the shell's `condition` holds, and then `add`. */
    const interruptJoin = async (host: Machine, condition: string): Promise<void> => {
      const adding = add();
      const line = (await invitationOf(adding)).replace("sudo ", "");
      await host.run(
        `${line} >/tmp/join.log 2>&1 & until ${condition}; do kill -0 $! || { cat /tmp/join.log; exit 1; }; sleep 0.005; done; kill -KILL $!`,
      );
      await killAdd();
      await adding.ended;
    };

    await step("once the group is stored", async () => {
      const adding = add();
      await invitationOf(adding);
      await killAdd();
    });
    await step("once the worker's unit is bound", async () => {
      await interruptJoin(webA, isBound);
      // With this mark, the worker would start at the next boot.
      await webA.run("test -e /var/lib/pointsman-agent/api.joining");
    });
    await step("once the agent's file is written", () =>
      interruptJoin(webA, "grep -q api: /etc/pointsman/agent.yaml"),
    );
    await step("between the hosts", async () => {
      const adding = add();
      await webA.type(await invitationOf(adding)).succeeds();
      await invitationOf(adding, 1);
      adding.interrupt();
      assert.notEqual(await adding.ended, 0);
    });
    await step("at the standby, which then reboots", async () => {
      await interruptJoin(webB, isBound);
      await webB.reboot();
      await isReady(a, "shop", "b");
    });
    await act(t, "a repeated add completes it", async () => {
      await play(
        lab,
        commandsOf("a# pointsman add api.example.com\nweb-b# sudo pointsman join …\n> api-worker"),
      );
      await play(lab, ENABLE_API);
      await isReady(a, "api", "b");
      await Promise.all([lab.undisturbed("a"), api.undisturbed("a")]);
      await assert.rejects(webB.run(`systemctl start ${WORKER}`));
      webA.plug(false);
      await api.servedBy("b");
      await until("the worker runs at b", () => webB.hasProcesses(WORKER));
      assert.equal(overlaps(), 0);
    });
  }),
);
