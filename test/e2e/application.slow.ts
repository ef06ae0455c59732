/**
 * Debian's MediaWiki is protected by the commands of docs/guides/application.md. A user who logs in once, and then
 * edits and uploads throughout, is the judge.
 */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, NAME, WIKI } from "./harness/lab/addresses.js";
import { Lab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { Guide, PASSWORD } from "./harness/wiki/guide.js";
import { allowLogin, prepareHost, skipWiki, startAcmeServer } from "./harness/wiki/surroundings.js";
import type { Attempt, Audit } from "./harness/wiki/user.js";

const USER = fileURLToPath(new URL("./harness/wiki/user.js", import.meta.url));
const SLOWLY = { everyMs: 500, timeoutMs: 240_000 };
const IMAGES = "/var/lib/mediawiki/images";
const STATE = "/var/lib/follow-primary";
const RUNNER = "mediawiki-jobrunner.service";
const SETTINGS = "/etc/follow-primary.conf";
const JOBS = [RUNNER, "php8.2-fpm.service", "certbot.service", "follow-primary.service"];

class Scene {
  readonly a: Machine;
  readonly b: Machine;
  readonly c: Machine;
  readonly attempts: Attempt[] = [];
  readonly #user: ChildProcess;
  #audits: Audit[] = [];

  constructor(lab: Lab, caFile: string) {
    [this.a, this.b, this.c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
    this.#user = lab
      .addClientMachine()
      .spawnClient(process.execPath, [USER, caFile, PASSWORD], {
        stdio: ["ignore", "ignore", "inherit", "ipc"],
      })
      .on("message", (one: Attempt | Audit) =>
        "id" in one ? this.attempts.push(one) : this.#audits.push(one),
      );
  }

  /** Waits until that host acknowledges another edit and another upload; resolves with the latter. */
  async servedBy({ name }: Machine): Promise<Attempt> {
    const known = this.attempts.length + 1;
    const find = (kind: string) =>
      this.attempts
        .slice(known)
        .find((one) => one.kind === kind && one.host === MACHINES[name][0] && !one.error);
    return until(
      `${name} serves`,
      () => find("edit") && (find("upload") ?? assert.fail(JSON.stringify(this.attempts.at(-1)))),
      SLOWLY,
    );
  }

  /** What was acknowledged, but is not served now. */
  async missing(): Promise<readonly Attempt[]> {
    this.#audits = [];
    this.#user.send("audit");
    return (await until("the user has read everything", () => this.#audits[0], SLOWLY)).missing;
  }

  shows(verb: string, pattern: RegExp): Promise<unknown> {
    const look = async () => assert.match(await this.c.run(`pointsman ${verb} || :`), pattern) ?? true;
    return until(`${verb} shows ${pattern}`, look, { ...SLOWLY, everyMs: 1500 });
  }

  /** That host serves all that was acknowledged, and the other is ready to take over. */
  async isWholeAt(primary: Machine): Promise<void> {
    await this.servedBy(primary);
    assert.deepEqual(await this.missing(), []);
    await this.shows("status", /\n {2}ready: would fail over/);
  }

  /** Runs certbot's own job, and expects the new certificate at both sites. */
  async renew(primary: Machine, standby: Machine): Promise<void> {
    const before = (await this.servedBy(primary)).serial;
    await assert.rejects(standby.run("systemctl start certbot.service"));
    const ini = "/etc/letsencrypt/cli.ini";
    await primary.run(
      `echo 'force-renewal = true' >> ${ini}; systemctl start certbot.service; sed -i '$d' ${ini}`,
    );
    await until("the user sees it", async () => (await this.servedBy(primary)).serial !== before);
    const { serial } = await this.servedBy(primary);
    const verified = `openssl s_client -connect 127.0.0.1:443 -servername ${WIKI} -verify_hostname ${WIKI} \
      -CAfile /etc/ssl/certs/ca-certificates.crt -verify_return_error </dev/null 2>/dev/null | openssl x509 -noout -serial`;
    await until(
      "the standby has it",
      async () => (await standby.run(verified)) === `serial=${serial}`,
      SLOWLY,
    );
  }
}

/** Has that host run a line of shell just before its last pull, until the returned function is called. */
async function beforeLastPull(host: Machine, line: string): Promise<() => Promise<unknown>> {
  await host.run(`echo '[ "\${1:-}" != pull_if_newer ] || { ${line}; }' >> ${SETTINGS}`);
  return () => host.run(`sed -i '$d' ${SETTINGS}`);
}

/** The uploads with their checksums. */
const filesAt = (host: Machine) =>
  host.run(`cd ${IMAGES}; find . -path './?/*' -type f | sort | xargs -r md5sum`);

async function play(t: TestContext, lab: Lab) {
  const guide = new Guide(lab);
  const { caFile, settings } = await startAcmeServer(lab);
  await act(t, "the guide installs the wiki", async () => {
    await Promise.all(["web-a", "web-b"].map((name) => prepareHost(lab.machine(name))));
    await guide.install(settings);
    const unprepared = `pointsman init 10.2.0.99/24 --serving ${MACHINES["web-b"][0]} --check 5432 </dev/null`;
    await assert.rejects(lab.machine("c").run(unprepared), /listens only on localhost/);
  });
  const scene = new Scene(lab, caFile);
  const { a, b, c } = scene;
  let move = "";
  await act(t, "the guide protects it", async () => {
    await scene.servedBy(a);
    move = await guide.protect();
    await scene.isWholeAt(a);
    await c.type("pointsman status --check").succeeds();
    assert.doesNotMatch(await b.run("pointsman agent check"), /cron/);
    for (const host of [a, b]) {
      await host.run("! find /etc /root -name ca.key | grep pointsman");
      // A further address makes the tie-breaker a stranger.
      const connect = (from: string): string =>
        `curl -sm 2 -o /dev/null -w '%{num_connects}' --interface ${from} ${MACHINES[host.name][0]}:5432 || :`;
      await c.run("ip address replace 10.3.0.99/24 dev eth0");
      assert.deepEqual([await c.run(connect(MACHINES.c[0])), await c.run(connect("10.3.0.99"))], ["1", "0"]);
    }
  });
  const overlaps = new Set<string>();
  setInterval(() => {
    // A move may fall between two reads, so each host is read twice.
    if ([a, b, a, b].every((host) => JOBS.some((job) => host.hasProcesses(job))))
      overlaps.add(new Date().toISOString());
  }, 20).unref();

  await act(t, "a planned move loses no file, and each site renews the certificate", async () => {
    await a.type(move).succeeds();
    await scene.isWholeAt(b);
    await scene.renew(b, a);
    await c.type("pointsman switchover wiki --to a --wait").succeeds();
    await scene.isWholeAt(a);
    await scene.renew(a, b);
  });

  let lost: readonly Attempt[] = [];
  await act(
    t,
    "a power cut loses only the uploads since the last copy, and says how old that is",
    async () => {
      const copiedAt = () => b.read(`${STATE}/complete`);
      const earlier = copiedAt();
      await until("the timer has made a copy", () => copiedAt() !== earlier, SLOWLY);
      await scene.servedBy(a);
      a.switchOff();
      const copiedAtMs = 1000 * Number(copiedAt());
      await scene.servedBy(b);
      lost = await scene.missing();
      assert.notEqual(lost.length, 0);
      assert.deepEqual(
        lost.filter(({ kind, endedAtMs }) => kind === "edit" || endedAtMs < copiedAtMs),
        [],
      );
      await scene.shows("history wiki --details --limit 200", /the copy of the files is \d+ s old/);
    },
  );

  await act(t, "the old primary returns, destroys nothing, and has the missing uploads", async () => {
    await a.switchOn();
    await assert.rejects(a.run("follow-primary copy"), /web-b: this host holds the lease/);
    const file = `*/${IMAGES}/?/??/Upload${lost[0]?.id}.gif`;
    const findFolder = () => a.run(`cd ${STATE}/kept; ls ${file} >/dev/null; echo ${file} | cut -d/ -f1`);
    const folder = await until("a copy sets the uploads aside", findFolder, SLOWLY);
    await until("the journal names the folder", () =>
      b.run(`journalctl -u follow-primary | grep -F 'kept/${folder}'`),
    );
    assert.deepEqual(await scene.missing(), lost);
    await allowLogin(b, a);
    await guide.recover(b, folder);
    assert.deepEqual(guide.blocks, []);
    await scene.isWholeAt(b);
  });

  await act(t, "a reboot of each host loses nothing", async () => {
    for (const [host, primary] of [
      [b, a],
      [a, b],
      [c, b],
    ] as const) {
      await host.reboot();
      await scene.isWholeAt(primary);
    }
    assert.equal((await c.run("pointsman history wiki --moves")).match(/failover/g)?.length, 1);
  });

  await act(t, "a move whose last pull fails is rolled back, and loses nothing", async () => {
    const repair = await beforeLastPull(a, "exit 1");
    await assert.rejects(c.type("pointsman switchover wiki --to a --wait").succeeds(), /promote failed/);
    await scene.shows("history wiki", /wiki rolled back (from a )?to b/);
    await repair();
    await scene.isWholeAt(b);
  });

  await act(
    t,
    "an empty or unmounted directory empties nothing, and its old copy blocks no failover",
    async () => {
      await b.run("follow-primary copy");
      const before = await filesAt(a);
      assert.notEqual(before, "");
      const gone = async () => {
        const now = new Set((await filesAt(a)).split("\n"));
        return before.split("\n").filter((line) => !now.has(line));
      };
      // The user cannot write here, so nothing is acknowledged meanwhile.
      await b.run(`mount -t tmpfs -o ro empty ${IMAGES}`);
      await assert.rejects(b.run("follow-primary copy"), /may be empty or unmounted/);
      await assert.rejects(c.type("pointsman switchover wiki --to a --wait").succeeds(), /follow-primary/);
      await b.run(`umount ${IMAGES}`);
      await scene.isWholeAt(b);
      await b.run(`rm -r ${IMAGES}/*; chmod 0 ${IMAGES}`);
      await assert.rejects(b.run("follow-primary copy"), /may be empty or unmounted/);
      assert.deepEqual(await gone(), []);
      await b.run("sed -i 's/^WARN_SECONDS=.*/WARN_SECONDS=1/' /etc/follow-primary.conf");
      await scene.shows("status", /ready: would fail over.*warning.*copy of the files is \d+ s old/s);
      await b.run("systemctl stop php8.2-fpm");
      await scene.servedBy(a);
      assert.deepEqual(await gone(), []);
    },
  );

  await act(t, "a forced failover does not wait for the old site's files", async () => {
    await b.run(`chmod 700 ${IMAGES}; rm ${STATE}/complete`);
    await scene.shows("status", /hold-down|ready: would fail over/);
    await c.run("pointsman hold wiki --reason test");
    await a.run("follow-primary copy; systemctl stop ssh nginx");
    await until("it moves", () => c.run("pointsman switchover wiki --to b --primary-down --wait"), SLOWLY);
    await scene.servedBy(b);
  });

  await act(t, "if the old site loses power before the last pull, the new one serves", async () => {
    await a.run("systemctl start ssh nginx");
    await b.run(`sed -i 's/^WARN_SECONDS=.*/WARN_SECONDS=120/' ${SETTINGS}`);
    await c.run("pointsman resume wiki");
    await scene.shows("status", /\n {2}ready: would fail over/);
    await beforeLastPull(a, "touch /run/held; until [ -e /run/go ]; do sleep 0.1; done");
    const move = c.type("pointsman switchover wiki --to a --wait");
    await until("the move is at its last pull", () => a.run("ls /run/held"));
    b.switchOff();
    await a.run("touch /run/go");
    await scene.servedBy(a);
    await move.ended;
  });

  await act(t, "every edit is there, the user stayed logged in, and no job ran at two sites", async () => {
    const { attempts } = scene;
    t.diagnostic(`${attempts.filter(({ error }) => error).length} of ${attempts.length} attempts failed`);
    assert.deepEqual(
      (await scene.missing()).filter(({ kind }) => kind === "edit"),
      [],
    );
    assert.deepEqual([...overlaps], []);
    const [atA = [], atB = []] = [a, b].map(({ log }) =>
      [...readFileSync(log, "utf8").matchAll(/\(id=(\d+),.* STARTING/g)].map(([, id]) => id),
    );
    assert.ok(atA.length > 0 && atB.length > 0, "a site has run no job");
    assert.deepEqual(
      atA.filter((id) => atB.includes(id)),
      [],
    );
  });
}

test(
  "MediaWiki follows its primary, with its uploads and certificate",
  { skip: skipWiki(), timeout: 2_400_000 },
  (t) => Lab.with({ service: NAME, machines: ["c"], everyMs: 250 }, (lab) => play(t, lab)),
);
