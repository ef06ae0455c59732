/** `agent units` and the driver of services, against real systemd on one host. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { EpochFile } from "../../../../src/agent/epoch-file.js";
import { joiningPath } from "../../../../src/agent/host/systemd/service-deadline.js";
import type { Memory } from "../../../../src/core/agent/contract.js";
import { epoch } from "../../../../src/core/base/ids.js";
import { Host } from "../../../e2e/harness/tickets/host.js";
import { INSTALLED, Systemd, skipWithoutSystemd } from "../../../e2e/harness/tickets/systemd.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { NetLab } from "../../../support/netns.js";
import { skipWithout } from "../../../support/programs.js";
import { always, until } from "../../../support/until.js";
import { THIS } from "../../../upgrade/packages.js";

const DRIVER = join(
  INSTALLED,
  relative(THIS, fileURLToPath(new URL("./services-driver.js", import.meta.url))),
);
const DISK = "/srv/shop-data";
const MOUNT = "srv-shop\\x2ddata.mount";
const WORKER = "worker.service";
const HOUR = 3_600_000;
const DEAF = `ExecStart=/bin/sh -c 'trap "" TERM; sleep infinity & wait'`;

/** Only the lease limits its stop. */
function service(...lines: string[]): string {
  return ["[Service]", "TimeoutSec=infinity", ...lines].join("\n");
}

/** Takes a moment to stop, and then notes its name if the disk is still mounted. */
const NOTING = service(
  "ExecStart=/bin/sleep infinity",
  `ExecStop=/bin/sh -c 'sleep 0.3; mountpoint -q ${DISK} && echo %N >> /run/stopped'`,
);
/** Its stop lasts until the test ends it. */
const WAITING = service(
  "ExecStart=/bin/sleep infinity",
  "ExecStop=/bin/sh -c 'touch /run/stopping; until [ -e /run/go ]; do sleep 0.1; done'",
);

class Machine extends Systemd {
  readonly #file: string;
  #services = "";

  constructor(host: Host) {
    super(host);
    this.#file = host.outside("/etc/pointsman/agent.yaml");
  }

  /** Writes the agent's file, and runs `agent units`. */
  tie(units: readonly string[], stopMs = 20_000, more: object = {}): Promise<string> {
    this.list(units, stopMs, more);
    return this.run("pointsman agent units");
  }

