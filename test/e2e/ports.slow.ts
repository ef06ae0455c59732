/**
 * The fence covers the service, not only its health check. Each web host has nginx on port 80, the checked application,
 * and other programs. A client outside the sites tries every port, by TCP and UDP.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { parse } from "yaml";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, NAME } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import type { Terminal } from "./harness/lab/terminal.js";
import { invitationOf } from "./harness/lab/transcript.js";

const FILE = "/etc/pointsman/agent.yaml";
/** Answers at the ports that it is given. SIGHUP switches HTTP/3 on. */
const SERVER = `const serve = (word) => {
  const [, host, port, udp] = /^(?:(.*):)?(\\d+)(\\/udp)?$/.exec(word);
  if (!udp) return require("http").createServer((_, response) => response.end("ok")).listen(+port, host);
  const socket = require("dgram").createSocket("udp4").bind(+port);
  socket.on("message", (_, from) => socket.send("ok", from.port, from.address));
};
process.argv.slice(2).forEach(serve);
if (process.env.LISTEN_FDS) require("http").createServer((_, response) => response.end("ok")).listen({ fd: 3 });
process.on("SIGHUP", () => serve("8080/udp"));`;
const UNITS = {
  app: "8080 7000/udp 0/udp 127.0.0.1:8090",
  api: "443 443/udp 9443",
  proxy: "8443",
  exporter: "9100",
  "redis-server": "6380",
  ssh: "2222",
};
/** Prints the destinations that answer, such as "10.1.0.10 443/udp". */
const CLIENT = `Promise.all(process.argv.slice(1).map((to) => new Promise((done) => {
  const [host, port, udp] = to.split(/[ /]/);
  const answered = () => done(console.log(to));
  setTimeout(done, 2000);
  if (!udp) return http.get({ host, port }, answered).on("error", done);
  const socket = dgram.createSocket("udp4").on("message", answered).on("error", done);
  socket.connect(+port, host, () => socket.send("hello"));
}))).then(() => process.exit())`;

async function startPrograms(host: Machine): Promise<void> {
  host.write("/srv/serve.cjs", SERVER);
  const services = Object.entries(UNITS).map(([name, ports]) => [
    `${name}.service`,
    `[Service]\nExecStart=/usr/lib/pointsman/node/bin/node /srv/serve.cjs ${ports}`,
  ]);
  await host.addUnits({ ...Object.fromEntries(services), "app.socket": "[Socket]\nListenStream=8081" });
  await host.run(`systemctl start app.socket; systemctl start ${Object.keys(UNITS).join(" ")}`);
}

