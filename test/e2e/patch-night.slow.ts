/**
 * Three machines with a web service, a worker and PostgreSQL are rebooted in turn, with nobody moving anything first.
 * Clients that never retry are the judges. The gaps are reported beside those of a switchover.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, VIP } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import { DB_ADDRESS, DB_UNIT, sql } from "./harness/lab/live-services.js";
import type { Machine } from "./harness/lab/machine.js";
import type { Terminal } from "./harness/lab/terminal.js";
import { invitationOf } from "./harness/lab/transcript.js";
import { Load } from "./harness/planned-moves/load.js";
import { type Request, turnsOf, WEB_PORT } from "./harness/planned-moves/requests.js";

const OPTIONS = { skip: skipLab(), timeout: 1_500_000 };
const SLOWLY = { everyMs: 500, timeoutMs: 180_000 };
const GROUPS = ["shop", "db"];
const WORKER = "worker.service";
const ADDRESSES = `--serving ${MACHINES["web-a"][0]} --standby ${MACHINES["web-b"][0]}`;
const RECEIVER_PORT = 9000;

const RECEIVER = fileURLToPath(new URL("./harness/lab/receiver.js", import.meta.url));
const built = (path: string) => fileURLToPath(new URL(`./harness/${path}.js`, import.meta.url));
const enabled = (lines: string) => `[Service]\n${lines}\n[Install]\nWantedBy=multi-user.target`;

async function installServices(host: Machine, site: string) {
  for (const name of ["web", "requests"])
    host.write(`/srv/web/${name}.js`, readFileSync(built(`planned-moves/${name}`)));
  host.write("/srv/web/package.json", '{"type":"module"}');
  const debians = ["postgresql.service", "postgresql@.service"];
  await host.addUnits({
    ...Object.fromEntries(debians.map((unit) => [unit, readFileSync(`/lib/systemd/system/${unit}`, "utf8")])),
    "web.service": enabled(`ExecStart=/usr/lib/pointsman/node/bin/node /srv/web/web.js ${site}`),
    [WORKER]: enabled("ExecStart=/bin/sleep infinity"),
  });
  await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
    pg_createcluster 15 main
    echo "listen_addresses = '*'" >> /etc/postgresql/15/main/postgresql.conf
    echo 'host postgres app 10.9.0.0/16 trust' >> /etc/postgresql/15/main/pg_hba.conf
    systemctl disable --now nginx
    systemctl enable --now web ${DB_UNIT} ${site === "a" ? WORKER : ""}`);
}

/** Types the guided commands, and says yes to every offer. */
async function setUp(lab: Lab, loss: string, webhook: string) {
  const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
  await Promise.all([installServices(a, "a"), installServices(b, "b")]);
  await a.run(`ip address add ${DB_ADDRESS}/24 dev eth1`);
  await sql(
    a,
    `CREATE USER app; CREATE TABLE numbers (id int PRIMARY KEY); GRANT ALL ON numbers TO app;
    CREATE FUNCTION site() RETURNS text SECURITY DEFINER LANGUAGE sql AS
      $$ SELECT substr(pg_read_file('/etc/hostname'), 5, 1) $$;`,
  );
  const type = (machine: Machine, line: string): Terminal => {
    const terminal: Terminal = machine.type(line, (prompt) => {
      if (prompt !== "> ") return prompt.includes("[y/N]") ? "y" : undefined;
      const question = terminal.output.split("\n").at(-2) ?? "";
      if (question.startsWith("Password")) return a.read("/etc/pointsman/db.secret").trim();
      return question.startsWith("Run them now?") ? "yes" : "";
    });
    return terminal;
  };
  const invite = async (line: string, ...hosts: Machine[]) => {
    const terminal = type(c, line);
    for (const [at, host] of hosts.entries()) await type(host, await invitationOf(terminal, at)).succeeds();
    await terminal.succeeds();
  };
  const here = `--cluster db --site none --host ${MACHINES.c[0]}`;
  await type(
    c,
    `pointsman init ${DB_ADDRESS}/24 --check 5432 ${ADDRESSES} --loss ${loss} ${here}`,
  ).succeeds();
  for (const what of ["witness", "agent"]) {
    await invite(`pointsman invite ${what} --site a`, a);
    await invite(`pointsman invite ${what} --site b`, b);
  }
  await type(c, `pointsman notify add webhook ${webhook}`).succeeds();
  await invite(`pointsman add ${VIP}/24 --check :${WEB_PORT}/ ${ADDRESSES} --units worker --name shop`, a, b);
  for (const group of GROUPS) await type(c, `pointsman enable ${group}`).succeeds();
}

/** The longest time between two answers to quick requests. Unit: ms. */
function gapMs(requests: readonly Request[]): number {
  const times = requests.flatMap(({ sort, work, endedMs }) => (sort === "quick" && work ? endedMs : []));
  assert.ok(times.length > 1);
  return Math.max(...times.slice(1).map((atMs, at) => atMs - (times[at] ?? atMs)));
}

