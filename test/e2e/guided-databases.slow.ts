/** Takes each live database through `init`, `join` and `enable` to a failover, on machines with the .deb. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithout } from "../support/programs.js";
import { always, until } from "../support/until.js";
import { act } from "./harness/act.js";
import { VIP } from "./harness/lab/addresses.js";
import { LAB_DATABASES, type LabDatabase } from "./harness/lab/databases.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import type { Terminal } from "./harness/lab/terminal.js";
import { commandsOf, invitationOf, play } from "./harness/lab/transcript.js";

const SECRET = "/etc/pointsman/shop.secret";
const SLOWLY = { everyMs: 500 };

/** A further question gets Ctrl-D. */
function answering(host: Machine, line: string, ...answers: string[]): Terminal {
  return host.type(line, (prompt) => (prompt === "> " ? (answers.shift() ?? "\x04") : undefined));
}

/** Redis's drop-in does nothing until the database is managed, which the test shows with a restart and a write. */
const DORMANT_DROP_IN = /\n# \S+\/zz-pointsman-.*\n#.*\n\[Service\]\nExecStartPre=.*\/managed-shop".*\n/;

/** Its process, its unit, its configuration and what it says of itself. */
async function stateOf(host: Machine, { unit, data, state }: LabDatabase): Promise<string> {
  const folders = "/etc/postgresql /etc/mysql /etc/shop /etc/redis /etc/valkey";
  const text = await host.run(`systemctl show -p MainPID ${unit}; systemctl cat ${unit}; ls -A ${data}
    find ${folders} ${data}/*.conf -type f -exec md5sum {} + 2>/dev/null | sort; ${state}`);
  return text.replace(DORMANT_DROP_IN, "");
}

