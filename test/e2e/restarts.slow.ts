/** With the guided setup and no hold, restarts and reinstalled packages move nothing and page nobody. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { always, until } from "../support/until.js";
import { act } from "./harness/act.js";
import { VIP } from "./harness/lab/addresses.js";
import { LAB_DATABASES } from "./harness/lab/databases.js";
import { type Message, protectAddress } from "./harness/lab/guided-address.js";
import { Lab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { skipWiki, useArchive } from "./harness/wiki/surroundings.js";

const OPTIONS = { skip: skipWiki(), timeout: 1_200_000 };
const FPM = "php8.2-fpm";
const PACKAGES: Readonly<Record<string, string>> = { PostgreSQL: "postgresql-15", MariaDB: "mariadb-server" };

const NGINX = `user www-data; pid /run/nginx.pid; events {}
http { access_log off; server { listen 80; location / {
  include fastcgi_params; fastcgi_param SCRIPT_FILENAME /srv/index.php; fastcgi_pass unix:/run/php/${FPM}.sock; } } }`;

async function groupOf(lab: Lab): Promise<{ lastEpoch: number; ticket: { site: string } }> {
  return JSON.parse(await lab.machine("c").run("pointsman status --json || :")).groups[0].group;
}

/** Returns a function that runs an act, after which `isServed` must hold without a move or a page. */
function calmActs(t: TestContext, lab: Lab, messages: readonly Message[], isServed: () => Promise<unknown>) {
  return (name: string, body: () => Promise<unknown>) =>
    act(t, name, async () => {
      const [{ lastEpoch }, known] = [await groupOf(lab), messages.length];
      await body();
      await isServed();
      const isCalm = async (): Promise<boolean> => {
        assert.equal((await groupOf(lab)).lastEpoch, lastEpoch);
        assert.deepEqual(
          messages.slice(known).filter(({ severity }) => severity === "critical"),
          [],
        );
        return true;
      };
      await always("nothing moves, and nobody is paged", 6000, isCalm, 2000);
      await lab.machine("c").shows("status", /ready: would fail over/);
    });
}

/** Each start then outlasts `confirm`, and the time after which an outage pages. */
function slowDown(host: Machine, unit: string, seconds: number): Promise<void> {
  return host.addUnits({
    [`${unit}.service.d/slow.conf`]: `[Service]\nTimeoutStartSec=infinity\nExecStartPre=+/bin/sleep ${seconds}`,
  });
}

