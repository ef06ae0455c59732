/** Patroni as Debian sets it up: its file, its layout and its unit, with the supplied agent unit under real systemd. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { type Deployment, PLACE, PLACES, withDeployment } from "./harness/tickets/deployment.js";
import { HOSTS, type HostName } from "./harness/tickets/network.js";
import { GROUP, skipTickets } from "./harness/tickets/scene.js";
import { skipWithoutSystemd } from "./harness/tickets/systemd.js";

const FILE = "/etc/patroni/15-main.yml";
const DATABASE = `    database:
      patroni:
        config: ${FILE}
        data: /var/lib/postgresql/15/main
        unit: patroni@15-main
        hosts: { a: 10.0.1.1, b: 10.0.2.1 }
`;
const GRANTS = `GRANT pg_checkpoint TO replicator;
GRANT EXECUTE ON FUNCTION pg_ls_dir(text,boolean,boolean), pg_stat_file(text,boolean),
  pg_read_binary_file(text), pg_read_binary_file(text,bigint,bigint,boolean) TO replicator;`;

function sql(on: Deployment, site: HostName, query: string): Promise<string> {
  return on.systemd(site).run(`cd /; timeout 20 runuser -u postgres -- psql -qAtc "${query}"`);
}

async function install(on: Deployment, site: HostName): Promise<void> {
  const host = on.systemd(site);
  await host.addUnits({
    "patroni@.service": readFileSync("/lib/systemd/system/patroni@.service", "utf8"),
    "etcd.service": "[Service]\nType=notify\nExecStart=/usr/bin/etcd --enable-v2 --data-dir /var/lib/dcs",
  });
  const standby =
    "s/^#    standby_cluster:/    standby_cluster: { host: 10.0.1.1, port: 5432, create_replica_methods: [pg_clonecluster] }/";
  await host.run(`rm -rf /etc/postgresql/* /var/lib/postgresql/*
install -d -o postgres -g postgres /run/postgresql
hostname ${site}
printf 'etcd:\\n  host: 127.0.0.1:2379\\n' > /etc/patroni/dcs.yml
pg_createconfig_patroni --hostip=10.0.${PLACE[site]}.1 --network=10.0.0.0/8 --port=5432 15 main
sed -i 's/^#\\(.*- host\\)/\\1/; ${site === "b" ? standby : ""}' ${FILE}
echo '*:*:*:replicator:rep-pass' | su - postgres -c 'umask 077; cat > .pgpass'
systemctl start etcd; systemctl start patroni@15-main`);
  const edit = `patronictl -c ${FILE} edit-config --force -p max_slot_wal_keep_size=10GB`;
  await until("the cluster exists", () => host.run(edit).then(() => true), { everyMs: 2000 });
  if (site === "a") {
    await sql(on, site, `${GRANTS} CREATE TABLE orders (id int); CHECKPOINT`);
    // As `agent check` advises once the cluster exists.
    await host.run(`sed -i '/^bootstrap:/,/^postgresql:/{/^postgresql:/!d}' ${FILE}`);
  }
  appendFileSync(on.host(site).outside("/etc/pointsman/agent.yaml"), DATABASE);
  await host.run("pointsman agent units");
}

const skip = skipTickets() || skipWithoutSystemd() || skipWithout("pg_createconfig_patroni", "etcd");

test("Debian's Patroni fails over and rejoins under systemd", { skip, timeout: 600_000 }, (t) =>
  withDeployment(
    {
      root: THIS,
      service: { port: 5432, setUp: async () => {} },
      underSystemd: install,
      edit: ({ groups }) => {
        groups[GROUP] = { ...groups[GROUP], data: { loss: "16MB" }, stability: "1s", holdDown: "1s" };
      },
    },
    async (on) => {
      let rows = 0;
      const settled = async (primary: HostName): Promise<void> => {
        await on.report(
          "the group is ready",
          ({ readiness, group }) => readiness?.state === "ready" && group.ticket.site === primary,
        );
        await sql(on, primary, `INSERT INTO orders VALUES (${++rows})`);
        for (const site of HOSTS) {
          const isWhole = async (): Promise<boolean> =>
            (await on.systemd(site).run("systemctl is-active patroni@15-main")) === "active" &&
            (await sql(on, site, "SELECT count(*) FROM orders")) === `${rows}`;
          await until(`${site} has every row, under Patroni`, isWhole, { everyMs: 500 });
        }
        const isServed = (): Promise<boolean> =>
          sql(on, primary, "DELETE FROM orders WHERE false").then(() => true);
        await on.expectTrueStatus("served", PLACES, { isServed });
      };
      await act(t, "both clusters are adopted, and no setting is missing", async () => {
        await settled("a");
        for (const site of HOSTS)
          assert.match(await on.systemd(site).run("pointsman agent check"), /database of shop.* ok$/m);
      });
      await act(t, "the primary and its Patroni stop although the agent is frozen", async () => {
        await on.systemd("a").run("systemctl kill -s STOP pointsman-agent");
        await until("both have stopped", () => on.systemd("a").run("! pgrep -x 'postgres|patroni'"), {
          everyMs: 250,
        });
        await until("b is promoted", async () => (await sql(on, "b", "SELECT pg_is_in_recovery()")) === "f", {
          everyMs: 250,
        });
        await on.systemd("a").run("systemctl kill -s CONT pointsman-agent");
        await settled("b");
        assert.match(await on.systemd("a").run(`patronictl -c ${FILE} show-config`), /pg_clonecluster/);
      });
      await act(t, "an emptied standby leader is copied anew", async () => {
        await on
          .systemd("a")
          .run(
            "systemctl stop pointsman-agent patroni@15-main; rm -r /var/lib/postgresql/15/main; systemctl start pointsman-agent",
          );
        await settled("b");
      });
      await act(t, "the group moves back", async () => {
        await until(
          "the move is accepted",
          async () => (await on.command("c", ["switchover", GROUP, "--to", "a"])).exit === 0,
          { everyMs: 1000 },
        );
        await settled("a");
      });
    },
  ),
);
