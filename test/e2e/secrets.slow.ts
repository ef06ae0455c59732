/** Every server and program of a real cluster repeats each configured secret, and no reader gets to see it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import { parse, stringify } from "yaml";
import { AdminClient } from "../../src/client/admin-client.js";
import { scratchDirectory } from "../support/directories.js";
import { ECHOES, pieceOf } from "../support/echoes.js";
import { freePort } from "../support/ports.js";
import { scaled } from "../support/scale.js";
import { until } from "../support/until.js";
import { type Cluster, withCluster } from "./harness/cluster.js";
import { GROUP, WITNESSES, ZONE } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

const random = (bytes: number) => randomBytes(bytes).toString("base64url");
const SECRETS = {
  route: `${random(9)}/+"${random(9)}&`,
  tsig: randomBytes(32).toString("base64"),
  powerdns: random(18),
  variable: random(300),
  chat: random(18),
  mail: `${random(6)} ü'${random(6)}`,
  monitor: random(18),
  unused: random(18),
};
/** Each of these says `SOURCE#ROUND TEXT`, which proves that its text has arrived. */
const SOURCES = "exec http tcp monitor promote rehearse route announce powerdns chat tell mail reason".split(
  " ",
);

test("no configured secret comes back from outside text", { timeout: 1_200_000 }, async (t) => {
  const directory = scratchDirectory(t, "secrets");
  const file = (name: string, text: string): string => {
    writeFileSync(join(directory, "new"), text, { mode: 0o600 });
    renameSync(join(directory, "new"), join(directory, name));
    return join(directory, name);
  };
  const listen = async (server: Server): Promise<string> => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  };
  const planted = file("planted", "");
  const says = (source: string) => `${source}${readFileSync(planted, "utf8")}`;
  const program = (source: string, fails: boolean) => [
    "sh",
    "-c",
    `t=$(cat ${planted}); printf %s "${source}$t"; ${fails ? 'test -z "$t" || exit 2' : ""}`,
  ];
  const received: string[] = [];
  const web = `http://${await listen(
    createHttpServer((request, response) => {
      const source = request.url?.split("/")[1] ?? "";
      request.on("data", (body) => received.push(String(body)));
      const data = { resultType: "scalar", result: [0, "1"] };
      if (says(source) === "monitor") return void response.end(JSON.stringify({ status: "success", data }));
      response.statusCode = ["powerdns", "chat", "monitor"].includes(source) ? 400 : 200;
      request.on("end", () => response.end(JSON.stringify({ status: "error", error: says(source) })));
    }),
  )}`;
  const greeter = (greeting: () => string) =>
    listen(createServer((socket) => socket.on("error", () => {}).end(`${greeting()}\r\n`)));
  const tcp = await greeter(() => (says("") === "" ? "all is well" : says("tcp")));
  const smtp = await greeter(() => `554 ${says("mail")}`);

  const key = { name: "pointsman", secretFile: file("tsig", SECRETS.tsig) };
  const groups = {
    [GROUP]: {
      stability: "0s",
      promote: { exec: program("promote", false) },
      route: [
        { embedded: ZONE },
        { webhook: { url: `${web}/route`, secretFile: file("route", SECRETS.route) } },
      ],
      announce: [{ webhook: `${web}/announce` }],
    },
    broken: {
      promote: { exec: ["true"], rehearse: program("rehearse", true) },
      route: [
        { powerdns: { zone: "p.test", url: `${web}/powerdns`, secretFile: file("pdns", SECRETS.powerdns) } },
      ],
    },
    signed: { route: [{ rfc2136: { zone: "s.test", server: `127.0.0.1:${await freePort()}`, key } }] },
  };
  const login = { user: "p", secretFile: file("mail", SECRETS.mail) };
  const notify = {
    all: { webhook: { url: `${web}/all`, secretEnv: "TOKEN" }, gather: "100ms" },
    chat: { slack: { secretFile: file("chat", `${web}/chat/${SECRETS.chat}`) }, gather: "100ms" },
    tell: { exec: program("tell", true), gather: "100ms" },
    mail: { mail: { server: smtp, from: "p@example.test", to: "o@example.test", ...login } },
    unused: {
      webhook: { url: `${web}/unused`, secretFile: file("unused", SECRETS.unused) },
      events: "witness_back",
    },
  };
  const prometheus = {
    url: `${web}/monitor`,
    query: "up",
    below: 1,
    secretFile: file("monitor", SECRETS.monitor),
  };
  const checks = {
    monitor: { prometheus, interval: "1s", required: false },
    exec: { exec: program("exec", true), interval: "1s", required: false },
    http: { http: { url: `${web}/http`, expectBody: { json: "error", equals: "http" } }, required: false },
    tcp: { tcp: { address: tcp, expect: "all is well" }, required: false },
  };
  const [dashboard, metrics] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const beforeStart = async ({ configFile }: Cluster) => {
    const document = parse(readFileSync(configFile, "utf8"));
    Object.assign(document.groups[GROUP].sites.a.targets, checks);
    Object.assign(document.witnesses["w-a"], { dashboard, metrics });
    writeFileSync(configFile, stringify(document));
  };
  const options = {
    machines: ON_LOOPBACK,
    embeddedDns: true,
    groups,
    names: { broken: "www.p.test", signed: "www.s.test" },
    extra: { notify, probes: { interval: "500ms", timeout: "2s" } },
    environment: { TOKEN: SECRETS.variable },
    beforeStart,
  };

  await withCluster(options, async (cluster) => {
    await cluster.settled("w-a", "a");
    const client = new AdminClient({ address: cluster.adminAddresses });
    const checksAre = (wanted: "up" | "not up") =>
      until(`the checks are ${wanted}`, async () => {
        const report = (await client.status()).groups.find(({ group }) => group.id === GROUP);
        return report?.sites[0]?.targets.every(
          ({ required, verdict }) => required || (verdict === "up") === (wanted === "up"),
        );
      });
    const page = async (url: string): Promise<string> => {
      const response = await fetch(`http://${url}`);
      assert.equal(response.status, 200, url);
      return response.text();
    };
    const filesIn = (folder: string) =>
      readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => readFileSync(join(entry.parentPath, entry.name), "utf8"));
    const readEverything = async () => ({
      calls: JSON.stringify([
        await client.plan({ group: "broken", to: "b" }),
        await client.testNotify({ receivers: ["chat", "tell", "mail"] }),
        await Promise.all(Object.keys(groups).map((group) => client.explain({ group }))),
        await Promise.all(WITNESSES.map((id) => cluster.status(id))),
        await cluster.history("w-b"),
        await client.moves({ group: GROUP }),
        await client.getConfig(),
        await client.backup({ out: join(directory, "backup"), force: true }),
      ]),
      pages: [
        await page(`${dashboard}/api/state`),
        await page(`${dashboard}/api/history`),
        await page(`${metrics}/metrics`),
      ].join(),
      "logs and data directories": filesIn(cluster.directory).join(),
      notifications: received.join(),
      backup: readFileSync(join(directory, "backup"), "utf8"),
    });

    let round = 0;
    const plant = async (secret: string, form: string, padding: number): Promise<void> => {
      const echo = ECHOES[form]?.(secret) ?? assert.fail();
      file("planted", "");
      await checksAre("up");
      // In letters, because a fault whose text differs only in digits keeps its first text.
      const mark = `#${String(++round).replace(/\d/g, (digit) => "abcdefghij".charAt(Number(digit)))} `;
      file("planted", `${mark}${". ".repeat(padding / 2)}${echo} end`);
      await checksAre("not up");
      const to = round % 2 === 1 ? "b" : "a";
      await cluster.switchover("w-a", to, `reason${mark}${echo.length < 480 ? echo : ""}`);
      await cluster.settled("w-a", to);
      const leaks = new Set<string>();
      await until("every source has been quoted", async () => {
        const places = await readEverything();
        for (const [place, text] of Object.entries(places)) {
          const piece = pieceOf(echo, text);
          const at = piece === undefined ? -1 : text.indexOf(piece);
          if (at >= 0) leaks.add(`${place}: ${text.slice(Math.max(0, at - 200), at + 40)}`);
        }
        assert.deepEqual(
          SOURCES.filter((source) => !places.calls.includes(`${source}${mark}`)),
          [],
        );
        return true;
      });
      assert.deepEqual([...leaks], []);
    };
    // Quotes are cut at 60, 160, 200, 280 and about 1,000 characters, so these put the secret across a cut.
    const paddings = fc.constantFrom(0, 36, 136, 176, 256, 970, 990);
    for (const [name, secret] of Object.entries(SECRETS).reverse())
      await t.test(name, () =>
        fc.assert(
          fc.asyncProperty(fc.constantFrom(...Object.keys(ECHOES)), paddings, (form, padding) =>
            plant(secret, form, padding),
          ),
          { numRuns: scaled(5), endOnFailure: true },
        ),
      );
  });
});