for (const [name, database] of Object.entries(LAB_DATABASES)) {
  const { unit, port, data, client, insert, count } = database;
  const options = { skip: skipLab() || skipWithout(database.program), timeout: 900_000 };
  test(`the guided path leads ${name} to a failover`, options, (t) =>
    Lab.with({ service: VIP, machines: ["c"] }, async (lab) => {
      const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
      const pidAtA = (): Promise<string> => a.run(`systemctl show -p MainPID ${unit}`);
      const write = (row: number): Promise<string> =>
        until("a client writes", () => c.run(`row=${row}; echo "${insert}" | ${client}`), SLOWLY);
      const has = (host: Machine, rows: string): Promise<boolean> =>
        until(`${host.name} has ${rows} rows`, async () => (await host.run(count)) === rows, SLOWLY);
      await Promise.all([database.install(a, true), database.install(b, false)]);
      await write(1);
      let observed = "";

      await act(t, "init recognises the database", async () => {
        const line = `pointsman init ${VIP}/24 --serving 10.1.0.10 --standby 10.2.0.10 --check ${port} --cluster shop --site a --host 10.1.0.10 --dir pointsman-tls`;
        assert.match(await answering(a, line, "yes", "").succeeds(), new RegExp(`This is .*${name}`));
        for (const [what, machine] of Object.entries({ "witness --site b": "web-b", witness: "c" }))
          await play(lab, commandsOf(`web-a# pointsman invite ${what}\n${machine}# sudo pointsman join …`));
      });
      await act(t, "the serving host prints what is missing, and joins once that is pasted", async () => {
        const invite = a.type("pointsman invite agent --site a");
        const [line, before] = [await invitationOf(invite), await pidAtA()];
        const declined = answering(a, line, "");
        assert.notEqual(await declined.ended, 0);
        assert.ok(
          declined.output.includes(`Found ${name} in ${data}, with the unit ${unit}.`),
          declined.output,
        );
        assert.equal(declined.output.includes("RESTART"), database.restarts, declined.output);
        assert.equal(await pidAtA(), before);
        await a
          .type(/^sudo sh -e .*?^EOF$/ms.exec(declined.output)?.[0] ?? assert.fail(declined.output))
          .succeeds();
        assert.equal((await pidAtA()) !== before, database.restarts);
        observed = await stateOf(a, database);
        assert.doesNotMatch(await answering(a, line).succeeds(), /warning:.*site b/);
        await invite.succeeds();
      });
      await act(t, "the standby needs the password, and consent to move its database aside", async () => {
        const invite = a.type("pointsman invite agent --site b");
        const [line, password] = [await invitationOf(invite), a.read(SECRET).trim()];
        const files = await b.run(`ls -A ${data}`);
        await assert.rejects(answering(b, line, "not-the-password").succeeds(), /refuses that password/);
        await assert.rejects(answering(b, line, password, "no").succeeds(), /is unchanged/);
        await assert.rejects(b.run(`yes | ${line}`), /is unchanged/);
        assert.equal(await b.run(`ls -A ${data}`), files);
        await answering(b, line, "yes").succeeds();
        await invite.succeeds();
        const kept = await b.run(`ls -A ${data} ${data}.before-pointsman || :`);
        for (const file of files.split("\n").filter((one) => !/sock|pid|ibtmp|ddl_rec/.test(one)))
          assert.ok(kept.includes(file), file);
        for (const host of [a, b, c])
          await host.run(`! grep -rlFf - /var/log/units /var/lib/pointsman* <<'END'\n${password}\nEND`);
        assert.ok(!readFileSync(join(lab.directory, "terminal.log"), "utf8").includes(password));
      });
      await act(t, "observing changes nothing, also for the next start", async () => {
        await a.run("systemctl restart pointsman-agent; pointsman agent check");
        await b.reboot();
        await a.shows("status", /served by a/);
        const isSame = async (): Promise<boolean> => {
          assert.equal(await stateOf(a, database), observed);
          return true;
        };
        await always("the database is as it was", 8000, isSame, 2000);
        await a.run(`systemctl stop pointsman-agent; systemctl restart ${unit}`);
        await write(2);
        await a.run("systemctl start pointsman-agent");
        await a.shows("agents", /\ba\b/);
      });
      await act(t, "enabling it interrupts no client, and builds the standby", async () => {
        const before = await pidAtA();
        const rows = `row=2; until [ -e /tmp/enough ]; do row=$((row + 1)); echo "${insert}"; sleep 0.02; done`;
        const writer = c.type(`{ ${rows}; echo $row > /tmp/rows; } | ${client}`);
        await until("it writes", () => a.run(`${count} | grep -vx 2`));
        await until(
          "it is enabled",
          () => a.type("pointsman enable shop --yes --despite-warnings").succeeds(),
          SLOWLY,
        );
        await a.shows("status", /^ +ready: /m);
        await c.run("touch /tmp/enough");
        await writer.succeeds();
        assert.equal(await pidAtA(), before);
        for (const host of [a, b]) await has(host, c.read("/tmp/rows").trim());
        for (const host of [a, b])
          assert.match(await host.run("pointsman agent check"), /^database of shop.* ok$/m);
        await lab.undisturbed("a");
      });
      await act(t, "site a loses power, and comes back as the standby", async () => {
        const rows = Number(c.read("/tmp/rows")) + 1;
        a.switchOff();
        await lab.servedBy("b");
        await write(rows);
        await a.switchOn();
        await b.shows("status", /ready: would fail over to a/);
        for (const host of [a, b]) await has(host, `${rows}`);
      });
      await act(t, "after leaving and a purge, only site b takes writes, also after a reboot", async () => {
        const first = Number(await b.run(count));
        const rows = `row=${first}; until [ -e /tmp/left ]; do row=$((row + 1)); echo "${insert}"; sleep 0.02; done`;
        const writer = c.type(`{ ${rows}; echo $row > /tmp/rows; } | ${client}`);
        await until("it writes", () => b.run(`${count} | grep -vx ${first}`));
        const said = await b.type("pointsman leave --all --yes").succeeds();
        t.diagnostic(said);
        for (const host of [a, b]) {
          await until("the agent ends", () => !host.hasProcesses("pointsman-agent.service"));
          assert.doesNotMatch(await host.run("dpkg --purge pointsman"), /fence/);
          assert.equal(await host.run("nft list tables; find /etc/systemd -name '*pointsman*'"), "");
        }
        await c.run("touch /tmp/left");
        await writer.succeeds();
        for (const host of [a, b]) await host.reboot();
        await b.run(/ip address replace .*/.exec(said)?.[0] ?? assert.fail(said));
        const last = Number(c.read("/tmp/rows")) + 1;
        await write(last);
        for (const host of [a, b]) await has(host, `${last}`);
        const atStandby = `row=0; echo "${insert}" | ${client.replace(VIP, "10.1.0.10")}`;
        await assert.rejects(c.run(atStandby));
        assert.equal(await a.run(count), `${last}`);
      });
    }),
  );
}
