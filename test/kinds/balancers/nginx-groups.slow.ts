/** Several groups in one real nginx: what a drain counts, and how orders share a reload. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { type TestContext, test } from "node:test";
import type { BalancerAnswer, BalancerOrder, Server } from "../../../src/kinds/balancers/contract.js";
import type { NginxConfig } from "../../../src/kinds/balancers/nginx/driver.js";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { until } from "../../support/until.js";
import { startAgent } from "./fixture.js";

const skip = skipWithoutNetns() || skipWithout("nginx");
const NOBODY = 65534;
const GROUPS = Array.from({ length: 32 }, (_, at) => `g${at}`);
const UNIT = readFileSync(
  new URL("../../../../examples/systemd/pointsman-agent.service", import.meta.url),
  "utf8",
);
/** Those of the supplied unit, and one from the manual's drop-in. */
const CAPABILITIES = `${/^CapabilityBoundingSet=(.*)/m.exec(UNIT)?.[1]} CAP_CHOWN`
  .replaceAll(/ ?CAP_/g, ",+")
  .toLowerCase();

interface Options {
  /** The user and group of nginx's workers. */
  readonly user?: string;
  readonly capabilities?: string;
  /** By group: the start of its upstream block. These groups have only backup servers, which nginx refuses. */
  readonly refused?: Readonly<Record<string, string>>;
}

interface Scene {
  readonly folder: string;
  readonly portOfA: number;
  /** The unanswered requests for a path that ends with /held. */
  readonly held: ServerResponse[];
  get(path: string): Promise<string>;
  order(action: BalancerOrder["action"], group: string, epoch?: number): Promise<BalancerAnswer>;
  reloads(): number;
  tests(): number;
}

