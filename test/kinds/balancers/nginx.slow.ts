/** Breaks each prerequisite of a switch of a real nginx: the preflight check names it, or the failover works. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type TestContext, test } from "node:test";
import type { NginxConfig } from "../../../src/kinds/balancers/nginx/driver.js";
import { scratchDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { mountSmallDisk } from "../../support/small-disk.js";
import { until } from "../../support/until.js";
import { type AgentOptions, assertFailover, type Expected, startSwitcher, stops } from "./fixture.js";

const NOBODY = 65534;

interface Row extends Expected {
  /**
   * Shell commands, run in nginx's directory while site a serves. `$D` is the directory of the agent's file `$F`, `$A`
   * the server of site a, and `$M` the master process. `edit` changes nginx.conf, and `reload` waits for new workers.
   */
  readonly damage?: string;
  /** Then the agent is restarted like this. Until then, it and nginx run as nobody. */
  readonly agent?: AgentOptions;
  readonly settings?: (before: NginxConfig, unusedPort: number) => Partial<NginxConfig>;
}

const SHELL = `edit() { sed -i "$1" nginx.conf; }
reload() { old=$(pgrep -P $M -xf 'nginx: worker process *'); kill -HUP $M; while [ -e /proc/$old ]; do sleep 0.05; done; }
refused() { kill -HUP $M; until grep -q "$1" error.log; do sleep 0.05; done; }`;

const wrongPort: Row["settings"] = ({ servers }, port) => ({
  servers: servers.map((one) => (one.site === "b" ? { ...one, port } : one)),
});
const deadBackup: Row["settings"] = ({ servers }, port) => ({
  servers: [...servers, { site: "b", host: "127.0.0.1", port, parameters: ["backup"] }],
});
const inUpstream = (text: string): string => `edit "s|upstream shop {|& ${text}|"; reload`;
const NOT_LOADED = /^warning: .*has not loaded its present configuration/;
const CLOSED = { says: /^warning: .*no server of site b/, fails: /^verify/, settings: wrongPort };
/** `nginx -t` ignores a port that is in use. */
const BUSY_PORT = 'edit "s/listen /listen $A; &/"';

const ROWS: Readonly<Record<string, Row>> = {
  "nothing is broken": {},
  "a read-only file": { damage: "chmod 444 $F" },
  "an unreadable file": { damage: "chmod 0 $F", ...stops("route", "(EACCES|Permission denied)") },
  "an immutable file": { damage: "chattr +i $F", ...stops("route", "EPERM") },
  "another user's file in a sticky directory": {
    damage: "chmod 666 $F; chown 0 $F",
    ...stops("route", "EPERM"),
  },
  "a file that is a mount point": { damage: "mount --bind $F $F", ...stops("route", "EBUSY") },
  "another user's draft": { damage: "touch $F.new", ...stops("route", "conf.new .EACCES") },
  "a read-only directory": { damage: "chmod 755 $D", ...stops("route", "EACCES") },
  "a read-only file system": { damage: "mount -o remount,ro $D", ...stops("route", "EROFS") },
  "a full disk": { damage: "! cat /dev/zero >$D/filler", ...stops("route", "ENOSPC") },
  "no inodes": { damage: "mount -o remount,nr_inodes=2 $D", ...stops("route", "ENOSPC") },
  "an unreadable pid file": { damage: "chmod 0 nginx.pid", ...stops("route", "nginx.pid") },
  "a stale pid file": { damage: "echo $$ >nginx.pid", ...stops("route", "nginx is not running") },
  "no right to signal": {
    agent: { under: ["setpriv", "--bounding-set=-kill"] },
    ...stops("route", "may not signal"),
  },
  "nginx runs as another user than the agent": { agent: { user: 0 } },
  "a suspended master": { damage: "kill -STOP $M", ...stops("route", "suspended") },
  "a wrong port": { settings: wrongPort, ...stops("verify", "no server of site b") },
  "a closed port at a fenced standby": { ...CLOSED, agent: { group: "fence: agent" } },
  "a closed port that a hook may open": { ...CLOSED, agent: { group: "promote: { exec: [/bin/true] }" } },
  "a dead backup server": { settings: deadBackup },
  "a backup server with ip_hash": {
    damage: inUpstream("ip_hash;"),
    settings: deadBackup,
    ...stops("route", "backup"),
  },
  "an old server line": { damage: inUpstream("server $A;"), ...stops("verify", "also has `server 127") },
  "a backup server in another included file": {
    damage: `echo "server '$A' backup;" >old.inc; ${inUpstream("include *.inc;")}`,
    ...stops("verify", "also has .*old.inc"),
  },
  "server lines that are down or commented out": { damage: inUpstream("server $A down; # server $A; }") },
  "an upstream that nothing uses": {
    damage: 'edit "s|//shop|//$A|"; reload',
    ...stops("verify", "no client"),
  },
  "an upstream named by a variable": {
    damage: "edit 's|proxy_pass http://shop|set $to shop; proxy_pass http://$to|'; reload",
  },
  "a location that bypasses the upstream": {
    damage: 'edit "s|location /|location /api { proxy_pass http://$A/; } &|"; reload',
    says: /^warning: .*sends to site a whichever/,
  },
  "a file that is not included": {
    damage: 'edit "s|include $F|server $A|"',
    ...stops("route", "does not read"),
  },
  "another group's file": { damage: "sed -i s/group=/group=x/ $F", ...stops("route", "another group") },
  "nginx runs with another configuration": {
    damage: 'cp nginx.conf nginx.conf.other; edit "s|include $F|server $A|"; reload',
    settings: ({ config }) => ({ config: `${config}.other` }),
    ...stops("verify", "runs with"),
  },
  "a syntax error": { damage: "echo 'nonsense;' >>nginx.conf", ...stops("route", "unknown directive") },
  "a change that was loaded": { damage: "echo '# new' >>nginx.conf; reload" },
  "a file that was only touched": { damage: "touch nginx.conf" },
  "a deleted file that is still loaded": { damage: "rm more.extra", says: NOT_LOADED },
  "a backdated change from before the agent's start": {
    damage: "echo '# new' >>nginx.conf; touch -d 2020-01-01 nginx.conf",
    agent: { user: NOBODY },
    says: NOT_LOADED,
  },
  "a change that passes the test and will not load": {
    damage: BUSY_PORT,
    says: NOT_LOADED,
    fails: /^route: .*bind\(\) to .* failed/,
  },
  "a reload that has failed": {
    damage: `${BUSY_PORT}; refused 'still could not'`,
    ...stops("route", "bind.. to .* failed"),
  },
  "a failed reload whose cause was undone": {
    damage: "echo 'nonsense;' >>nginx.conf; refused nonsense; edit /nonsense/d",
  },
};

