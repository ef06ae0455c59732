/** Types the commands of docs/start/first-cluster.md on machines with the .deb, while a customer uses the service. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDocument } from "yaml";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, NAME, VIP } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { type Command, commandsOf, invitationOf, play, transcriptsOf } from "./harness/lab/transcript.js";

const BLOCKS = transcriptsOf("start/first-cluster");
const [INIT = [], WITNESSES = [], OBSERVE = [], AGENTS = [], ENABLE = [], ...REST] = BLOCKS;
const [BREAK = [], LOOK = [], REPAIR = [], BACK = [], REPLACE = [], ...UNTESTED] = REST;
const OPTIONS = { skip: skipLab(), timeout: 600_000 };
const HOOK = "/etc/pointsman/hooks/note";
const HOOK_LOG = "/var/lib/pointsman/hook.log";

function mailed(lab: Lab, subject: RegExp): Promise<boolean> {
  return until(`a mail says ${subject}`, () => {
    assert.match(
      lab
        .mails()
        // An outage takes the subject from a failover in the same mail.
        .map(({ headers, body }) => (headers["subject"]?.includes("NOT SERVED") ? body : headers["subject"]))
        .join("\n"),
      subject,
    );
    return true;
  });
}

/** Gives the witness a `metrics` address, and returns a function that scrapes it. */
async function exportMetrics(machine: Machine): Promise<() => Promise<string>> {
  const [witness, address] = [`w-${machine.name}`, `${MACHINES[machine.name][0]}:7402`];
  const config = parseDocument(await machine.run("pointsman config show"));
  config.setIn(["witnesses", witness, "metrics"], address);
  config.setIn(["tls", "metrics"], "open");
  machine.write("/tmp/metrics.yaml", String(config));
  await machine.run(`pointsman config apply /tmp/metrics.yaml --yes; systemctl restart pointsman@${witness}`);
  return () => machine.run(`curl -fsSm 20 http://${address}/metrics`);
}

/** Three witnesses vote, and nothing draws a warning. */
async function isSound(machine: Machine): Promise<void> {
  await machine.shows("status --check", /^POINTSMAN OK/);
  const status = await machine.type("pointsman status").succeeds();
  assert.ok(status.trimEnd().split("\n").length <= 8, status);
  const members = await machine.type("pointsman members").succeeds();
  assert.equal(members.match(/^\W*w-[abc] .*\bvoter\b/gm)?.length, 3, members);
  const check = await machine.run(
    "pointsman config show > /tmp/shown.yaml; pointsman config check /tmp/shown.yaml --json",
  );
  assert.deepEqual(JSON.parse(check).warnings, []);
}

/** No private key is on two machines, and neither those nor the DNS key are in a data directory or a journal. */
async function keepsKeys(lab: Lab): Promise<void> {
  const machines = [...lab.machines.values()];
  const secrets = [lab.secret];
  for (const owner of machines) {
    // The second line of a PEM file is past the header that all keys share.
    const found = await owner.run("grep -rh -A2 'BEGIN.*PRIVATE KEY' /etc/pointsman | sed -n '3~4p'");
    assert.match(found, /^[\w+/]{64}/, owner.name);
    secrets.push(...found.split("\n"));
    for (const other of machines.filter((one) => one !== owner))
      await other.run(`! grep -rlF '${found}' /etc/pointsman /tmp`);
  }
  for (const machine of machines)
    await machine.run(
      `! grep -rlF -e 'PRIVATE KEY' -e '${secrets.join("\n")}' /var/lib/pointsman* /var/log/units`,
    );
  await assert.rejects(
    lab.machine("a").run("runuser -u pointsman cat /etc/pointsman/pointsman-tls/ca.key"),
    /Permission denied/,
  );
}

test("the page needs few commands, and none that edits a file", () => {
  assert.deepEqual(UNTESTED, []);
  assert.ok([INIT, WITNESSES, OBSERVE, ENABLE].flat().length <= 12);
  assert.ok(AGENTS.length <= 5);
  assert.equal(REPLACE.length, 2);
  for (const { line } of [INIT, WITNESSES, OBSERVE, AGENTS, ENABLE, REPLACE].flat())
    assert.match(line, /^(sudo )?pointsman (?!config)[\w .@…-]+$/);
});

