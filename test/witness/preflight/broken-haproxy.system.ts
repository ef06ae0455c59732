/** Broken prerequisites at a real HAProxy: either the check names the fault, or the failover moves every client. */
import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, type TestContext } from "node:test";
import { skipHaproxy, startHaproxy } from "../../support/haproxy.js";
import { until } from "../../support/until.js";
import { actuatorOf, CLOSED_ADDRESS, configureRoutes, order } from "../steps/fixture.js";
import { table, webServer } from "./table.js";

const CLOSED_PORT = CLOSED_ADDRESS.split(":")[1];

async function start(t: TestContext) {
  const [a, b, sorry] = [
    await webServer(t, "a"),
    await webServer(t, "b"),
    await webServer(t, "sorry", "127.0.0.2"),
  ];
  const haproxy = await startHaproxy({
    servers: { a1: a.address, b1: b.address },
    serverWords: "check inter 200ms disabled",
  });
  t.after(() => haproxy.close());
  const route = `[{ haproxy: { socket: ${haproxy.socket}, backend: shop, servers: { a: a1, b: b1 } } }]`;
  const config = configureRoutes(route);
  const file = join(dirname(haproxy.path), "haproxy.cfg");
  const edit = async (from: string | RegExp, to: string) =>
    writeFile(file, (await readFile(file, "utf8")).replace(from, to));
  /** Changes haproxy.cfg, restarts, and repeats the last switch as the leader would. */
  const load = async (from: string | RegExp, to: string): Promise<void> => {
    await edit(from, to);
    await haproxy.restart();
    await actuatorOf(t, config).actuator.run(order(config, "route", { to: "a" }));
  };
  const visit = async (cookie = "") =>
    (await fetch(`http://${haproxy.front}/`, { headers: { cookie } })).text();
  return { config, route, haproxy, a, b, sorry, edit, load, visit };
}

type Lab = Awaited<ReturnType<typeof start>>;

async function allReachB({ visit }: Lab): Promise<void> {
  for (let client = 0; client < 6; client++) assert.equal(await visit("site=a1"), "b");
}

function withCookies({ load, a, b }: Lab, more = ""): Promise<void> {
  const servers = `  server a1 ${a.address} cookie a1\n  server b1 ${b.address} cookie b1\n`;
  return load(/ {2}server a1.*/s, `  mode http\n  cookie site insert\n  ${more}\n${servers}`);
}

describe("haproxy", { skip: skipHaproxy(), concurrency: 4 }, () => {
  table("HAProxy", start, {
    "an unlisted server": {
      breaks: ({ load, a }) => load(/$/, `  server old ${a.address}\n`),
      stops: /^route_bypassed.* old/,
    },
    "an unlisted server that is down at the moment": {
      breaks: async ({ load, haproxy }) => {
        await load(/$/, `  server old ${CLOSED_ADDRESS} check inter 100ms\n`);
        await until("it is down", async () => (await haproxy.command("show stat")).includes("DOWN"));
      },
      stops: /^route_bypassed.* old/,
    },
    "unlisted servers that get no traffic": {
      breaks: ({ load, a, sorry }) =>
        load(
          /$/,
          `  server off ${a.address} disabled\n  server idle ${a.address} weight 0\n  server sorry ${sorry.address} backup\n`,
        ),
      after: allReachB,
    },
    "an unlisted backup server at the old site": {
      breaks: ({ load, a }) => load(/$/, `  server old ${a.address} backup\n`),
      warns: /^route_bypassed.* old/,
      after: allReachB,
    },
    "an unlisted backup server ahead of a standby that is a backup too": {
      breaks: ({ load, sorry }) =>
        load(/( {2}server b1.*)/, `  server sorry ${sorry.address} backup\n$1 backup`),
      stops: /^route_bypassed.* sorry/,
    },
    "an unlisted backup server behind a standby that is a backup too": {
      breaks: ({ load, sorry }) =>
        load(/( {2}server b1.*)/, `$1 backup\n  server sorry ${sorry.address} backup`),
      after: allReachB,
    },
    "a standby with a wrong port": {
      breaks: ({ load, b }) => load(b.address, CLOSED_ADDRESS),
      stops: /^haproxy_not_ready.*b1 .*refuse/,
    },
    "a standby with a wrong check port": {
      breaks: ({ load }) => load(/(server b1.*)/, `$1 port ${CLOSED_PORT}`),
      stops: /^haproxy_not_ready.*b1 .*refuse/,
    },
    "a standby that listens only after promote": {
      breaks: async (lab) => {
        await lab.load(lab.b.address, `127.0.0.3:${lab.a.port}`);
        lab.config = configureRoutes(`${lab.route}\n    promote: { exec: ["true"] }`, "1s");
      },
      mayPass: "that is up to the hook",
    },
    "a standby with weight 0": {
      breaks: ({ load }) => load(/(server b1 \S+).*/, "$1 weight 0"),
      stops: /^haproxy_not_ready.*weight 0/,
    },
    "a stick table": {
      breaks: async ({ load, visit }) => {
        await load(/$/, "  stick-table type ip size 10\n  stick on src\n");
        assert.equal(await visit(), "a");
      },
      after: allReachB,
    },
    "persistence by cookie": { breaks: (lab) => withCookies(lab), after: allReachB },
    "forced persistence that is in use": {
      breaks: async (lab) => {
        await withCookies(lab, "option persist");
        await until("b1 has been in maintenance for some seconds", async () =>
          /lastchg.*:([4-9]|\d\d+)$/m.test(await lab.haproxy.command("show stat shop 4 2 typed")),
        );
        assert.equal(await lab.visit("site=b1"), "b");
      },
      warns: /^route_bypassed.*b1.*option persist/,
    },
    "a socket without the admin level": {
      breaks: ({ load }) => load(/level admin/g, "level operator"),
      stops: /^haproxy_refused/,
    },
    "a socket at another port": {
      breaks: ({ edit, haproxy }) => edit(/.*ipv4@.*/, "").then(haproxy.restart),
      stops: /^haproxy_unreachable/,
    },
    "a renamed server": { breaks: ({ load }) => load("server b1", "server b2"), stops: /^haproxy_no_server/ },
    "a broken haproxy.cfg that is not loaded": {
      breaks: ({ edit }) => edit("backend", "nonsense"),
      after: allReachB,
    },
    "another group's epoch": {
      breaks: ({ haproxy }) =>
        haproxy.command(
          "experimental-mode on; set var proc.pointsman_shop str(epoch=3\\ site=b\\ group=other)",
        ),
      stops: /^foreign_change/,
    },
  });
});