test(
  "a service's ports answer at one site only, through later listeners and further groups",
  {
    skip: skipLab(),
    timeout: 600_000,
  },
  (t) =>
    Lab.with({ service: NAME, machines: ["c"], everyMs: 100, ttl: 1 }, async (lab) => {
      const [c, a, b] = [lab.machine("c"), lab.machine("web-a"), lab.machine("web-b")];
      await Promise.all([a, b].map(startPrograms));
      const client = lab.addClientMachine();
      /** Waits until each port is answered by exactly these sites. */
      const answered = (expected: Record<string, string>): Promise<unknown> =>
        until("the client sees that", async () => {
          const cases = Object.entries(expected).flatMap(([sites, ports]) =>
            ports.split(" ").flatMap((port) =>
              (["a", "b"] as const).map((site) => ({
                to: `${MACHINES[`web-${site}`][0]} ${port}`,
                isOpen: sites.includes(site),
              })),
            ),
          );
          const child = client.spawnClient(process.execPath, ["-e", CLIENT, ...cases.map(({ to }) => to)]);
          const [said] = await Promise.all([text(child.stdout ?? assert.fail()), once(child, "close")]);
          assert.deepEqual(
            said.trim().split("\n").sort(),
            cases.flatMap(({ to, isOpen }) => (isOpen ? to : [])).sort(),
          );
          return true;
        });
      const type = (host: Machine, line: string, answer = ""): Terminal =>
        host.type(line, (prompt) => (prompt === "> " ? answer : prompt.includes("[y/N]") ? "y" : undefined));
      const portsOf = (host: Machine, group: string): unknown => parse(host.read(FILE)).groups[group].ports;
      const standby = `--standby ${MACHINES["web-b"][0]}`;
      /** Returns what each host's `join` has said. */
      const add = async (name: string, flags: string): Promise<string[]> => {
        lab.point(MACHINES["web-a"][0], `${name}.example.com`);
        const adding = type(c, `pointsman add ${name}.example.com ${standby} --name ${name} ${flags}`);
        const said: string[] = [];
        for (const [at, host] of [a, b].entries())
          said.push(await type(host, await invitationOf(adding, at)).succeeds());
        await adding.succeeds();
        return said;
      };
      const enable = (group: string): Promise<unknown> =>
        until(`${group} is enabled`, () => type(c, `pointsman enable ${group}`).succeeds(), {
          everyMs: 1000,
        });
      const FENCED = "80 443 443/udp 7000/udp 8080 8081 8443 9443";

      await act(
        t,
        "a standby whose service is stopped waits for the serving host, and then gets its fence",
        async () => {
          await answered({ ab: `${FENCED} 2222 6380 9100` });
          await type(
            c,
            `pointsman init ${NAME} --check :8080/health ${standby} --key-file tsig.key --cluster shop --site none`,
          ).succeeds();
          await c.shows("status", /served by a/);
          await b.run("systemctl stop app.socket app proxy api");
          const late = c.type("pointsman invite agent --site b");
          const line = await invitationOf(late);
          await assert.rejects(
            b.run(`${line} </dev/null`),
            /nothing listens on port 8080 here.*site a join first/,
          );

          const first = c.type("pointsman invite agent --site a");
          const asked = await type(a, await invitationOf(first), "8443").succeeds();
          assert.match(asked, /listens on:\n +8443 \(proxy.service\)\n +9100 \(exporter.service\)\nWhich/);
          assert.match(asked, /replication may use them:\n +6380 \(redis-server.service\)/);
          assert.deepEqual(portsOf(a, "shop"), {
            tcp: [8080, 8443],
            assumed: [80, 443, "443/udp", "7000/udp", 8081, 9443],
            open: [6380, 9100],
            allow: ["witnesses"],
            refuse: "reset",
          });
          await b.run(
            "systemd-run --quiet --unit=extra /usr/lib/pointsman/node/bin/node /srv/serve.cjs 9200",
          );
          await answered({ b: "9200" });
          assert.match(
            await b.run(`${line} </dev/null`),
            /there is no terminal.*:\n +9200 \(extra.service\)/,
          );
          await Promise.all([first.succeeds(), late.succeeds()]);
          assert.deepEqual(portsOf(b, "shop"), portsOf(a, "shop"));
          await b.run("systemctl start app.socket; systemctl start app proxy api");
        },
      );
      await act(t, "only the primary answers at the service's ports, and both at the others", async () => {
        await enable("shop");
        await c.shows("status", /ready: would fail over to b/);
        await answered({ a: FENCED, ab: "2222 6380 9100" });
        await lab.undisturbed("a");
      });
      await act(t, "another group takes over the ports that were fenced by default", async () => {
        for (const said of await add("api", "--check 443"))
          assert.match(
            said,
            /Port 443, 443\/udp, 9443 moves to api.*open at every site until `pointsman enable api`/,
          );
        await answered({ a: "80 8080", ab: "443 443/udp 9443" });
        await enable("api");
        await answered({ a: FENCED });
        await lab.undisturbed("a");
      });
      await act(
        t,
        "HTTP/3 makes the group not ready, is not shut unasked, and stops no failover",
        async () => {
          for (const host of [a, b]) await host.run("systemctl kill --signal HUP app");
          await c.shows(
            "status shop",
            /NOT READY.*app.service listens on port 8080\/udp.*write\s+`udp:\s+\[8080\]`/is,
          );
          await answered({ ab: "8080/udp" });
          await a.run("systemctl stop app.socket app");
          await lab.servedBy("b");
          await a.run("systemctl start app.socket; systemctl start app");
          await answered({ b: "80 7000/udp 8080 8081 8443", a: "443 443/udp 9443" });
        },
      );
      await act(t, "the line in the message mends it, and no client notices the reload", async () => {
        // SIGHUP would end a program that is still starting.
        await until("the program runs", () => a.run("curl -fs 127.0.0.1:8090"));
        await a.run("systemctl kill --signal HUP app");
        await answered({ ab: "8080/udp" });
        for (const host of [a, b]) {
          host.write(FILE, host.read(FILE).replace(/^( +)tcp:.*8080/m, "$1udp: [8080]\n$&"));
          await host.run("systemctl reload pointsman-agent");
        }
        await answered({ b: "8080/udp" });
        await c.shows("status shop", /ready: would fail over to a/);
        await lab.undisturbed("b");
      });
      await act(t, "a group without agents gets its port too", async () => {
        for (const said of await add("static", "--check 80 --stateless"))
          assert.match(said, /Port 80 moves to static.*open at every site from now on/);
        await answered({ ab: "80", b: "8080" });
        await c.shows("status shop", /ready: would fail over to a/);
      });
    }),
);