test("the page protects a live name without disturbing a customer", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"] }, async (lab) => {
    const [a, b] = [lab.machine("a"), lab.machine("b")];
    const notPrinted: string[] = [];
    const follow = async (commands: readonly Command[]): Promise<void> => {
      notPrinted.push(...(await play(lab, commands)));
    };
    await act(t, "three witnesses observe, require TLS, and send a test mail", async () => {
      await follow([...INIT, ...WITNESSES, ...OBSERVE]);
      for (const name of ["a", "b", "c"] as const) {
        await mailed(lab, new RegExp(`test from w-${name}`));
        await assert.rejects(
          lab.machine("web-a").run(`pointsman status -a ${MACHINES[name][0]}:7401`),
          /TLS/,
        );
      }
    });
    const askStandby = (): Promise<string> => lab.machine("web-a").run(`curl -sSm 3 ${MACHINES["web-b"][0]}`);
    await act(t, "agents join, and block nothing yet", async () => {
      await follow(AGENTS);
      await isSound(a);
      assert.equal(await askStandby(), "b");
      await lab.undisturbed("a");
      await keepsKeys(lab);
    });
    await act(t, "enabling fences the standby, and only the drill moves the customer", async () => {
      await follow(ENABLE.slice(0, 1));
      await lab.undisturbed("a");
      await assert.rejects(askStandby());
      // A fast machine gets here before site b has been up for long enough.
      await a.shows("plan shop --to b", /would start now/);
      await follow(ENABLE.slice(1, 2));
      assert.ok((await lab.servedBy("a")).some(({ site }) => site === "b"));
      await follow(ENABLE.slice(2));
      await isSound(a);
      await lab.undisturbed("a");
    });
    await act(t, "the service is stopped, fails over, and is moved back", async () => {
      const watch = a.type("pointsman watch shop");
      await follow(BREAK);
      await lab.servedBy("b");
      watch.interrupt();
      await watch.ended;
      assert.match(watch.output, /failover/);
      await mailed(lab, /FAILED OVER from a to b/);
      await follow([...LOOK, ...REPAIR]);
      await a.shows("status", /ready: would fail over to a/);
      await follow(BACK);
      await lab.servedBy("a");
      await isSound(a);
    });
    await act(t, "a lost witness is replaced at another address", async () => {
      lab.machine("c").switchOff();
      await lab.add("d");
      await follow(REPLACE);
      await a.shows("status", /^ +ready: /m);
      await isSound(a);
      await lab.undisturbed("a");
    });
    const scrapeB = await exportMetrics(b);
    await a.shows("status", /^ +ready: /m);
    await act(t, "site a is lost, and the new witness's vote fails it over", async () => {
      for (const name of ["a", "web-a"]) lab.machine(name).switchOff();
      await lab.servedBy("b");
      await mailed(lab, /FAILED OVER from a to b.*FAILED OVER from a to b/s);
    });
    // The witnesses' own check still passes, because a shut gate lets them in.
    await act(
      t,
      "the tie-breaker is lost too, and the page names the command that ends the outage",
      async () => {
        const known = lab.mails().length;
        lab.machine("d").switchOff();
        const page = await until("a mail reports the outage", () =>
          lab
            .mails()
            .slice(known)
            .find(({ headers }) => /shop is NOT SERVED/.test(headers["subject"] ?? "")),
        );
        await lab.customer.expectTrueStatus("refused");
        const status = await b.type("pointsman status").succeeds();
        assert.match(status, /^.*NOT SERVED/);
        assert.doesNotMatch(status, /clients:? served/);
        const check = b.type("pointsman status --check");
        assert.equal(await check.ended, 2);
        assert.match(check.output, /^POINTSMAN CRITICAL.*shop is NOT SERVED/);
        assert.match(await scrapeB(), /^pointsman_group_clients\{group="shop",state="not_served"\} 1$/m);
        assert.match(page.body, /Pointsman has stopped/);
        const remedy = /sudo pointsman takeover --to b/.exec(page.body)?.[0] ?? assert.fail(page.body);
        await play(lab, commandsOf(`b# ${remedy}`));
        await lab.servedBy("b");
      },
    );
    await act(t, "the lost machines boot, and site a is a standby", async () => {
      for (const name of ["a", "web-a", "d"]) await lab.machine(name).switchOn();
      await a.shows("status", /ready: would fail over to a/);
      await lab.undisturbed("b");
    });
    await act(t, "the primary refuses to remove the package, and goes on serving", async () => {
      await assert.rejects(lab.machine("web-b").run("dpkg --remove pointsman"), /this host serves shop/);
      await lab.machine("web-b").run("systemctl is-active pointsman-agent");
      await lab.undisturbed("b");
    });
    await act(t, "removing the package keeps the fence, and says how to lift it", async () => {
      const ask = (): Promise<string> => lab.machine("web-b").run(`curl -sSm 3 ${MACHINES["web-a"][0]}`);
      const said = await lab.machine("web-a").run("dpkg --purge pointsman");
      await assert.rejects(ask());
      await lab.machine("web-a").run(said.match(/(nft delete|ip xfrm) .*/g)?.join("\n") ?? assert.fail(said));
      assert.equal(await ask(), "a");
    });
    assert.deepEqual(notPrinted, []);
  }),
);

