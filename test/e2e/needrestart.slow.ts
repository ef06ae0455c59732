/** An unattended upgrade of libc, with the real needrestart in automatic mode. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, NAME } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import { DB_ADDRESS, DB_UNIT, startApi, startDatabase, WORKER } from "./harness/lab/live-services.js";
import type { Machine } from "./harness/lab/machine.js";
import { commandsOf, play, transcriptsOf } from "./harness/lab/transcript.js";

const [INIT = [], WITNESSES = [], , AGENTS = [], ENABLE = []] = transcriptsOf("start/first-cluster");
const [ADD_API = [], ENABLE_API = [], , ENABLE_DB = []] = transcriptsOf("start/add-service");
const ADD_DB = commandsOf(`
  a# pointsman add ${DB_ADDRESS}/24 --sites a,b --serving 10.1.0.20 --standby 10.2.0.20 --check 5432 --loss none --name db --agents db-a,db-b
  db-a# sudo pointsman join …
  > yes
  db-b# sudo pointsman join …
  > …
  > yes`);
const OPTIONS = { skip: skipLab() || skipWithout("/usr/sbin/needrestart"), timeout: 900_000 };

/** The lab reaches no mirror, so the package is made from the installed files. */
const REINSTALL_LIBC = `mkdir -p /tmp/libc/DEBIAN /tmp/lists/partial; cd /tmp/libc
  dpkg -L libc6 | grep '^/' | while read -r file; do [ -d "$file" ] || [ ! -e "$file" ] || echo "$file"; done |
    xargs cp -P --preserve=mode --parents -t .
  dpkg -s libc6 | sed '/^Status:/d; /^Config-Version:/d; /^Conffiles:/d; /^ \\/etc/d' > DEBIAN/control
  for part in preinst postinst postrm conffiles triggers; do
    for file in /var/lib/dpkg/info/libc6:*.$part; do [ ! -e "$file" ] || cp "$file" DEBIAN/$part; done
  done
  dpkg-deb -Znone --build . ../libc.deb
  rm -f /etc/needrestart/conf.d/only-for-tests.conf
  echo '$nrconf{restart} = "a";' > /etc/needrestart/conf.d/automatic.conf
  DEBIAN_FRONTEND=noninteractive apt-get -y -o Dir::State::Lists=/tmp/lists install --reinstall /tmp/libc.deb`;

const runsOf = (host: Machine, units: readonly string[]): Promise<string> =>
  host.run(
    `systemctl show -p Id -p InvocationID ${units.map((unit) => `'${unit}'`).join(" ")} | grep . | sort`,
  );

/** Each of `kept` must be left running, although needrestart has found it outdated. */
async function reinstallLibc(host: Machine, kept: readonly string[]): Promise<void> {
  await host.addUnits({ "bystander.service": "[Service]\nExecStart=/bin/sleep infinity" });
  await host.run("systemctl start bystander");
  const look = (): Promise<string[]> => Promise.all([runsOf(host, kept), runsOf(host, ["bystander"])]);
  const before = await look();
  const printed = await host.run(REINSTALL_LIBC);
  const after = await look();
  assert.equal(after[0], before[0], printed);
  assert.notEqual(after[1], before[1], printed);
  const deferred = printed.split("Service restarts being deferred:")[1] ?? "";
  for (const unit of kept) assert.ok(deferred.includes(` ${unit.replace("*", "")}`), `${unit}\n${printed}`);
}

test("reinstalling libc at the primary moves nothing, and no customer notices", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"] }, async (lab) => {
    const customers = [lab.customer, await startApi(lab), await startDatabase(lab)];
    const [a, webA, dbA] = [lab.machine("a"), lab.machine("web-a"), lab.machine("db-a")];
    const epochs = async (): Promise<unknown> => {
      const { groups } = JSON.parse(await a.run("pointsman status --json 2>/dev/null"));
      return groups.map(({ group }: { group: { lastEpoch: number } }) => group.lastEpoch);
    };
    const step = (name: string, body: () => Promise<unknown>): Promise<void> =>
      act(t, name, async () => {
        const before = await epochs();
        await body();
        await Promise.all(customers.map((customer) => customer.undisturbed("a")));
        assert.deepEqual(await epochs(), before);
      });

    await act(t, "a web service, one with a worker, and a database are set up", async () => {
      const commands = [INIT, WITNESSES, AGENTS, ENABLE.slice(-1), ADD_API, ENABLE_API, ADD_DB, ENABLE_DB];
      await play(lab, commands.flat(), () => dbA.read("/etc/pointsman/db.secret").trim());
      for (const group of ["shop", "api", "db"])
        await a.shows(`status ${group}`, /ready: would fail over to b/);
      await Promise.all(customers.map((customer) => customer.servedBy("a")));
    });
    await step("at the web host, whose server would wait for a slow client", async () => {
      const slow = `exec 3<>/dev/tcp/${MACHINES["web-a"][0]}/80; printf "GET / HTTP/1.1\\r\\n" >&3; sleep 60`;
      await a.run(`bash -c '${slow}' >/dev/null 2>&1 &`);
      await reinstallLibc(webA, ["nginx", "api", WORKER, "pointsman-lease@*", "pointsman-agent"]);
    });
    await step("at the database's host", () =>
      reinstallLibc(dbA, [DB_UNIT, "pointsman-guard-*", "pointsman-agent"]),
    );
    await step("at a witness", () => reinstallLibc(a, ["pointsman@*"]));
    await act(t, "leaving removes the agent's file, and a purge the package's", async () => {
      const files = "find /etc/needrestart -name '*pointsman*' -printf '%f\\n'";
      await play(lab, commandsOf("a# pointsman leave db"));
      await until("the file is gone", async () => (await dbA.run(files)) === "pointsman.conf", {
        everyMs: 500,
      });
      await assert.rejects(webA.run("dpkg --purge pointsman"), /this host serves/);
      await webA.run("systemctl stop pointsman-agent");
      for (const host of [dbA, webA]) {
        await host.run("dpkg --purge pointsman");
        assert.equal(await host.run(files), "");
      }
    });
  }),
);
