/**
 * A worker and a mount under the lease: three witnesses, and two agents under real systemd.
 * Where they run is read from the kernel's control groups and mount tables, not from Pointsman or systemd.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { always, until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { coldStandby, listServices, webUnit } from "./harness/cold-standby.js";
import {
  type Deployment,
  type DeploymentOptions,
  PLACE,
  PLACES,
  withDeployment,
} from "./harness/tickets/deployment.js";
import type { HostName } from "./harness/tickets/network.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { type Systemd, skipWithoutSystemd } from "./harness/tickets/systemd.js";
import { clockMs } from "./harness/tickets/watched.js";

const DISK = "/srv/shop";
/** Leaves a grace period of 4 s. */
const STOP_MS = 10_000;
/** An agent must restart within a lease, even on a busy machine. */
const LEASE_MS = { usual: 3000, long: 10_000 } as const;
const SERVICES = [
  { unit: "srv-shop.mount", stop: "1s" },
  { unit: "worker.service", stop: "3s" },
  { unit: "web.service", stop: "1s" },
];
/** It takes a second to stop, and ignores SIGTERM if /run/deaf exists. */
const WORKER = `[Service]
WorkingDirectory=${DISK}
ExecStart=/bin/sh -c 'trap "[ -e /run/deaf ] || { sleep 1; exit 0; }" TERM; while :; do sleep 1000 & wait; done'`;
const OCCUPY = `systemd-run -u user -p Type=forking sh -c 'cd ${DISK}; sleep infinity &'`;

class Sites {
  readonly on: Deployment;
  primary: HostName = "b";
  overlaps = 0;
  readonly #t: TestContext;
  /** When anything last ran at each host, and when nothing did. */
  readonly #busyMs = { a: 0, b: 0 };
  readonly #idleMs = { a: 0, b: 0 };

  constructor(t: TestContext, on: Deployment) {
    this.#t = t;
    this.on = on;
  }

  get standby(): HostName {
    return this.primary === "a" ? "b" : "a";
  }

  sample(): void {
    const isBusy = (host: HostName): boolean => {
      const isAny = this.#running(host).includes(true);
      (isAny ? this.#busyMs : this.#idleMs)[host] = clockMs();
      return isAny;
    };
    // A move may fall between two reads, but not two moves between three.
    if ([isBusy("a"), isBusy("b"), isBusy("a")].every(Boolean)) this.overlaps += 1;
  }

  async settled(): Promise<void> {
    await until(`all runs at ${this.primary}`, () => this.#running(this.primary).every(Boolean));
    assert.equal(this.overlaps, 0);
    assert.equal((await this.on.ready()).group.ticket.site, this.primary);
    await this.on.report("the failsafe is available", ({ failsafe }) => failsafe?.state === "available");
  }

  /** After `fault`, the services must move to the standby. */
  moves(name: string, fault: Action, repair?: Action): Promise<void> {
    return act(this.#t, name, async () => {
      const { primary: from, standby: to, on } = this;
      const fromMs = clockMs();
      await fault(on.systemd(from), from);
      await on.served(to);
      const [stopMs, gapMs] = [this.#busyMs[from] - fromMs, this.#idleMs[to] - this.#busyMs[from]].map(
        Math.round,
      );
      this.#t.diagnostic(`${name}: stopped after ${stopMs} ms, and began to start ${gapMs} ms later`);
      this.primary = to;
      await repair?.(on.systemd(from), from);
      await this.settled();
    });
  }

  /** `event` must restart nothing, even after the deadline of that moment has passed. */
  stays(name: string, event: Action, repair?: Action): Promise<void> {
    return act(this.#t, name, async () => {
      const host = this.on.systemd(this.primary);
      const before = await invocations(host);
      await event(host, this.primary);
      await always("all runs", LEASE_MS.long + STOP_MS, async () =>
        this.#running(this.primary).every(Boolean),
      );
      await repair?.(host, this.primary);
      await this.settled();
      assert.equal(await invocations(host), before);
    });
  }

  async type(...words: string[]): Promise<string> {
    const { stdout, stderr } = await this.on.command("c", words);
    return stdout + stderr;
  }

  switchover(): Promise<string> {
    return this.type("switchover", GROUP, "--to", this.standby, "--reason", "test", "--wait");
  }

  #running(name: HostName): readonly boolean[] {
    const host = this.on.systemd(name);
    return [host.isMounted(DISK), host.hasProcesses("worker.service"), host.hasProcesses("web.service")];
  }
}