test("an observed group is left alone", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"] }, async (lab) => {
    const [a, b] = [lab.machine("a"), lab.machine("b")];
    const witnesses = [a, b, lab.machine("c")];
    const hookRuns = async (): Promise<string> =>
      (await Promise.all(witnesses.map((one) => one.run(`[ ! -e ${HOOK_LOG} ] || cat ${HOOK_LOG}`)))).join(
        "",
      );
    await act(t, "setting it up, with hooks, changes no record but the serial number", async () => {
      const records = (): string => lab.zone().replace(/.*\tSOA\t.*/g, "");
      const before = records();
      const stateless = INIT.map((command) => ({ ...command, line: `${command.line} --stateless` }));
      await play(lab, [...stateless, ...WITNESSES, ...OBSERVE]);
      for (const one of witnesses) {
        one.write(HOOK, `#!/bin/sh\necho $POINTSMAN_STEP $POINTSMAN_TO >> ${HOOK_LOG}\n`, 0o755);
        const local = `{ cluster: shop, witness: w-${one.name}, allow: { programs: [/etc/pointsman/hooks] } }`;
        one.write("/etc/pointsman/pointsman-local.yaml", local);
      }
      const config = parseDocument(await a.run("pointsman config show"));
      for (const step of ["drain", "fence", "promote"])
        config.setIn(["groups", "shop", step], { exec: [HOOK] });
      a.write("/tmp/hooks.yaml", String(config));
      await until("the hooks are allowed", () =>
        a.type("pointsman config apply /tmp/hooks.yaml --reason hooks --yes").succeeds(),
      );
      assert.equal(records(), before);
      await lab.undisturbed("a");
    });
    await act(t, "the loss of the serving site is only reported", async () => {
      const before = lab.zone();
      for (const name of ["a", "web-a"]) lab.machine(name).switchOff();
      await mailed(lab, /would have failed over from a to b/);
      await b.shows("status", /would have failed over/);
      for (const name of ["a", "web-a"]) await lab.machine(name).switchOn();
      await lab.servedBy("a");
      await a.shows("status --check", /^POINTSMAN OK/);
      assert.equal(lab.zone(), before);
    });
    await act(t, "a record that is changed by hand is followed", async () => {
      lab.point(MACHINES["web-b"][0]);
      const before = lab.zone();
      await lab.servedBy("b");
      await a.shows("status", /served by b/);
      assert.equal(lab.zone(), before);
    });
    await act(t, "the first hook runs when it is enabled, for the site that serves", async () => {
      assert.equal(await hookRuns(), "");
      await play(lab, commandsOf("b# pointsman enable shop"));
      assert.equal(await hookRuns(), "promote b");
      await lab.undisturbed("b");
    });
  }),
);

test("agents take over a live address without disturbing a customer", OPTIONS, (t) =>
  Lab.with({ service: VIP, machines: ["c"] }, async (lab) => {
    const [a, b] = [lab.machine("web-a"), lab.machine("web-b")];
    const invite = (what: string, machine: string): Promise<unknown> =>
      play(lab, commandsOf(`web-a# pointsman invite ${what}\n${machine}# sudo pointsman join …`));
    const quietly = (name: string, body: () => Promise<unknown>): Promise<void> =>
      act(t, name, async () => {
        await body();
        await lab.undisturbed("a");
      });
    await quietly("two of the witnesses share the service's hosts", async () => {
      const answers = ["10.1.0.10", "", "10.2.0.10", "shop", "", "", ""];
      await assert.rejects(a.run(`pointsman init ${VIP}/24 --serving 10.1.0.10 </dev/null`), /CA's key/);
      await play(
        lab,
        commandsOf([`web-a# pointsman init ${VIP}/24 --dir pointsman-tls`, ...answers].join("\n> ")),
      );
      await invite("witness --site b", "web-b");
      await invite("witness", "c");
      await play(
        lab,
        OBSERVE.map((command) => ({ ...command, machine: a.name })),
      );
    });
    await quietly("the standby's agent joins first", () => invite("agent --site b", "web-b"));
    await quietly("the serving site's agent joins, but not beside the CA's key", async () => {
      await a.run("cp -a /root/pointsman-tls /etc/pointsman");
      const inviting = a.type("pointsman invite agent --site a");
      await assert.rejects(a.type(await invitationOf(inviting)).succeeds(), /must not keep the CA's key/);
      inviting.interrupt();
      await inviting.ended;
      await a.run("rm -r /etc/pointsman/pointsman-tls");
      await invite("agent --site a", "web-a");
      await isSound(a);
    });
    await quietly("that agent restarts, and the standby reboots", async () => {
      await a.run("systemctl restart pointsman-agent");
      await b.reboot();
      await isSound(b);
    });
    await quietly("a lost witness is replaced at the same address", async () => {
      lab.machine("c").switchOff();
      await lab.add("d", MACHINES.c);
      await invite("witness --replace w-c", "d");
    });
    await quietly("failover is enabled, and the address is taken over", async () => {
      await play(lab, commandsOf("web-a# pointsman enable shop"));
      await until(
        "the agent renews it",
        () => a.run(`ip address show to ${VIP} | grep 'valid_lft [0-9]sec'`),
        { timeoutMs: 45_000, everyMs: 500 },
      );
      await a.shows("status", /^ +ready: /m);
      await isSound(a);
    });
    await act(t, "the primary is cut off, and does not take the address back", async () => {
      a.plug(false);
      await lab.servedBy("b");
      await mailed(lab, /FAILED OVER from a to b/);
      a.plug(true);
      await a.shows("status", /ready: would fail over to a/);
      assert.equal(await a.run(`ip address show to ${VIP}`), "");
      await lab.undisturbed("b");
    });
  }),
);