  /** Only writes the agent's file. */
  list(units: readonly string[], stopMs = 20_000, more: object = {}): void {
    this.#services = JSON.stringify(units.map((unit) => ({ unit, stopMs })));
    const services = units.map((unit) => ({ unit, stop: `${stopMs}ms` }));
    const web = units.length > 0 ? { services } : { promote: { exec: ["/bin/true"] } };
    const file = { cluster: "my-shop", site: "a", witnesses: { w: "127.0.0.1:7400" }, groups: { web } };
    writeFileSync(this.#file, JSON.stringify({ ...file, ...more }));
  }

  /** No witness answers it, so units that run already are left alone. */
  async startAgent(): Promise<void> {
    await this.run("systemctl start pointsman-agent");
    await until("the agent has started", () => this.run("test -s /run/pointsman-agent.pid"), {
      timeoutMs: 60_000,
    });
  }

  agentPid(): Promise<string> {
    return this.run("cat /run/pointsman-agent.pid");
  }

  order(...orders: (number | "start" | "stop" | "faults" | "overdue")[]): Promise<string> {
    return this.run(`node ${DRIVER} '${this.#services}' ${orders.join(" ")}`);
  }

  get isIdle(): boolean {
    return !this.isMounted(DISK) && !this.hasProcesses(WORKER);
  }

  idle(): Promise<boolean> {
    return until("systemd has stopped everything", () => this.isIdle, { timeoutMs: 30_000 });
  }

  /** Lets the deadline pass without an agent. */
  async expire(): Promise<void> {
    await this.order(200);
    await this.idle();
  }

  workerState(): Promise<string> {
    return this.run("systemctl show -p MainPID,ActiveState,Job worker");
  }

  occupy(): Promise<string> {
    return this.run(`systemd-run -u user -p Type=forking sh -c 'cd ${DISK}; sleep infinity &'`);
  }
}

function onHost(name: string, body: (host: Machine) => Promise<void>, ...programs: string[]): void {
  test(name, { skip: skipWithoutSystemd() || skipWithout(...programs) }, async () => {
    const lab = NetLab.create({ sites: 2 });
    const directory = temporaryDirectory("systemd");
    const host = await Host.boot(lab, 1, directory);
    const machine = new Machine(host);
    try {
      host.install(THIS);
      await machine.boot();
      await machine.run(`echo 'tmpfs ${DISK} tmpfs noauto' > /etc/fstab`);
      await machine.addUnits({ [WORKER]: NOTING, "second.service": NOTING });
      await body(machine);
    } finally {
      machine.powerOff();
      lab.destroy();
      removeDirectory(directory);
    }
  });
}

onHost("`agent units` can be repeated, stops nothing, and releases removed units", async (host) => {
  await host.run(`systemctl start '${MOUNT}' worker second`);
  const before = await host.workerState();
  assert.match(await host.tie([MOUNT, WORKER, "second.service"]), /wrote/);
  assert.doesNotMatch(await host.tie([MOUNT, WORKER, "second.service"]), /wrote|removed/);
  await host.tie([MOUNT, "second.service", WORKER]);
  assert.equal(await host.order("faults"), "");
  assert.match(await host.tie([MOUNT, "second.service"]), /removed .*worker/);
  await host.order("stop");
  assert.equal(await host.workerState(), before);
  await host.tie([]);
  await host.run(`systemctl start '${MOUNT}' second`);
});

onHost("`agent units` does not stop a service whose mount is missing", async (host) => {
  await host.run("systemctl start worker");
  const before = await host.workerState();
  const said = await host.tie([MOUNT, WORKER]).catch(String);
  assert.equal(await host.workerState(), before);
  assert.match(said, /worker.service runs without/);
});

onHost("`agent units` refuses units that cannot follow the lease", async (host) => {
  await host.run(`echo 'tmpfs ${DISK} tmpfs defaults' > /etc/fstab`);
  await host.addUnits({ "second.service": `[Unit]\nRequires=${WORKER}\n${NOTING}` });
  await host.run("systemctl start second");
  await assert.rejects(host.tie([MOUNT]), /is needed to boot/);
  await assert.rejects(host.tie(["typo.service"]), /typo.service is not-found/);
  await assert.rejects(host.tie([WORKER]), /is needed by second.service/);
  assert.equal(await host.run("find /etc/systemd -name '*pointsman*'"), "");
});

onHost("a reload updates the units, stops none, and says why if it cannot", async (host) => {
  const reload = (): Promise<string> => host.run("systemctl reload pointsman-agent");
  const tied = (): Promise<string> => host.run("systemctl show --value -p BindsTo worker second");
  const invocations = (): Promise<string> =>
    host.run("systemctl show -p InvocationID,ActiveState worker second");
  await host.run("systemctl start worker second");
  const before = await invocations();
  await host.tie([WORKER]);
  await host.startAgent();
  const first = await host.agentPid();
  host.list([WORKER, "second.service"]);
  await reload();
  const [pid, both] = [await host.agentPid(), await tied()];
  assert.notEqual(pid, first);
  assert.equal(both.match(/pointsman-lease/g)?.length, 2);

  const logs = (why: RegExp): Promise<boolean> =>
    until(`the log has ${why}`, () => why.test(readFileSync(host.log, "utf8")));
  host.list([WORKER], 20_000, { colour: "red" });
  await assert.rejects(reload());
  await logs(/colour/);
  assert.deepEqual([await host.agentPid(), await tied()], [pid, both]);

  host.list([WORKER, "typo.service"]);
  // The new process refuses this file, because its units are not tied as it says.
  await assert.rejects(reload());
  await logs(/units could not be updated.*typo.service is not-found/);
  assert.equal(await tied(), both);
  assert.equal(await invocations(), before);

  // As at a primary. The agent is frozen, or it would open the deadline again.
  host.list([WORKER], 20_000, { groups: { other: { services: [WORKER] } } });
  const frozen = await host.agentPid();
  await host.run(`kill -STOP ${frozen}; echo 99999999999 > /run/pointsman-lease/my-shop.web`);
  const refused = assert.rejects(reload());
  await logs(/no longer has group web/);
  await host.run(`echo ${10 ** 15} > /run/pointsman-lease/my-shop.web; kill -CONT ${frozen}`);
  await refused;
  assert.equal(await tied(), both);

  host.list([]);
  await reload();
  assert.equal(await tied(), "");
});

onHost("one reload gives a new database its sandbox, and Redis's unit its drop-in", async (host) => {
  await host.addUnits({ "redis.service": NOTING });
  await host.run(
    "install -d -o nobody /srv/redis /etc/cache; touch /etc/cache/redis.conf; echo x > /etc/secret",
  );
  host.list([]);
  await host.startAgent();
  const redis = {
    ...{ data: "/srv/redis", config: "/etc/cache/redis.conf", unit: "redis", secretFile: "/etc/secret" },
    hosts: { a: "127.0.0.1:6379", b: "127.0.0.2:6379" },
  };
  host.list([], 0, { groups: { web: { database: { redis } } } });
  await host.run("systemctl reload pointsman-agent");
  await host.run(`nsenter --mount --target ${await host.agentPid()} touch /srv/redis/written`);
  assert.match(await host.run("systemctl show -p ExecStartPre redis"), /managed-web/);
  assert.equal(await host.run("systemctl show --value -p NRestarts pointsman-agent"), "0");
});

onHost(
  "`agent check` runs a program that has a file capability as the agent's unit would",
  async (host) => {
    // RHEL gives mysqld CAP_SYS_NICE. The long run withholds that from its tests, so another one stands in.
    assert.match(await host.run("systemctl show -p CapabilityBoundingSet pointsman-agent"), /cap_sys_nice/);
    await host.run(`install -d -o nobody /srv/mysql; install -D /usr/sbin/mariadbd /opt/db/mariadbd
      setcap cap_net_raw=ep /opt/db/mariadbd; echo x > /etc/secret`);
    const mariadb = {
      ...{ data: "/srv/mysql", bin: "/opt/db", secretFile: "/etc/secret" },
      hosts: { a: "127.0.0.1:3306", b: "127.0.0.2:3306" },
    };
    host.list([], 0, { groups: { web: { database: { mariadb } } } });
    const check = async (): Promise<string> =>
      (await host.run("pointsman agent check").catch(String)).replace(/\s+/g, " ");
    const supplied = await check();
    assert.match(supplied, /database of web.*read_only/);
    assert.doesNotMatch(supplied, /not permitted|capabilities of/);
    await host.addUnits({
      "pointsman-agent.service.d/old.conf": "[Service]\nCapabilityBoundingSet=~CAP_NET_RAW",
    });
    assert.match(await check(), /database of web.*mariadbd.*Operation not permitted.*getcap/);
  },
  "mariadbd",
  "setcap",
);

onHost("an order that contradicts a unit's own is found before the first start", async (host) => {
  await host.addUnits({ [WORKER]: `[Unit]\nRequiresMountsFor=${DISK}\n${NOTING}` });
  const said = await host.tie([WORKER, MOUNT]).catch(String);
  for (const text of [await host.order("faults"), said]) assert.match(text, /worker.service starts after/);
  await host.tie([MOUNT, WORKER]);
  await host.order(HOUR, "start");
});

onHost("a mount that makes a cycle at boot gets a warning with a remedy, and still starts", async (host) => {
  const verdicts = async (units: readonly string[]): Promise<boolean[]> => {
    const said = [
      await host.tie(units),
      await host.run("pointsman agent check").catch(String),
      await host.run("systemd-analyze verify --man=no --generators=yes multi-user.target 2>&1").catch(String),
    ];
    return said.map((text) => /add\s+nofail|ordering cycle/.test(text));
  };
  const units = ["second.service", MOUNT, WORKER];
  await host.run("systemctl add-wants multi-user.target worker.service");
  await host.run("systemctl add-wants sysinit.target local-fs.target");
  assert.deepEqual(await verdicts([MOUNT, "second.service", WORKER]), [false, false, false]);
  assert.deepEqual(await verdicts(units), [true, true, true]);
  await host.order(HOUR, "start");
  assert.ok(host.isMounted(DISK));
  await host.run(`echo 'tmpfs ${DISK} tmpfs noauto,nofail' > /etc/fstab; systemctl daemon-reload`);
  assert.deepEqual(await verdicts(units), [false, false, false]);
});

onHost("nothing starts without a deadline, after it, or at boot", async (host) => {
  await host.tie([MOUNT, WORKER]);
  await assert.rejects(host.run("systemctl start worker"), /dependency/);
  await assert.rejects(host.order(0, "start"), /did not start/);
  assert.ok(host.isIdle);
  await host.run(`mkdir -p ${DISK}; mount ${DISK}`);
  await host.idle();
  await host.order(HOUR, "start");
  await host.run("systemctl add-wants multi-user.target worker.service");
  host.powerOff();
  await host.boot();
  assert.ok(host.isIdle);
  await host.order(HOUR, "start");
  assert.ok(host.isMounted(DISK) && host.hasProcesses(WORKER));
});

onHost("stopping a unit leaves the others running, unless it is their mount", async (host) => {
  await host.tie([MOUNT, WORKER, "second.service"]);
  await host.order(HOUR, "start");
  await host.run("systemctl stop worker");
  assert.ok(host.hasProcesses("second.service"));
  await host.run(`systemctl start worker; systemctl stop '${MOUNT}'`);
  assert.ok(host.isIdle);
});

onHost("units stop in reverse, and a timer's job before the mount", async (host) => {
  await host.addUnits({ "job.timer": "[Timer]\nOnCalendar=*:*:*\nAccuracySec=1ms", "job.service": NOTING });
  await host.tie([MOUNT, WORKER, "second.service", "job.timer"]);
  for (const end of [() => host.expire(), () => host.order("stop")]) {
    await host.order(HOUR, "start");
    await until("the job runs", () => host.hasProcesses("job.service"));
    await end();
    assert.ok(host.isIdle && !host.hasProcesses("job.service"));
    assert.equal(await host.run("cat /run/stopped; rm /run/stopped"), "job\nsecond\nworker");
  }
});

for (const [name, ...lines] of [
  ["stop commands that hang", "ExecStop=/bin/sleep infinity", "ExecStopPost=/bin/sleep infinity"],
  ["KillMode=process", "KillMode=process", "SendSIGKILL=no"],
  ["Restart=always", "Restart=always", "RestartSec=0"],
  ["a last signal that it ignores", "FinalKillSignal=SIGTERM"],
  ["time to abort", "TimeoutStopFailureMode=abort", "TimeoutAbortSec=1h", "WatchdogSignal=SIGTERM"],
])
  onHost(`a service that ignores SIGTERM is killed despite ${name}`, async (host) => {
    await host.addUnits({ [WORKER]: service(DEAF), [`${WORKER}.d/override.conf`]: service(...lines) });
    await host.tie([MOUNT, WORKER], 2000);
    await host.order(HOUR, "start");
    await host.expire();
    await host.order(HOUR, "start", "stop");
    assert.ok(host.isIdle);
  });

onHost("a crashed service counts as stopped, and starts again", async (host) => {
  await host.addUnits({ [WORKER]: `[Unit]\nStartLimitBurst=1\nStartLimitIntervalSec=1h\n${service(DEAF)}` });
  await host.tie([MOUNT, WORKER]);
  await host.order(HOUR, "start");
  await host.run("systemctl kill -s KILL worker");
  await until("it has failed", () => host.run("systemctl is-failed worker"));
  await host.order("stop", HOUR, "start");
  assert.ok(host.hasProcesses(WORKER));
});

onHost("a slow start does not delay the stop", async (host) => {
  await host.addUnits({ [WORKER]: service("Type=notify", DEAF) });
  await host.tie([MOUNT, WORKER, "second.service"], 2000);
  for (const end of [() => host.expire(), () => host.order("stop")]) {
    const refused = assert.rejects(host.order(HOUR, "start"), /did not start/);
    await until("it is starting", () => host.hasProcesses(WORKER));
    await end();
    await refused;
    assert.ok(host.isIdle && !host.hasProcesses("second.service"));
  }
});

onHost("a start by hand does not cancel the stop, but a new lease does", async (host) => {
  await host.addUnits({ "second.service": WAITING });
  await host.tie([MOUNT, WORKER, "second.service"]);
  const lapse = async (): Promise<void> => {
    await host.order(HOUR, "start", 0);
    await until("the stop has begun", () => host.run("rm /run/stopping"));
  };
  await lapse();
  await host.run("systemctl start --no-block second; touch /run/go");
  await host.idle();
  await host.run("rm /run/go");
  await lapse();
  await Promise.all([
    host.order(HOUR, "start"),
    until("the start waits", () => host.run("systemctl list-jobs | grep 'second.* start'; touch /run/go")),
  ]);
  assert.ok(host.isMounted(DISK) && host.hasProcesses(WORKER));
  await host.expire();
});

onHost("another unit's slow stop at shutdown does not keep them past the deadline", async (host) => {
  await host.addUnits({ "other.service": `[Unit]\nAfter=${WORKER}\n${WAITING}` });
  await host.tie([MOUNT, WORKER]);
  await host.order(HOUR, "start");
  await host.run("systemctl start other");
  await host.run("systemctl start --no-block --job-mode=replace-irreversibly off.target");
  await until("the shutdown has begun", () => host.run("rm /run/stopping"));
  await host.expire();
  assert.equal(host.read("/run/stopped"), "worker\n");
});

onHost("a busy mount fails the stop, and follows the next lease", async (host) => {
  await host.addUnits({ [MOUNT]: `[Mount]\nWhat=tmpfs\nWhere=${DISK}\nType=tmpfs\nLazyUnmount=yes` });
  await host.tie([MOUNT]);
  await host.order(HOUR, "start");
  await host.occupy();
  await assert.rejects(host.order("stop"), /Error: unit .* is still mounted.*fuser -vm \/srv\/shop-data/);
  await host.order(HOUR, "start");
  // Otherwise systemd would keep trying to unmount it.
  await host.run("systemctl is-active pointsman-lease@my-shop.web");
  await host.run("systemctl stop user");
  assert.ok(host.isMounted(DISK));
  await host.expire();
});

onHost("outdated drop-ins are a fault, which stops nothing and starts nothing", async (host) => {
  await host.tie([MOUNT, WORKER]);
  await host.order(HOUR, "start");
  await host.addUnits({ [`${WORKER}.d/override.conf`]: service("ExecStop=/bin/true") });
  assert.match(await host.order("start", "faults"), /worker.service is not tied/);
  await assert.rejects(host.order("stop", HOUR, "start"), /worker.service is not tied/);
  await host.tie([MOUNT, WORKER]);
  assert.equal(await host.order("start", "faults"), "");
});

onHost("an agent that restarts during a stop does not take it for overdue", async (host) => {
  await host.addUnits({ [WORKER]: WAITING });
  await host.tie([WORKER], 60_000);
  const stopped = host.order(HOUR, "start", "stop");
  await until("the stop has begun", () => host.run("rm /run/stopping"));
  const isOverdue = await host.order("overdue");
  await host.run("touch /run/go");
  await stopped;
  assert.equal(isOverdue, "false");
});

onHost("the watchdog is not fed while a stop is overdue, and is disarmed only after it", async (host) => {
  const watchdog = "/run/fed";
  const isFed = async (): Promise<boolean> => {
    const before = host.read(watchdog);
    await sleep(3000);
    return host.read(watchdog) !== before;
  };
  const startAgent = (): Promise<string> => host.run(`: > ${watchdog}; systemctl start pointsman-agent`);
  await host.tie([MOUNT, WORKER], 2000, { watchdog });
  await host.order(HOUR, "start");
  await startAgent();
  await until("it is fed", isFed);
  await host.run("systemctl stop pointsman-agent");
  assert.ok(host.isIdle);
  assert.match(host.read(watchdog), /V$/);

  await host.order(HOUR, "start");
  await host.occupy();
  await host.order(3000);
  await startAgent();
  await until("the stop fails", () => host.read("/var/log/units").includes("stop_failed"));
  await until("it is no longer fed", async () => !(await isFed()));
  assert.doesNotMatch(host.read(watchdog), /V/);
  await host.run("systemctl stop user");
  await until("it is fed again", isFed);
  assert.ok(host.isIdle);
});

onHost(
  "enabled units start at boot only while the agent's disk says that the group observes",
  async (host) => {
    const data = "/var/lib/my 100% $agent";
    const boot = async (memory: Memory): Promise<boolean> => {
      const { file } = await EpochFile.open(host.outside(data), { cluster: "my-shop", agent: "a" });
      await file.write(memory);
      host.powerOff();
      await host.boot();
      await until("the boot has ended", () => host.run("systemctl list-jobs | grep 'No jobs'"));
      return host.hasProcesses(WORKER);
    };
    const none = { seen: epoch(0), own: epoch(0) };
    const observed = { ...none, ungated: true };
    await host.run("systemctl add-wants multi-user.target worker.service; systemctl start worker");
    await host.tie([WORKER], 20_000, { data });
    await host.run("systemctl restart worker");
    const mark = (): void => writeFileSync(joiningPath(host.outside(data), "web"), "");
    await EpochFile.open(host.outside(data), { cluster: "my-shop", agent: "a" });
    assert.ok(!(await boot({})));
    mark();
    assert.ok(await boot({ api: none }), "an interrupted join");
    assert.ok(await boot({ api: observed, web: observed }));
    await host.run("systemctl restart worker");
    await host.expire();
    await assert.rejects(host.run("systemctl start worker"), /dependency/);
    // A mark that was left behind counts for nothing.
    mark();
    assert.ok(!(await boot({ "my-web": observed, web: { ...none, ungated: false } })));
  },
);

/** Exits with the code in /run/exit, once that exists. */
const ENDING =
  "ExecStart=/bin/sh -c 'until [ -s /run/exit ]; do sleep 0.1; done; c=$$(cat /run/exit); rm /run/exit; exit $$c'";

onHost(
  "restarts by design are no failure and restart nothing else, but a crash loop is one",
  async (host) => {
    const unlimited = "[Unit]\nStartLimitIntervalSec=0";
    await host.addUnits({ [WORKER]: `${unlimited}\n${service(ENDING, "Restart=always", "RestartSec=1")}` });
    await host.tie([MOUNT, WORKER, "second.service"]);
    await host.order(HOUR, "start");
    await host.run("systemctl start pointsman-agent");
    const log = (): string => host.read("/var/log/units");
    const second = (): Promise<string> => host.run("systemctl show -p InvocationID second");
    const before = await second();
    await until("it is watched", () => log().includes("worker.service runs"), { timeoutMs: 60_000 });
    let restarts = 0;
    const end = async (code: number): Promise<void> => {
      restarts += 1;
      await host.run(`echo ${code} > /run/exit`);
      await until("it is back", () => host.run(`systemctl show -p NRestarts worker | grep =${restarts}`));
      await sleep(1000);
    };
    for (const code of [0, 0, 0, 1, 0, 1, 1]) await end(code);
    assert.match(log(), /worker.service is being restarted/);
    assert.doesNotMatch(log(), /unit worker.service (keeps|has|is (?!being))/);
    assert.equal(await second(), before);
    await end(1);
    await until("the loop is reported", () => log().includes("worker.service keeps crashing"));
  },
);

onHost("a restart that is due does not outlive the lease, or fail a start", async (host) => {
  await host.addUnits({ [WORKER]: service(ENDING, "Restart=always", "RestartSec=3") });
  await host.tie([WORKER]);
  for (const end of [() => host.order(0), () => host.order("start", "stop")]) {
    await host.run("echo 0 > /run/exit");
    await host.order(HOUR, "start");
    // If the test has missed the pause, the worker ends once more.
    const waits = "systemctl show -p SubState worker | grep auto-restart || ! echo 0 > /run/exit";
    await until("it waits", () => host.run(waits));
    await end();
    await until("it is given up", async () => /=inactive|=failed/.test(await host.workerState()));
    await always("it stays down", 3500, async () => host.isIdle);
  }
});

onHost("settings that would keep the agent from controlling a unit are overridden", async (host) => {
  const settings = "[Unit]\nStopWhenUnneeded=yes\nRefuseManualStart=yes\nRefuseManualStop=yes";
  await host.addUnits({
    [WORKER]: `${settings}\n${NOTING}`,
    "job.timer": "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\nRemainAfterElapse=no",
    "job.service": service("Type=oneshot", "ExecStart=/bin/touch /run/done"),
  });
  await host.tie([WORKER, "job.timer"]);
  await host.order(HOUR, "start");
  await until("the job has run", () => host.run("test -e /run/done && ! systemctl is-active job"));
  await host.run("systemctl is-active job.timer && systemctl is-active worker");
  await host.order("stop");
  assert.ok(host.isIdle);
});

onHost("a later drop-in that lets a unit outlast the lease is named", async (host) => {
  await host.tie([MOUNT, WORKER]);
  await host.addUnits({
    [`${WORKER}.d/zzz.conf`]: "[Service]\nFinalKillSignal=SIGTERM",
    [`${MOUNT}.d/zzz.conf`]: "[Mount]\nLazyUnmount=yes",
  });
  const faults = await host.order("faults");
  for (const unit of ["mount", "service"]) assert.match(faults, new RegExp(`rename \\S+${unit}.d/zzz.conf`));
});

onHost("`agent check` warns of what defeats running once, and of nothing in a plain unit", async (host) => {
  const check = (): Promise<string> => host.run("pointsman agent check").catch(String);
  await host.tie([MOUNT, WORKER]);
  assert.doesNotMatch(await check(), /services of web.*unit /);
  await host.addUnits({
    [WORKER]: `[Unit]\nOnSuccess=second.service\nConditionPathExists=/nowhere\nFailureAction=exit
      ${service("ExecStart=/usr/bin/docker run shop", "RuntimeMaxSec=1d", "PAMName=login", "BusName=org.shop", "RemainAfterExit=yes")}`.replace(
      /^ +/gm,
      "",
    ),
    "worker.socket": "[Socket]\nListenStream=/run/worker.sock",
    "worker.path": "[Path]\nPathExists=/run/work",
    "keeper.target": `[Unit]\nUpholds=${WORKER}`,
    "job.timer": "[Timer]\nOnCalendar=daily\nOnBootSec=1h\nPersistent=yes",
    "job.service": service("Type=oneshot", "ExecStart=/bin/echo send invoices"),
    "never.timer": "[Timer]\nOnUnitActiveSec=1h",
    "never.service": service("Type=oneshot", "ExecStart=/bin/sh -c 'cd /; podman run shop'"),
    "daily.timer": "[Timer]\nOnUnitActiveSec=1h\nOnCalendar=daily",
    "daily.service": service("Type=oneshot", "ExecStart=/bin/true"),
    "queue@.service": service("ExecStart=/bin/sleep infinity", "Restart=always"),
    "follower.service": `[Unit]\nRequires=queue@1.service\n${NOTING}`,
  });
  host.write("/etc/cron.d/shop", "0 3 * * * root echo 'send' invoices\n");
  await host.run("ln -s loop /etc/cron.d/loop");
  host.write("/usr/share/dbus-1/system-services/org.shop.service", "[D-BUS Service]\nExec=/bin/true\n");
  await host.run(
    `echo 'tmpfs ${DISK} tmpfs noauto,nofail,x-systemd.automount' > /etc/fstab; systemctl daemon-reload`,
  );
  await host.run("systemctl start queue@2 worker.socket worker.path keeper.target");
  await host.tie([
    MOUNT,
    "queue@1.service",
    "follower.service",
    WORKER,
    "job.timer",
    "never.timer",
    "daily.timer",
  ]);
  const said = (await check()).replace(/\s+/g, " ");
  const expected = [
    ...["by OnSuccess", "ConditionPathExists=/nowhere", "FailureAction=exit", "container of Docker"],
    ...["RuntimeMaxSec", "PAMName", "by D-Bus", "RemainAfterExit", "by worker.socket", "by worker.path"],
    ...["upheld by keeper", "Persistent=yes", "OnBootSec", "/etc/cron.d/shop", "queue@2.service"],
    ...["x-systemd.automount", "whenever queue@1.service restarts", "cannot read /etc/cron.d/loop"],
    ...["never.timer has only OnUnitActiveSec", "--cgroups=split"],
  ];
  assert.doesNotMatch(said, /warning unit daily/);
  assert.deepEqual(
    expected.filter((text) => !said.includes(text)),
    [],
    said,
  );
});