type Action = (host: Systemd, name: HostName) => unknown;

/** Changes whenever one of the units starts. */
function invocations(host: Systemd): Promise<string> {
  return host.run("systemctl show -p InvocationID srv-shop.mount worker web");
}

/** The services run at b before Pointsman first starts. Site a is a cold standby, and comes first in priority. */
function scene(name: string, leaseMs: number, body: (sites: Sites, t: TestContext) => Promise<void>): void {
  test(name, { skip: skipTickets() || skipWithoutSystemd(), timeout: 900_000 }, async (t) => {
    let before = "";
    await withDeployment(
      {
        root: THIS,
        edit: coldStandby(leaseMs, STOP_MS),
        underSystemd: async (on, site) => {
          const host = on.systemd(site);
          listServices(on, site, SERVICES);
          await host.run(`echo 'tmpfs ${DISK} tmpfs noauto' > /etc/fstab`);
          await host.addUnits({
            "worker.service": WORKER,
            "web.service": webUnit(site),
          });
          if (site === "b") {
            await host.run("systemctl start srv-shop.mount worker web");
            before = await invocations(host);
          }
          await host.run("pointsman agent units");
        },
      },
      async (on) => {
        const sites = new Sites(t, on);
        const sampler = setInterval(() => sites.sample(), 10);
        try {
          await act(t, "running services make their site the first primary, and keep running", async () => {
            await sites.settled();
            assert.equal(await invocations(on.systemd("b")), before);
          });
          await body(sites, t);
        } finally {
          clearInterval(sampler);
        }
      },
    );
  });
}

scene("services never run at both sites when the primary falls silent", LEASE_MS.usual, async (sites) => {
  const { lab } = sites.on.network;
  await sites.moves(
    "the primary is cut off",
    (_, name) => lab.isolate(PLACE[name]),
    () => lab.heal(),
  );
  await sites.moves(
    "its agent is frozen",
    (host) => host.run("systemctl kill -s STOP pointsman-agent"),
    (host) => host.run("systemctl kill -s CONT pointsman-agent"),
  );
  await sites.moves(
    "its agent is killed, and the worker ignores SIGTERM",
    async (host) => {
      await host.addUnits({ "pointsman-agent.service.d/once.conf": "[Service]\nRestart=no" });
      await host.run("touch /run/deaf; systemctl kill -s KILL pointsman-agent");
    },
    (host) => host.run("rm /run/deaf; systemctl start pointsman-agent"),
  );
  await sites.moves(
    "it reboots without waiting for its agent, and another service is slow to stop",
    async (host) => {
      await host.run("systemctl stop 'pointsman-shutdown-*'");
      await host.run("systemctl add-wants multi-user.target worker.service");
      await host.run(`systemd-run -p 'ExecStop=/bin/sleep ${(2 * STOP_MS) / 1000}' sleep infinity`);
      await host.shutDown();
    },
    (host) => host.boot(),
  );
});

scene("a switch waits for the stop at a reachable site", LEASE_MS.usual, async (sites, t) => {
  const { on } = sites;
  await sites.moves(
    "a planned move",
    () => sites.switchover(),
    // The agent's sandbox has a copy of each mount.
    (host) => host.run(`! cat /proc/[0-9]*/mounts | grep ${DISK}`),
  );
  await sites.moves(
    "a planned move, and the worker ignores SIGTERM",
    (host) => host.run("touch /run/deaf").then(() => sites.switchover()),
    (host) => host.run("rm /run/deaf"),
  );
  await act(t, "a busy mount rolls a planned move back", async () => {
    await on.systemd(sites.primary).run(OCCUPY);
    assert.match(await sites.switchover(), /srv-shop.mount is still mounted/);
    await sites.settled();
  });
  await act(t, "a busy mount puts a failover on hold, until it is freed", async () => {
    const host = on.systemd(sites.primary);
    await host.run("systemctl kill -s KILL worker");
    await on.report("the failover has failed", ({ group }) => group.plan?.status === "failed");
    await always("the standby waits", 1.5 * STOP_MS, async () => sites.overlaps === 0);
    assert.match(await sites.type("explain", GROUP), /srv-shop.mount is still mounted/);
    await host.run("systemctl stop user");
    await sites.type("resume", GROUP);
    // The old site counts as up again, now that nothing has to run there.
    await sites.settled();
  });
  await sites.moves("a planned move, once the mount is free", () => sites.switchover());
  await act(
    t,
    "without a watchdog, a busy mount at a cut-off site overlaps, and this test sees it",
    async () => {
      await on.systemd(sites.primary).run(OCCUPY);
      on.network.lab.isolate(PLACE[sites.primary]);
      await until("both have it mounted", () => sites.overlaps > 0);
    },
  );
});