async function play(t: TestContext, lab: Lab, loss: string) {
  const hosts = { a: lab.machine("web-a"), b: lab.machine("web-b"), c: lab.machine("c") };
  const network = lab.addClientMachine();
  const messages: { severity: string }[] = [];
  network
    .spawnClient(process.execPath, [RECEIVER, `${RECEIVER_PORT}`], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    })
    .on("message", (message: { severity: string }) => messages.push(message));
  await act(t, "the guided commands set it up", () =>
    setUp(lab, loss, `http://${network.address}:${RECEIVER_PORT}`),
  );
  const isReady = (group: string) => hosts.c.shows(`status ${group}`, /ready: would fail over/);
  for (const group of GROUPS) await isReady(group);

  const loadOf = (protocol: "http" | "postgresql", host: string, port: number) =>
    new Load(network, { protocol, entrances: [{ host, port }], keepsAlive: false, probes: [] });
  const [web, db] = [loadOf("http", VIP, WEB_PORT), loadOf("postgresql", DB_ADDRESS, 5432)];
  let overlaps = 0;
  setInterval(() => {
    // A move may fall between two reads, so each host is read twice.
    if ([hosts.a, hosts.b, hosts.a, hosts.b].every((host) => host.hasProcesses(WORKER))) overlaps += 1;
  }, 20).unref();

  const measure = (name: string, primary: "a" | "b", body: () => Promise<unknown>) =>
    act(t, name, async () => {
      const known = [web, db].map(({ requests }) => Math.max(0, requests.length - 10));
      await body();
      await Promise.all([web, db].map((load) => load.served(primary)));
      await until("the worker runs", () => hosts[primary].hasProcesses(WORKER));
      await Promise.all([web, db].map((load) => load.caughtUp()));
      const [ofWeb, ofDb] = [web, db].map(({ requests }, at) => gapMs(requests.slice(known[at])));
      t.diagnostic(
        `${name}: no answer for ${ofWeb} ms from the web service, and ${ofDb} ms from the database`,
      );
    });
  const switchOver = (to: "a" | "b") =>
    Promise.all(GROUPS.map((group) => hosts.c.run(`pointsman switchover ${group} --to ${to} --wait`)));
  await Promise.all([web, db].map((load) => load.served("a")));
  const quiet = messages.length;
  await measure("a switchover to b", "b", () => switchOver("b"));
  await isReady("db");
  await measure("a switchover to a", "a", () => switchOver("a"));

  /** Every site is up and fit, though perhaps not yet stable, and every witness has the whole log. */
  const isWhole = async (at: Machine) => {
    const { groups } = JSON.parse(await at.run("pointsman status --json || :"));
    const targets = groups.flatMap(({ sites }: { sites: { targets: { verdict: string }[] }[] }) =>
      sites.flatMap((site) => site.targets),
    );
    assert.deepEqual(
      targets.filter(({ verdict }: { verdict: string }) => verdict !== "up"),
      [],
    );
    assert.match(await at.run("pointsman members"), /(?:\b(?:complete|leads)\b.*){3}/s);
    return true;
  };
  await until("everything is fit", () => isWhole(hosts.c), SLOWLY);
  for (const round of [1, 2])
    for (const [name, primary] of [
      ["a", "b"],
      ["b", "a"],
      ["c", "a"],
    ] as const)
      await measure(`reboot ${round} of ${name}`, primary, async () => {
        await hosts[name].reboot();
        await until(`${name} is back`, () => isWhole(hosts[name]), SLOWLY);
      });

  await act(t, "no request failed, no write was lost, and nobody was paged", async () => {
    await Promise.all([web, db].map((load) => load.finish()));
    t.diagnostic(`${web.requests.length} web requests, and ${db.requests.length} transactions`);
    assert.deepEqual(
      web.requests.filter(({ error }) => error !== undefined),
      [],
    );
    for (const { requests } of [web, db]) assert.equal(turnsOf(requests).join(""), "abababa");
    const rows = new Set((await sql(hosts.a, "TABLE numbers")).split("\n").map(Number));
    assert.deepEqual(
      db.requests.filter(({ id, work }) => work !== undefined && !rows.has(id)),
      [],
    );
    assert.equal(overlaps, 0);
    assert.doesNotMatch(await hosts.c.run("pointsman history --limit 1000"), /failover of|rollback of/);
    await until("the moves are reported", () => messages.length > quiet);
    assert.deepEqual(
      messages.slice(quiet).filter(({ severity }) => !["info", "warning"].includes(severity)),
      [],
    );
  });
}

for (const loss of ["none", "16MB"])
  test(`reboots cost clients no more than a switchover (loss: ${loss})`, OPTIONS, (t) =>
    Lab.with({ service: VIP, machines: ["c"], everyMs: 200 }, (lab) => play(t, lab, loss)),
  );