async function bodyAt(port: number): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: "close" } })).text();
}

async function serve(t: TestContext, site: string): Promise<NginxConfig["servers"][number]> {
  const [host, port] = ["127.0.0.1", await freePort()];
  const server = createServer((_, response) => response.end(site)).listen(port, host);
  t.after(() => server.close());
  await once(server, "listening");
  return { site, host, port, parameters: [] };
}

for (const [name, row] of Object.entries(ROWS))
  test(name, { skip: skipWithout("nginx") }, async (t) => {
    const disk = mountSmallDisk(t, "64k");
    if (disk === null) return;
    const cwd = scratchDirectory(t);
    const [file, config, pidFile] = [`${disk.path}/shop.conf`, `${cwd}/nginx.conf`, `${cwd}/nginx.pid`];
    const [a, b, port] = [await serve(t, "a"), await serve(t, "b"), await freePort()];
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (one) => `${one}_temp_path ${cwd}/tmp;`,
    );
    writeFileSync(
      config,
      `daemon off; pid ${pidFile}; error_log ${cwd}/error.log; events {}
      http {
        access_log off; include *.extra; ${temporary.join(" ")}
        upstream shop {
          include ${file};
        }
        server { listen 127.0.0.1:${port}; location / { proxy_pass http://shop; } }
      }\n`,
    );
    const env = { ...process.env, D: disk.path, F: file, A: `${a.host}:${a.port}`, M: "" };
    const sh = (line: string): unknown =>
      execFileSync("sh", ["-ec", `${SHELL}\n${line}`], { cwd, env, stdio: "pipe", timeout: 60_000 });
    sh(`echo "server $A;" >$F; echo 'gzip on;' >more.extra; chown ${NOBODY} . $F`);
    const { pid = assert.fail() } = spawn("nginx", ["-c", config], {
      uid: NOBODY,
      gid: NOBODY,
      detached: true,
      stdio: "ignore",
    });
    t.after(() => process.kill(-pid, "SIGKILL"));
    env.M = String(pid);
    await until("nginx serves", async () => (await bodyAt(port)) === "a");
    const settings: NginxConfig = { kind: "nginx", group: "shop", file, config, pidFile, servers: [a, b] };
    let switcher = startSwitcher(t, settings, { user: NOBODY });
    assert.equal(await switcher.move("a"), "done");
    const before = readFileSync(file, "utf8");
    assert.equal(await switcher.preflight(), "");
    assert.deepEqual([readdirSync(disk.path), readFileSync(file, "utf8")], [["shop.conf"], before]);

    sh(row.damage ?? "");
    if (row.agent !== undefined || row.settings !== undefined)
      switcher = startSwitcher(
        t,
        { ...settings, ...row.settings?.(settings, await freePort()) },
        row.agent ?? { user: NOBODY },
      );
    await assertFailover(switcher, row, () => bodyAt(port));
  });