scene("services stay at a healthy primary", LEASE_MS.long, async (sites, t) => {
  const { on } = sites;
  await sites.stays("the agent is reloaded", (host) => host.run("systemctl reload pointsman-agent"));
  await sites.stays("the agent is restarted", (host) => host.run("systemctl restart pointsman-agent"));
  await sites.stays(
    "all witnesses are lost, and then the agent is reloaded",
    async (host) => {
      await Promise.all(PLACES.map((place) => on.witness(place).powerOff()));
      await host.run("systemctl reload pointsman-agent");
    },
    () => Promise.all(PLACES.map((place) => on.witness(place).start())),
  );
  await act(t, "they start again after a power cut, while the group is on hold", async () => {
    await sites.type("hold", GROUP, "--reason", "test");
    on.systemd(sites.primary).powerOff();
    await on.systemd(sites.primary).boot();
    await on.served(sites.primary);
    assert.equal(sites.overlaps, 0);
  });
});

scene("a shutdown moves the services first if it can, and always ends", LEASE_MS.usual, async (sites, t) => {
  const { on } = sites;
  const lastPlan = async () =>
    (await on.report("the plan is done", ({ group }) => group.plan?.status === "done")).group.plan;
  const shutDown = async (host: Systemd) => {
    await until("its unit runs", () => host.run("systemctl is-active 'pointsman-shutdown-*'"));
    // As after an upgrade of packages, systemd reads the unit back from its file.
    await host.run("systemctl daemon-reload");
    await host.shutDown();
  };
  await sites.moves("the primary shuts down", shutDown, async (host) => {
    assert.equal((await lastPlan())?.kind, "switchover");
    await host.boot();
  });
  await sites.moves(
    "it shuts down while its agent restarts",
    async (host) => {
      await until("its unit runs", () => host.run("systemctl is-active 'pointsman-shutdown-*'"));
      assert.match(await host.run("systemctl show -p After 'pointsman-shutdown-*'"), /default\.target/);
      await host.run("systemctl restart pointsman-agent");
      await host.shutDown();
    },
    async (host) => {
      assert.equal((await lastPlan())?.kind, "switchover");
      await host.boot();
    },
  );
  await sites.moves(
    "it shuts down while a unit hangs in its start",
    async (host) => {
      await host.addUnits({
        "stuck.service": "[Service]\nType=oneshot\nExecStart=sleep infinity",
        "default.target": "[Unit]\nWants=stuck.service",
      });
      await host.run(`systemctl start --no-block default.target
        systemctl stop 'pointsman-shutdown-*'; systemctl reload pointsman-agent`);
      await shutDown(host);
    },
    async (host) => {
      assert.equal((await lastPlan())?.kind, "switchover");
      await host.boot();
    },
  );
  await sites.moves(
    "it shuts down under a hold, which ends afterwards",
    async (host) => {
      await sites.type("hold", GROUP, "--reason", "test");
      await shutDown(host);
      await sites.type("resume", GROUP);
    },
    async (host) => {
      const fence = (await lastPlan())?.steps.find(({ step }) => step === "fence");
      assert.match(fence?.outcome?.message ?? "", /its services were stopped for a shutdown/);
      await host.boot();
    },
  );
  await sites.moves(
    "it shuts down without a leader",
    async (host) => {
      await Promise.all(PLACES.map((place) => on.witness(place).powerOff()));
      await shutDown(host);
      await Promise.all(PLACES.map((place) => on.witness(place).start()));
    },
    (host) => host.boot(),
  );
  await act(t, "its shutdown is cancelled, under a hold, and meanwhile a stop works as usual", async () => {
    const host = on.systemd(sites.primary);
    await sites.type("hold", GROUP, "--reason", "test");
    await host.addUnits({
      "slow.service":
        "[Unit]\nAfter=pointsman-agent.service\nBefore=multi-user.target\n[Service]\nExecStart=sleep infinity\nExecStop=sleep 20",
      "whole.service": "[Unit]\nBefore=multi-user.target\n[Service]\nExecStart=sleep infinity",
      "part.service":
        "[Unit]\nPartOf=whole.service\nBefore=multi-user.target\n[Service]\nExecStart=sleep infinity",
    });
    await host.run("systemctl start slow whole part; systemctl start --no-block off.target");
    await host.run("systemctl stop whole");
    assert.deepEqual([host.hasProcesses("part.service"), host.hasProcesses("web.service")], [false, true]);
    await until("the services have stopped", () => !host.isMounted(DISK));
    await host.run("systemctl cancel");
    await until("the services run again", () => host.hasProcesses("web.service"));
    await on.served(sites.primary);
    await on.report("the witnesses have noticed", (report) =>
      report.sites.every(({ verdict }) => verdict === "up"),
    );
    await sites.type("resume", GROUP);
    await sites.settled();
  });
  await act(t, "both hosts shut down at once, and the primary returns", async () => {
    const hosts = [on.systemd(sites.primary), on.systemd(sites.standby)];
    await Promise.all(hosts.map(shutDown));
    await Promise.all(hosts.map((host) => host.boot()));
    await until("a site serves", () => hosts.some((host) => host.hasProcesses("web.service")));
    sites.primary = (await on.ready()).group.ticket.site as HostName;
    await sites.settled();
  });
});

