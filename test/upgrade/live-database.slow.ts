/**
 * Sets PostgreSQL up with the latest release's .deb and its own guide, and upgrades each machine while a client writes.
 * `npm run release` runs this with the packages that it has made.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { act } from "../e2e/harness/act.js";
import { MACHINES, VIP } from "../e2e/harness/lab/addresses.js";
import { packagedDeb, releasedDeb } from "../e2e/harness/lab/debs.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { LATEST, skipWithoutHistory } from "./released.js";

const UNIT = "postgresql@15-main";
const CLIENT = `psql -h ${VIP} -U shop -q -v ON_ERROR_STOP=1 postgres`;
const SLOWLY = { everyMs: 500 };
const skip = skipLab() || skipWithout("/usr/bin/pg_createcluster") || skipWithoutHistory(LATEST);

const sql = (host: Machine, query: string): Promise<string> =>
  host.run(`cd /; runuser -u postgres -- psql -qAtc "${query}"`);

/** The code blocks of the installed package's guide, with the lab's addresses. */
async function guideOn(machine: Machine): Promise<string[]> {
  const guide = (await machine.run("cat /usr/share/doc/pointsman/docs/guides/database-files.md"))
    .replaceAll("10.3.0.10", MACHINES.c[0])
    .replaceAll("192.0.2.10", VIP)
    .replaceAll("eth0", "eth1");
  return [...guide.matchAll(/^```\w+\n([^`]*)```/gm)].map(([, text = ""]) => text);
}

async function installPostgresql(host: Machine): Promise<void> {
  await host.addUnits({
    "postgresql@.service": readFileSync("/lib/systemd/system/postgresql@.service", "utf8"),
  });
  await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/* /var/lib/postgresql/.pgpass
    pg_createcluster 15 main -- -N
    echo 'host postgres shop 10.0.0.0/8 trust' >> /etc/postgresql/15/main/pg_hba.conf
    systemctl enable --now ${UNIT}`);
}

test(`a database of ${LATEST.version} is upgraded under a writing client`, { skip }, (t) => {
  const [released, next] = [releasedDeb(), packagedDeb()];
  return Lab.with({ service: VIP, machines: ["c"], deb: released }, async (lab) => {
    const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
    const [both = "", atA = "", atB = "", init = "", data, database, units = ""] = await guideOn(c);
    const servers = (): Promise<string[]> =>
      Promise.all([a, b].map((host) => sql(host, "SELECT pg_postmaster_start_time()")));
    let rows = 0;
    const writeOneMore = async (): Promise<void> => {
      const insert = `INSERT INTO orders VALUES (${++rows}) ON CONFLICT DO NOTHING`;
      await until("a client writes", () => c.run(`timeout 15 ${CLIENT} -c '${insert}'`), SLOWLY);
    };
    const hasAllRows = (host: Machine): Promise<boolean> =>
      until(
        `${host.name} has ${rows} rows`,
        async () => (await sql(host, "SELECT count(*) FROM orders")) === `${rows}`,
        SLOWLY,
      );

    const install = async (host: Machine, deb: Buffer): Promise<void> => {
      host.write("/tmp/pointsman.deb", deb);
      host.hasRelease = deb === released;
      assert.doesNotMatch(await host.run("dpkg --install /tmp/pointsman.deb 2>&1"), /^pointsman: /m);
      await c.shows("members", /(?:\b(?:complete|leads)\b.*){3}/s);
    };
    const upgrade = async (host: Machine): Promise<void> => {
      await install(host, next);
      await c.shows("status", /ready: would fail over to b/);
    };

    await act(t, "the release manages the database", async () => {
      await Promise.all([a, b].map(installPostgresql));
      await sql(a, "CREATE USER shop; CREATE TABLE orders (id int PRIMARY KEY); GRANT ALL ON orders TO shop");
      await a.run(`${both}${atA}ip address del ${VIP}/24 dev eth1`);
      await b.run(both + atB);
      const printed = await c.type(init).succeeds();
      const append = (file: string, text = ""): void => c.write(file, c.read(file) + text);
      append("/root/pointsman.yaml", data);
      for (const site of ["a", "b"]) append(`/root/agent-${site}.yaml`, database);
      const lines = printed.match(/^.*\bssh root@.*/gm) ?? assert.fail(printed);
      const forAgents = lines.filter((line) => line.includes("agent"));
      lab.deploy(c, forAgents);
      for (const host of [a, b]) await host.run(units);
      lab.deploy(
        c,
        lines.filter((line) => !forAgents.includes(line)),
      );
      await c.shows("status", /ready: would fail over to b/);
      await writeOneMore();
      await lab.servedBy("a");
      assert.equal(await a.run("pointsman --version"), LATEST.version);
    });

    await act(t, "the standby's host is upgraded, and goes back", async () => {
      await upgrade(b);
      await b.run("systemctl stop pointsman-agent");
      await install(b, released);
      await b.run("pointsman agent units; systemctl start pointsman-agent");
      await c.shows("status", /ready: would fail over to b/);
      await writeOneMore();
      await hasAllRows(b);
    });

    await act(t, "the upgrade restarts no server, and the client keeps its connection", async () => {
      const before = await servers();
      const inserts = `row=${rows}; until [ -e /tmp/enough ]; do echo "INSERT INTO orders VALUES ($((++row)));"; sleep 0.05; done`;
      // The dots keep the terminal from taking the client for one that hangs.
      const writer = c.type(
        `bash <<'END'\nwhile sleep 5; do echo .; done &\n{ ${inserts}; echo $row > /tmp/rows; } | ${CLIENT}; code=$?; kill $!; exit $code\nEND`,
      );
      for (const host of [c, b, a]) await upgrade(host);
      const isEnough = async (): Promise<boolean> =>
        Number(await sql(a, "SELECT count(*) FROM orders")) > rows + 100;
      await until("the client has written enough", isEnough, SLOWLY);
      await c.run("touch /tmp/enough");
      await writer.succeeds();
      rows = Number(c.read("/tmp/rows"));
      for (const host of [a, b]) await hasAllRows(host);
      assert.deepEqual(await servers(), before);
      await lab.undisturbed("a");
    });

    await act(t, "no process of the release is left, and the hosts pass the new checks", async () => {
      for (const host of [a, b, c])
        await host.run("! ls -l /proc/[0-9]*/exe 2>/dev/null | grep 'pointsman.*(deleted)'");
      for (const host of [a, b])
        assert.match(await host.run("pointsman agent check"), /^database of shop.* ok$/m);
      await c.shows("status --check", /^POINTSMAN OK/);
    });

    await act(t, "the primary loses power, and comes back as the standby with every row", async () => {
      a.switchOff();
      await lab.servedBy("b");
      await writeOneMore();
      await hasAllRows(b);
      await a.switchOn();
      await b.shows("status", /ready: would fail over to a/);
      await hasAllRows(a);
    });
  });
});
