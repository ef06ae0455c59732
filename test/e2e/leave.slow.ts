/**
 * `pointsman leave` with three witnesses, and two agents under real systemd. Site b serves, and a is a cold standby.
 * Where the services run is read from the kernel's control groups, not from Pointsman.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { always, until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { coldStandby, listServices, webUnit } from "./harness/cold-standby.js";
import { type Deployment, withDeployment } from "./harness/tickets/deployment.js";
import { HOSTS, type HostName } from "./harness/tickets/network.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { skipWithoutSystemd } from "./harness/tickets/systemd.js";
import { clockMs } from "./harness/tickets/watched.js";

const UNITS = ["worker.service", "web.service"];
/** Long enough for an election, or an agent's restart, on a busy machine. */
const LEASE_MS = 8000;
const STOP_MS = 5000;
const WANTED = "[Install]\nWantedBy=multi-user.target";
/** Nothing listens on that fenced port. */
const STAYS_SHUT = /shop: agent a: port 8099 stays shut.*`systemctl disable --now pointsman-shut-/;

class Sites {
  readonly on: Deployment;
  /** How often anything was seen running at the standby. */
  standbyRuns = 0;

  constructor(on: Deployment) {
    this.on = on;
  }

  runs(host: HostName): readonly boolean[] {
    return UNITS.map((unit) => this.on.systemd(host).hasProcesses(unit));
  }

  hasBegun(host: HostName): boolean {
    return existsSync(this.on.systemd(host).outside(`/var/lib/pointsman-agent/left-${GROUP}`));
  }

  /** Holds a host in the middle of its part, by the lock that the agent's helper needs, until `holder` is stopped. */
  async holdPart(host: HostName): Promise<void> {
    const systemd = this.on.systemd(host);
    await systemd.run("systemd-run -u holder flock /var/lib/pointsman-agent sleep infinity");
    await until("the lock is taken", () =>
      systemd.run("! flock -n /var/lib/pointsman-agent true && echo taken"),
    );
  }

  async type(exit: number, ...words: string[]): Promise<string> {
    const ended = await this.on.command("c", words);
    const text = ended.stdout + ended.stderr;
    assert.equal(ended.exit, exit, text);
    return text;
  }

  async agentIsGone(host: HostName): Promise<void> {
    const state = "systemctl show -p ActiveState -p UnitFileState --value pointsman-agent";
    await until(`the agent of ${host} is stopped and disabled`, async () => {
      const found = await this.on.systemd(host).run(state);
      assert.deepEqual(found.split("\n").sort(), ["disabled", "inactive"]);
      return true;
    });
  }

  /** Longer than any lease and deadline that Pointsman had set. */
  async staysAtPrimary(): Promise<void> {
    await until("all runs at b", () => this.runs("b").every(Boolean));
    await always("all runs at b", LEASE_MS + STOP_MS, async () => this.runs("b").every(Boolean));
    await this.on.served("b");
  }
}

function scene(name: string, body: (sites: Sites, t: TestContext) => Promise<void>): void {
  test(name, { skip: skipTickets() || skipWithoutSystemd(), timeout: 900_000 }, (t) =>
    withDeployment(
      {
        root: THIS,
        edit: coldStandby(LEASE_MS, STOP_MS),
        underSystemd: async (on, site) => {
          listServices(
            on,
            site,
            UNITS.map((unit) => ({ unit, stop: "1s" })),
            { ports: { tcp: [8099] } },
          );
          const host = on.systemd(site);
          await host.addUnits({
            "worker.service": `[Service]\nExecStart=/bin/sleep infinity\n${WANTED}`,
            "web.service": `${webUnit(site)}\n${WANTED}`,
          });
          // The standby's units are enabled, so only `leave` keeps them from starting at its next boot.
          await host.run(`systemctl ${site === "b" ? "start" : "enable"} ${UNITS.join(" ")}`);
          await host.run("pointsman agent units");
        },
      },
      async (on) => {
        const sites = new Sites(on);
        assert.equal((await on.ready()).group.ticket.site, "b");
        const fromMs = clockMs();
        const sampler = setInterval(() => {
          if (sites.runs("a").includes(true)) sites.standbyRuns += 1;
        }, 10);
        try {
          await body(sites, t);
        } finally {
          clearInterval(sampler);
        }
        assert.equal(sites.standbyRuns, 0);
        assert.deepEqual(
          on.kernels.a.filter(({ sinceMs }) => sinceMs > fromMs),
          [],
        );
      },
    ),
  );
}

scene(
  "a standby that is off holds up a leave until it is declared off, and never serves",
  async (sites, t) => {
    const { on } = sites;
    const [standby, primary] = [on.systemd("a"), on.systemd("b")];
    const invocations = (): Promise<string> =>
      primary.run(`systemctl show -p InvocationID ${UNITS.join(" ")}`);
    const before = await invocations();
    const fromMs = clockMs();
    await act(t, "a dry run shows both hosts, and changes nothing", async () => {
      const shown = await sites.type(0, "leave", GROUP, "--dry-run");
      t.diagnostic(shown);
      assert.match(shown, /Agent a \(standby\):.*Agent b \(keeps serving\):.*10\.60\.0\.100/s);
      await on.ready();
    });
    await act(t, "it is refused while the standby is off", async () => {
      await standby.addUnits({
        "app.service": `[Unit]\nWants=worker.service\n[Service]\nExecStart=/bin/sleep infinity\n${WANTED}`,
      });
      await standby.run("systemctl enable app");
      standby.powerOff();
      await on.report("the standby is down", ({ sites }) => sites[0]?.verdict === "down");
      assert.match(await sites.type(1, "leave", GROUP, "--yes"), /agent a does not report.*--standby-off/);
      assert.equal(sites.hasBegun("b"), false);
    });
    await act(t, "with --standby-off the primary is freed, and clients notice nothing", async () => {
      assert.match(await sites.type(0, "leave", GROUP, "--yes", "--standby-off"), /has left Pointsman/);
      await sites.staysAtPrimary();
      assert.equal(await invocations(), before);
      assert.equal(await on.unansweredMs({ fromMs, toMs: clockMs() }), 0);
      assert.deepEqual((await on.status("c")).groups, []);
      assert.match(await sites.type(0, "leave", GROUP, "--yes"), /shop left Pointsman earlier/);
    });
    await act(t, "a rollback does not bring the group back", async () => {
      const version = (await on.status("c")).configVersion ?? 0;
      const refused = await sites.type(1, "config", "rollback", String(version - 1), "--yes");
      assert.match(refused, /has left Pointsman, and can only return with `mode: observe`/);
    });
    await act(t, "the standby is back, and the history says what keeps it from leaving", async () => {
      await standby.boot();
      await until("it is told", async () =>
        /shop: agent a: it cannot leave yet.*app.service would start worker.*remove that/.test(
          await sites.type(0, "history"),
        ),
      );
    });
    await act(t, "the standby leaves once that is removed", async () => {
      await standby.run(
        "systemctl disable --now app; rm /etc/systemd/system/app.service; systemctl daemon-reload",
      );
      for (const host of HOSTS) await sites.agentIsGone(host);
      await standby.shutDown();
      await standby.boot();
      await sites.staysAtPrimary();
      assert.match(
        await sites.type(0, "history"),
        /confirms that the hosts.*agent b has left.*agent a has left/s,
      );
      assert.match(await sites.type(0, "history"), STAYS_SHUT);
    });
  },
);

scene("a leave that is interrupted at each step never lets the standby serve", async (sites, t) => {
  const { on } = sites;
  const [standby, primary] = [on.systemd("a"), on.systemd("b")];
  const whenBegun = (host: HostName): Promise<unknown> =>
    until(`${host} has begun to leave`, () => sites.hasBegun(host));
  await act(t, "the command ends while the standby is frozen, and the primary is not freed", async () => {
    const { lastEpoch } = (await on.ready()).group;
    await standby.run("systemctl kill -s STOP pointsman-agent");
    const groups = [{ group: GROUP, epoch: lastEpoch }];
    assert.equal((await on.ask("c", { kind: "leave", groups, off: [], by: "test" })).kind, "accepted");
    assert.match(
      (await on.command("c", ["status"])).stdout,
      /waits for agent a: repeat `pointsman leave shop`/,
    );
    assert.match(await sites.type(1, "resume", GROUP), /it is leaving Pointsman/);
    assert.match(await sites.type(1, "switchover", GROUP, "--to", "a"), /it is leaving Pointsman/);
  });
  await act(t, "the leader dies", async () => {
    const leader = await on.leader();
    await on.witness(leader).powerOff();
    await on.witness(leader).start();
    await on.leader();
    assert.equal(sites.hasBegun("b"), false);
  });
  await act(t, "the standby loses power in the middle of its part", async () => {
    await sites.holdPart("a");
    await standby.run("systemctl kill -s CONT pointsman-agent");
    await whenBegun("a");
    standby.powerOff();
    await always("the primary waits", 3000, async () => !sites.hasBegun("b"));
  });
  await act(t, "the primary's agent is killed in the middle of its part", async () => {
    const fromMs = clockMs();
    await sites.holdPart("b");
    await standby.boot();
    await whenBegun("b");
    await primary.run("systemctl kill -s KILL pointsman-agent; systemctl stop holder");
    await sites.staysAtPrimary();
    assert.equal(await on.unansweredMs({ fromMs, toMs: clockMs() }), 0);
  });
  await act(t, "the command is repeated, and says that the group has left", async () => {
    const said = await sites.type(0, "leave", "--all", "--yes");
    assert.match(said, /shop has left Pointsman/);
    assert.match(said, STAYS_SHUT);
    for (const host of HOSTS) await sites.agentIsGone(host);
  });
  await act(t, "after a reboot of both, only the primary runs the services", async () => {
    for (const host of [primary, standby]) await host.shutDown();
    for (const host of [standby, primary]) await host.boot();
    await sites.staysAtPrimary();
  });
});