scene("a cold standby takes over", LEASE_MS.usual, async (sites) => {
  await sites.moves("the primary's service dies", (host) => host.run("systemctl kill -s KILL web"));
  // A unit that fails its check within 10 s of its start counts as restarting, and is waited for.
  await sleep(11_000);
  await sites.moves("the primary's service hangs", (host) => host.run("systemctl kill -s STOP web"));
});

test("an observed group leaves enabled services alone, and `enable` binds them without a restart", {
  skip: skipTickets() || skipWithoutSystemd(),
  timeout: 900_000,
}, async (t) => {
  const options: DeploymentOptions = {
    root: THIS,
    edit: (document, { lab }) => {
      const at = (host: HostName): object => ({ targets: { host: { icmp: lab.address(PLACE[host]) } } });
      document.timings = { lease: `${LEASE_MS.long}ms` };
      document.groups[GROUP] = {
        ...document.groups[GROUP],
        mode: "observe",
        sites: { a: at("a"), b: at("b") },
        fence: { agent: { stop: "20s" } },
      };
    },
    underSystemd: async (on, site) => {
      const host = on.systemd(site);
      listServices(on, site, ["worker"]);
      await host.addUnits({
        "worker.service": "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target",
      });
      if (site === "b") await host.run("systemctl enable --now worker");
      await host.run("pointsman agent units");
    },
  };
  await withDeployment(options, async (on) => {
    const [a, b] = [on.systemd("a"), on.systemd("b")];
    const runs = (host: Systemd): boolean => host.hasProcesses("worker.service");
    const invocation = (): Promise<string> => b.run("systemctl show -p InvocationID worker");
    const isSeenAt = (site: string): Promise<unknown> =>
      on.report(`${site} is seen to serve`, ({ group }) => group.observed?.site === site);
    await act(t, "the worker shows which site serves, and can be moved by hand", async () => {
      await isSeenAt("b");
      await Promise.all([on.heard("a"), on.heard("b")]);
      assert.deepEqual([runs(a), runs(b)], [false, true]);
      await b.run("systemctl stop worker");
      await until("a lets it start", () => a.run("systemctl start worker; echo started"));
      await isSeenAt("a");
      await a.run("systemctl stop worker");
      await b.run("systemctl start worker; systemctl restart worker");
      await isSeenAt("b");
    });
    await act(t, "it starts at boot where it is enabled, without the agent", async () => {
      for (const host of [a, b]) {
        await host.run("systemctl disable pointsman-agent");
        host.powerOff();
        await host.boot();
      }
      await until("it runs at b", () => runs(b));
      for (const host of [a, b]) await host.run("systemctl enable --now pointsman-agent");
      await Promise.all([on.heard("a"), on.heard("b")]);
      assert.deepEqual([runs(a), runs(b)], [false, true]);
    });
    await act(t, "after `enable` it runs only under the lease", async () => {
      const before = await invocation();
      const { stdout, stderr } = await on.command("c", ["enable", GROUP, "--yes", "--despite-warnings"]);
      assert.doesNotMatch(stdout + stderr, /^pointsman: /m);
      await on.report("the group is ready", ({ readiness }) => readiness?.state === "ready");
      assert.equal(await invocation(), before);
      await assert.rejects(a.run("systemctl start worker"), /dependency/);
      b.powerOff();
      await until("it runs at a", () => runs(a), { timeoutMs: 120_000 });
      await b.boot();
      await always("it does not start at b", 5000, async () => !runs(b));
    });
  });
});