test("nginx and PHP-FPM are restarted, and the group moves only if they stay away", OPTIONS, (t) =>
  Lab.with({ service: VIP, machines: ["c"], everyMs: 200 }, async (lab) => {
    const hosts = { a: lab.machine("web-a"), b: lab.machine("web-b") };
    const { a, b } = hosts;
    for (const [site, host] of Object.entries(hosts)) {
      await useArchive(host);
      host.write("/srv/index.php", site);
      host.write("/etc/nginx/nginx.conf", NGINX);
      await host.run(`apt-get install --no-install-recommends ${FPM}; systemctl restart ${FPM} nginx`);
    }
    for (const host of [a, b])
      await host.addUnits({ "worker.service": "[Service]\nExecStart=/bin/sleep infinity" });
    await a.run("systemctl start worker");
    await lab.servedBy("a");
    const messages = await protectAddress(lab, "--check /health --units worker");
    const calmly = calmActs(t, lab, messages, () => lab.servedBy("a"));
    const movesWithin100s = async (to: string): Promise<void> => {
      const fromMs = Date.now();
      const hasMoved = async (): Promise<boolean> => (await groupOf(lab)).ticket.site === to;
      await until(`the group fails over to ${to}`, hasMoved, { everyMs: 1000, timeoutMs: 100_000 });
      t.diagnostic(`failed over to ${to} after ${Date.now() - fromMs} ms`);
      await lab.servedBy(to);
    };

    await calmly("twenty restarts and reloads of each", () =>
      a.run(`for round in $(seq 20); do for verb in restart reload; do
        systemctl reset-failed; systemctl $verb nginx; systemctl $verb ${FPM}; sleep 0.5; done; done`),
    );
    for (const unit of ["nginx", FPM]) {
      await calmly(`${unit} is stopped, deployed and started`, () =>
        a.run(`systemctl stop ${unit}; sleep 7; systemctl start ${unit}`),
      );
      await calmly(`${unit} takes 15 s to restart`, async () => {
        await slowDown(a, unit, 15);
        await a.run(`systemctl restart ${unit}`);
        await slowDown(a, unit, 0);
      });
    }
    await calmly("a managed unit is stopped, and then restarted slowly", async () => {
      await slowDown(a, "worker", 12);
      await a.run("systemctl stop worker; sleep 5; systemctl start worker");
      await assert.rejects(b.run("systemctl start worker"));
      await until("the standby says why", () =>
        b.run("journalctl -u worker | grep 'this host is not the primary'"),
      );
    });
    await calmly("their packages are reinstalled", () => a.run(`apt-get install --reinstall nginx ${FPM}`));
    await act(t, "`resume` asks before it causes a failover", async () => {
      const c = lab.machine("c");
      await c.run("pointsman hold shop --reason work");
      await a.run("systemctl kill --signal=KILL nginx");
      await c.shows("status || :", /prevents a failover to b/);
      const declined = c.type("pointsman resume shop", (line) => (line.includes("[y/N]") ? "n" : undefined));
      await assert.rejects(declined.succeeds(), /will fail over to b at once.*stays on hold/s);
      await a.run("systemctl start nginx");
      await lab.servedBy("a");
      assert.doesNotMatch(await c.type("pointsman resume shop").succeeds(), /fail over/);
    });
    await act(t, "a restart that never ends fails over", async () => {
      await slowDown(a, "nginx", 1000);
      await a.run("systemctl restart --no-block nginx");
      await movesWithin100s("b");
      await slowDown(a, "nginx", 0);
      await a.run("systemctl stop nginx; systemctl start nginx");
      await lab.machine("c").shows("status", /ready: would fail over to a/);
    });
    await act(t, "a crash loop fails over", async () => {
      await b.addUnits({
        "nginx.service.d/loop.conf":
          "[Unit]\nStartLimitIntervalSec=0\n[Service]\nRestart=always\nRestartSec=1",
      });
      await b.run("systemd-run sh -c 'while sleep 3; do systemctl kill --signal=KILL nginx; done'");
      await movesWithin100s("a");
    });
  }),
);

for (const [name, database] of Object.entries(LAB_DATABASES)) {
  const { unit, port, client, insert, count } = database;
  const options = { ...OPTIONS, skip: OPTIONS.skip || skipWithout(database.program) };
  test(`${name} is restarted in place`, options, (t) =>
    Lab.with({ service: VIP, machines: ["c"], everyMs: 1000 }, async (lab) => {
      const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
      let rows = 0;
      const write = async (): Promise<void> => {
        const line = `row=${++rows}; echo "${insert}" | ${client}`;
        await until("a client writes", () => c.run(`${line}; echo done`), { everyMs: 500 });
        await until("the standby has every row", async () => (await b.run(count)) === `${rows}`, {
          everyMs: 500,
        });
      };
      await Promise.all([database.install(a, true), database.install(b, false)]);
      const loss = name === "PostgreSQL" ? "none" : "16MB";
      const messages = await protectAddress(lab, `--check ${port} --loss ${loss}`);
      await write();
      const calmly = calmActs(t, lab, messages, write);

      await calmly("a restart", () => a.run(`systemctl restart ${unit}`));
      await calmly("a restart that takes 15 s", async () => {
        await slowDown(a, unit, 15);
        await a.run(`systemctl restart ${unit}`);
        await slowDown(a, unit, 0);
      });
      if (loss !== "none") await calmly("a crash", () => a.run(`systemctl kill --signal=KILL ${unit}`));
      if (name in PACKAGES)
        await calmly("its package is reinstalled", async () => {
          await useArchive(a);
          // The packages' scripts use these units, which the lab's machines lack.
          const umbrella = "/lib/systemd/system/postgresql.service";
          if (name === "PostgreSQL") a.write(umbrella, readFileSync(umbrella));
          else
            await a.run(
              `cd "$(dirname "$(systemctl show -P FragmentPath mariadb)")"; ln -s mariadb.service mysql.service`,
            );
          await a.run("systemctl daemon-reload");
          const before = await a.run(`systemctl show -p MainPID ${unit}`);
          await a.run(`apt-get install --reinstall ${PACKAGES[name]}`);
          assert.notEqual(await a.run(`systemctl show -p MainPID ${unit}`), before);
        });
    }),
  );
}