/** Every group is at site a, and every order names site b. */
async function start(
  t: TestContext,
  { user = "nobody nogroup", capabilities = CAPABILITIES, refused = {} }: Options = {},
): Promise<Scene> {
  const folder = scratchDirectory(t);
  const held: ServerResponse[] = [];
  const serve = async (site: string): Promise<Server> => {
    const [host, port] = ["127.0.0.1", await freePort()];
    const server = createServer({ keepAliveTimeout: 0 }, ({ url }, response) =>
      url?.endsWith("/held") ? held.push(response) : response.end(site),
    );
    t.after(() => server.close().closeAllConnections());
    await once(server.listen(port, host), "listening");
    return { site, host, port, parameters: [] };
  };
  const [a, b, port] = [await serve("a"), await serve("b"), await freePort()];
  const [config, pidFile] = [`${folder}/nginx.conf`, `${folder}/nginx.pid`];
  const settings = [...GROUPS, "unused"].map((group): NginxConfig => {
    const file = `${folder}/${group}.conf`;
    writeFileSync(file, `server ${a.host}:${a.port};\n`);
    const servers = [a, b].map((one) => ({ ...one, parameters: group in refused ? ["backup"] : [] }));
    return { kind: "nginx", group, file, config, pidFile, servers };
  });
  writeFileSync(
    config,
    `daemon off; user ${user}; worker_processes 2; pid ${pidFile}; error_log ${folder}/error.log notice; events {}
    http {
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((one) => `${one}_temp_path ${folder}/tmp;`).join(" ")}
      access_log off; proxy_read_timeout 1h; proxy_http_version 1.1; proxy_set_header Connection "";
      ${GROUPS.map((one) => `upstream ${one} { ${refused[one] ?? ""} include ${folder}/${one}.conf; keepalive 8; }`).join("\n")}
      server {
        listen 127.0.0.1:${port};
        ${GROUPS.map((one) => `location /${one}/ { proxy_pass http://${one}; }`).join("\n")}
      }
    }\n`,
  );
  const nginx = execFileSync("sh", ["-c", "command -v nginx"], { encoding: "utf8" }).trim();
  writeFileSync(`${folder}/nginx`, `#!/bin/sh\necho "$1" >>${folder}/calls\nexec ${nginx} "$@"\n`, {
    mode: 0o755,
  });
  const { pid = assert.fail() } = spawn(nginx, ["-c", config], { detached: true, stdio: "ignore" });
  t.after(() => process.kill(-pid, "SIGKILL"));
  const get = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${port}/${path}`, { headers: { connection: "close" } })).text();
  await until("nginx serves", async () => (await get("g0/")) === "a");
  const ask = startAgent(t, settings, {
    under: [`PATH=${folder}:${process.env["PATH"]}`, "setpriv", `--bounding-set=-all${capabilities}`],
  });
  const count = (file: string, word: string): number =>
    readFileSync(`${folder}/${file}`, "utf8").split(word).length - 1;
  return {
    folder,
    portOfA: a.port,
    held,
    get,
    order: (action, group, epoch = 1) => ask({ action, group, site: "b", epoch }),
    reloads: () => count("error.log", ": reconfiguring"),
    tests: () => count("calls", "-T"),
  };
}

const DRAINS: Readonly<Record<string, Options & { readonly isExact: boolean }>> = {
  "with the supplied unit's rights": { isExact: true },
  "as root, if the workers are root": { user: "root", capabilities: ",+all", isExact: true },
  "with the unit's rights, if the workers are root": { user: "root", isExact: false },
  "without the right to change user": { capabilities: `${CAPABILITIES},-setuid`, isExact: false },
};

for (const [name, { isExact, ...options }] of Object.entries(DRAINS))
  test(`a drain waits for clients, and not for other connections: ${name}`, { skip }, async (t) => {
    const { portOfA, held, get, order } = await start(t, options);
    for (const uid of [0, NOBODY]) {
      const other = spawn("bash", ["-c", `exec 3<>/dev/tcp/127.0.0.1/${portOfA}; echo; read`], { uid });
      t.after(() => other.kill());
      await once(other.stdout, "data");
    }
    const clients: Promise<string>[] = [];
    for (const epoch of [1, 2]) {
      // Each is left with another generation of workers.
      await order("switch", "g2", epoch);
      clients.push(get("g0/held").catch(String));
      await until("the request arrives", () => held.length === epoch);
    }
    // These requests leave idle keepalive connections, in an old worker and in a new one.
    await get("g0/");
    await order("drain", "g0");
    await get("g1/");
    await until("the clients are counted", async () => {
      const { sessions, message } = await order("drain", "g0");
      assert.deepEqual(
        [sessions, /cannot tell.*CAP_SYS_PTRACE/.test(message)],
        isExact ? [2, false] : [4, true],
      );
      return true;
    });
    for (const response of held) response.end("finished");
    assert.deepEqual(await Promise.all(clients), ["finished", "finished"]);
    await until("none is left", async () => {
      const { code, sessions } = await order("drain", "g0");
      return code === "ok" && sessions === 0;
    });
  });

/** By group: the answer's code, and the site that serves the next client. */
function switchAll({ order, get }: Scene): Promise<string[]> {
  return Promise.all(
    GROUPS.map(async (group) => `${(await order("switch", group)).code} ${await get(`${group}/`)}`),
  );
}

test("32 groups share a test and a reload, and none is done before it is loaded", { skip }, async (t) => {
  const scene = await start(t);
  assert.deepEqual(new Set(await switchAll(scene)), new Set(["ok b"]));
  t.diagnostic(`${scene.reloads()} reloads`);
  // On a busy machine, some orders may miss the first one.
  assert.ok(scene.reloads() <= 2, `${scene.reloads()} reloads`);
  assert.equal(scene.tests(), scene.reloads());
  for (const { message } of await Promise.all(GROUPS.map((group) => scene.order("verify", group))))
    assert.match(message, /accepts connections$/);
  assert.ok(scene.tests() <= 8, `${scene.tests()} tests`);
});

test("an order that comes during a reload waits for the next, and a late one is refused", {
  skip,
}, async (t) => {
  const { order, get, reloads } = await start(t);
  const first = Promise.all([order("switch", "g0", 2), order("drain", "g0", 2), order("switch", "g0", 1)]);
  await until("nginx reloads", () => reloads() === 1, { everyMs: 5 });
  await order("switch", "g1");
  assert.deepEqual([await get("g0/"), await get("g1/"), reloads()], ["b", "b", 2]);
  assert.deepEqual(
    (await first).map(({ code }) => code),
    ["ok", "stale_epoch", "stale_epoch"],
  );
});

test("bad orders fail neither the switches nor the checks of other groups", { skip }, async (t) => {
  // nginx's error names the file of g3, but not that of g20.
  const scene = await start(t, { refused: { g3: "ip_hash;", g20: "" } });
  mkdirSync(`${scene.folder}/g9.conf.new`);
  let isDone = false;
  const all = Promise.all([switchAll(scene), scene.order("switch", "unused")]).finally(() => {
    isDone = true;
  });
  const checks = new Set<string>();
  while (!isDone) checks.add((await scene.order("check", "g0")).code);
  const [results, unused] = await all;
  assert.deepEqual(
    results,
    GROUPS.map((one) => (["g3", "g9", "g20"].includes(one) ? "balancer_failed a" : "ok b")),
  );
  assert.match(unused.message, /does not read/);
  assert.deepEqual([...checks], ["ok"]);
  assert.ok(scene.reloads() <= 2, `${scene.reloads()} reloads`);
  execFileSync("nginx", ["-tqc", `${scene.folder}/nginx.conf`]);
});

for (const stage of ["test", "reload"])
  test(`a fault in nginx.conf that fails the ${stage} fails all orders together, until it is corrected`, {
    skip,
  }, async (t) => {
    const scene = await start(t);
    const config = `${scene.folder}/nginx.conf`;
    const good = readFileSync(config, "utf8");
    const line = stage === "test" ? "nonsense" : `listen 127.0.0.1:${scene.portOfA}`;
    writeFileSync(config, good.replace("listen", `${line}; listen`));
    assert.deepEqual(new Set(await switchAll(scene)), new Set(["balancer_failed a"]));
    assert.ok(scene.tests() <= 8, `${scene.tests()} tests`);
    writeFileSync(config, good);
    assert.deepEqual(new Set(await switchAll(scene)), new Set(["ok b"]));
  });
