/** The guided `init` on a host of its own, with a real BIND and real web servers. */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { parse } from "yaml";
import { ADVICE_CODES } from "../../src/schema/advice-codes.js";
import { accept } from "../config/fixture.js";
import { Host } from "../e2e/harness/tickets/host.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { selfSigned } from "../support/https-server.js";
import {
  digShort,
  type NameServer,
  skipNameServer,
  startNameServer,
  type TestKey,
  testKey,
} from "../support/name-servers.js";
import { NetLab, skipWithoutNetns } from "../support/netns.js";
import { until } from "../support/until.js";
import { MAIN } from "./command.js";

/** Over TLS it answers only with the right Host and SNI. Nothing listens at 127.0.0.9. */
const WEB = `
const answer = (ok) => (request, response) => response.writeHead(ok(request) ? 200 : 404).end();
const isNamed = ({ url, headers, socket }) => url === "/healthz" && headers.host === socket.servername;
for (const host of ["127.0.0.2", "127.0.0.3", "127.0.0.4", "::1"]) {
  https.createServer(JSON.parse(process.argv[1]), answer(isNamed)).listen(443, host);
  http.createServer(answer(({ url }) => url === "/")).listen(80, host);
}
setImmediate(() => console.log("listening"));`;

const RECORDS = [
  "www 300 A 127.0.0.2",
  "many A 127.0.0.2",
  "many A 127.0.0.4",
  "many AAAA ::1",
  "alias.deep CNAME www",
  "spare A 127.0.0.3",
  "used A 127.0.0.2",
  '_pointsman.used TXT "epoch=3 site=a group=shop"',
  "*.wild A 127.0.0.2",
];
const WAITING = /Waiting for you.*\n +(.*)\n/;
const FLAGS = "--standby 127.0.0.3 --key-file good.key";
const UID = 4711;

interface Started {
  readonly child: ChildProcess;
  output: string;
  exit?: number | null;
}

describe("pointsman init NAME", { skip: skipWithoutNetns() || skipNameServer("bind") }, () => {
  let [directory, count] = ["", 0];
  let [lab, host, bind] = [] as unknown as [NetLab, Host, NameServer];
  const inside = (): string[] => ["ip", "netns", "exec", lab.namespace(1)];

  function spawn(...words: string[]): Started {
    const child = host.spawn(["env", "-C", directory, ...words], {
      env: { NODE_EXTRA_CA_CERTS: join(directory, "web.crt") },
    });
    const started: Started = { child, output: "" };
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (started.output += text));
    child.on("close", (exit) => Object.assign(started, { exit }));
    return started;
  }

  /** Until it ends, or waits for the witness. */
  async function sh(line: string, input = ""): Promise<Started> {
    const started = spawn("sh", "-c", `umask 077; exec ${line}`);
    started.child.stdin?.end(input);
    await until(line, () => started.exit !== undefined || WAITING.test(started.output));
    return started;
  }

  async function written(words: string, input?: string) {
    const out = join(directory, `out-${count++}`);
    const { child, output } = await sh(`pointsman init ${words} --cluster shop --out ${out}`, input);
    child.kill();
    assert.match(output, WAITING);
    const text = readFileSync(join(out, "pointsman.yaml"), "utf8");
    assert.deepEqual(accept(text).warnings, []);
    assert.equal(existsSync(join(out, "pointsman-tls/agent-a")), false);
    return { output, group: parse(text).groups.shop };
  }

  before(async () => {
    directory = temporaryDirectory("init");
    chmodSync(directory, 0o755);
    const write = (name: string, text: string): void => writeFileSync(join(directory, name), text);
    lab = NetLab.create({ sites: 1 });
    mkdirSync(join(directory, "above-etc"));
    write("above-etc/resolv.conf", "nameserver 127.0.0.1\n");
    write("above-etc/passwd", `root:x:0:0::/:/bin/sh\npointsman:x:${UID}:${UID}::/:/bin/false\n`);
    host = await Host.boot(lab, 1, directory);
    host.install(join(MAIN, "../../../.."));
    const [key, reader] = [testKey("failover", "hmac-sha512"), testKey("reader")];
    bind = await startNameServer("bind", {
      port: 53,
      argvPrefix: inside(),
      records: RECORDS,
      key,
      otherKeys: [reader],
    });
    const printed = ({ name, algorithm, secret }: TestKey): string =>
      `key "${name}" {\n\talgorithm ${algorithm};\n\tsecret "${secret.toString("base64")}";\n};\n`;
    write("good.key", printed(key));
    write("reader.key", printed(reader));
    write("wrong.key", printed(testKey("failover", "hmac-sha512")));
    write("bare.key", key.secret.toString("base64"));
    const pair = await selfSigned(["www.example.test"]);
    write("web.crt", pair.cert);
    const web = spawn(process.execPath, "-e", WEB, JSON.stringify(pair));
    await until("the web servers listen", () => web.output.includes("listening"));
  });

  after(async () => {
    host.kill();
    await bind.close();
    lab.destroy();
    removeDirectory(directory);
  });

  test("keeps all records of a name, and finds the algorithm of a bare secret", async () => {
    const { group } = await written("many.example.test", "\n127.0.0.3, 2001:DB8:0::3\nbare.key\nfailover\n");
    assert.deepEqual(group.sites.a.records["many.example.test"], {
      A: ["127.0.0.2", "127.0.0.4"],
      AAAA: "::1",
    });
    assert.deepEqual(group.sites.b.records["many.example.test"], { A: "127.0.0.3", AAAA: "2001:db8::3" });
    assert.equal(group.sites.a.targets.service.any.length, 2);
    assert.equal(group.route[0].rfc2136.key.algorithm, "hmac-sha512");
  });

  test("asks for each of three sites, and invites no tie-breaker", async () => {
    const init = await sh(
      "pointsman init www.example.test --sites a,b,c --out three",
      "\n127.0.0.3\n127.0.0.4\ngood.key\nshop\nc\n",
    );
    const witness = spawn("sh", "-c", `exec ${WAITING.exec(init.output)?.[1] ?? assert.fail(init.output)}`);
    await until("init ends", () => init.exit !== undefined);
    witness.child.kill();
    await until("the witness ends", () => witness.exit !== undefined);
    assert.deepEqual(init.output.match(/(?<=invite witness ).*?(?=--dir)/g), ["--site a ", "--site b "]);
    const { groups } = parse(readFileSync(join(directory, "three/pointsman.yaml"), "utf8"));
    assert.deepEqual(groups.shop.sites.c.records, { "www.example.test": { A: "127.0.0.4" } });
  });

  test("fences a name, unless its service stores nothing", async () => {
    assert.deepEqual((await written(`www.example.test ${FLAGS}`)).group.fence, { agent: { requests: "2s" } });
    assert.equal((await written(`www.example.test ${FLAGS} --stateless`)).group.fence, "none");
  });

  test("keeps an alias an alias", async () => {
    const { group } = await written(
      "alias.deep.example.test --standby spare.example.test --key-file good.key",
    );
    assert.deepEqual(group.sites.a.records, { "alias.deep.example.test": { CNAME: "www.example.test" } });
    assert.equal(group.route[0].rfc2136.zone, "example.test");
  });

  test("asks for both sites of a new name, and does not create it", async () => {
    const { group, output } = await written("db.example.test", "127.0.0.2\n80\n127.0.0.3\ngood.key\n");
    assert.match(output, /has no records yet/);
    assert.deepEqual(group.sites.b.targets.service, { tcp: "127.0.0.3:80" });
    assert.deepEqual(digShort(bind, "db.example.test", "ANY", inside()), []);
  });

  test("fences a virtual address with agents, and checks it as a client", async () => {
    const { group } = await written("127.0.0.4/24 --serving 127.0.0.2 --standby 127.0.0.9 --despite-checks");
    assert.deepEqual(
      [group.fence, group.client, group.route],
      [{ agent: { requests: "2s" } }, { http: "http://127.0.0.4/" }, undefined],
    );
  });

  test("asks for a server that no resolver knows, and reads the view that the key sees", async (t) => {
    const zone = { zone: "hidden.test", records: ["@ A 127.0.0.2"], withoutKey: ["@ A 127.0.0.4"] };
    const hidden = await startNameServer("bind", { ...zone, argvPrefix: inside(), key: bind.key });
    t.after(() => hidden.close());
    const { group, output } = await written(`hidden.test ${FLAGS}`, `${hidden.address}\n`);
    assert.match(output, /No zone for hidden.test is known/);
    assert.deepEqual(group.sites.a.records, { "hidden.test": { A: "127.0.0.2" } });
  });

  test("says what is wrong, and writes nothing", async () => {
    for (const [words, expected] of [
      ["www.example.test", /--standby <addresses> is missing/],
      [`www.example.test ${FLAGS} --host 10.9.9.9`, /not an address of this machine/],
      ["www.example.test --serving 127.0.0.3 --standby 127.0.0.4", /none of the sites/],
      [`www.example.test ${FLAGS} --sites a,b,c`, /--standby <addresses> is missing .*site c/],
      ["www.example.test --serving 10.0.1.1", /serves at site a .*CA's key.*tie-breaker.*--dir/],
      ["www.example.test --sites a,b,c --standby 127.0.0.4 --standby 127.0.0.4", /Site b has that/],
      [
        "127.0.0.9/24 --sites a,b,c --serving 127.0.0.2 --standby 127.0.0.3 --standby 127.0.0.4 --site none",
        /one of a, b, c/,
      ],
      ["many.example.test --standby 127.0.0.4", /points to both sites/],
      [`x.wild.example.test ${FLAGS}`, /wildcard/],
      [`used.example.test ${FLAGS}`, /^pointsman: another cluster.*_pointsman.used.example.test TXT/m],
    ] as const) {
      const { exit, output } = await sh(`pointsman init ${words} --out refused`);
      assert.match(output, expected);
      assert.deepEqual([exit, existsSync(join(directory, "refused"))], [2, false]);
    }
  });

  test("makes no CA on a host of the service, unless told where to keep it", async () => {
    const files =
      "pointsman init 10.0.1.9/24 --witnesses 127.0.0.2,127.0.0.3,127.0.0.4 --serving 10.0.1.1 --standby 127.0.0.3 --check 80 --despite-checks --out own";
    assert.match((await sh(files)).output, /must not keep the CA's key/);
    assert.equal((await sh(`${files} --dir stick`)).exit, 0);
    assert.match((await sh("pointsman tls init own/pointsman.yaml")).output, /must not keep the CA's key/);
    const hasKey = (folder: string): boolean => existsSync(join(directory, folder, "ca.key"));
    assert.deepEqual(["stick", "own/pointsman-tls", "pointsman-tls"].map(hasKey), [true, false, false]);
  });

  test("writes no files for a machine on which a cluster runs", async () => {
    const witness = spawn(
      "node",
      "-e",
      'net.createServer().listen(7401, "127.0.0.4", () => console.log("up"))',
    );
    await until("it listens", () => witness.output.includes("up"));
    const { output } = await sh(
      "pointsman init 10.0.1.9/24 --witnesses 127.0.0.2,127.0.0.3,127.0.0.4 --serving 127.0.0.2 --standby 127.0.0.3 --check 80 --out second",
    );
    witness.child.kill();
    assert.match(output, /already listens at 127.0.0.4:7401.*pointsman add/s);
    assert.equal(existsSync(join(directory, "second")), false);
  });

  test("at a terminal: asks again, survives an interruption, and leaves an observing cluster without a warning", async () => {
    const typed = spawn("script", "-qec", "umask 077; pointsman init", "/dev/null");
    const answers = [
      "www.example.test",
      "/nothing",
      "",
      "127.0.0.9",
      "127.0.0.3",
      "wrong.key",
      "reader.key",
      "good.key",
      "shop",
      "",
      "worker",
      "",
      "10.0.1.1",
    ];
    for (const [at, answer] of answers.entries()) {
      await until(`the question before ${answer}`, () => typed.output.split("\n> ").length > at + 1);
      typed.child.stdin?.write(`${answer}\n`);
    }
    await until("it waits for the witness", () => typed.output.includes("Waiting for you"));
    typed.child.stdin?.write("\u0003");
    await until("it is interrupted", () => typed.exit !== undefined);
    assert.match(
      typed.output,
      /TTL 300.*\[https:\/\/www.example.test\/healthz\].*404.*refused.*BADSIG.*REFUSED.*may update/s,
    );
    const etc = (name: string): string => host.outside(`/etc/pointsman/${name}`);
    const authority = readFileSync(etc("pointsman-tls/ca.key"), "utf8");
    rmSync(etc("tls"), { recursive: true });

    const again = await sh("pointsman init www.example.test");
    const files = ["pointsman.yaml", "tls", "tls/witness.key", "tsig.key", "pointsman-tls"].map((name) =>
      statSync(etc(name)),
    );
    assert.deepEqual(
      files.map(({ uid, mode }) => `${uid} ${(mode & 0o777).toString(8)}`),
      ["0 644", "0 755", `${UID} 600`, `${UID} 600`, "0 700"],
    );
    // As root, since other users may be unable to run this Node.js.
    const witness = spawn("sh", "-c", WAITING.exec(again.output)?.[1]?.replace(/.* -- /, "") ?? "");
    await until("init ends", () => again.exit !== undefined);
    assert.equal(again.exit, 0, again.output);
    assert.match(again.output, /invite witness --site b.*invite agent --site a.*invite agent --site b/s);
    assert.match(readFileSync(etc("pointsman.yaml"), "utf8"), /agent: \{ requests: 2s, stop: 20s \}/);
    assert.match((await sh("pointsman config history")).output, /version 1 is in force/);
    const check = await sh("pointsman config check /etc/pointsman/pointsman.yaml --witness w-a --json");
    const { errors, warnings } = JSON.parse(check.output);
    assert.deepEqual([errors, warnings], [[], []]);
    assert.equal(JSON.parse((await sh("pointsman init www.example.test --json 2>&-")).output).witness, "w-a");
    assert.match((await sh(`pointsman init spare.example.test ${FLAGS}`)).output, /already set up/);
    assert.equal(readFileSync(etc("pointsman-tls/ca.key"), "utf8"), authority);
    assert.deepEqual(digShort(bind, "www.example.test", "ANY", inside()), ["127.0.0.2"]);
    assert.deepEqual(digShort(bind, "_pointsman.www.example.test", "TXT", inside()), []);
    const allow = spawn(
      "script",
      "-qec",
      "umask 077; pointsman config allow /etc/pointsman/chat.url",
      "/dev/null",
    );
    await until("it asks for the secret", () => allow.output.includes("not shown"));
    allow.child.stdin?.write("http://127.0.0.2/\r");
    await until("it has saved the secret", () => allow.exit !== undefined);
    assert.doesNotMatch(allow.output, /127\.0\.0\.2/);
    assert.deepEqual([statSync(etc("chat.url")).uid, statSync(etc("pointsman-local.yaml")).uid], [UID, 0]);
    assert.match((await sh("pointsman notify add webhook --name chat")).output, /from w-a +ok/);
    // Other warnings depend on this machine: its Node.js, and its load.
    for (const code of Object.keys(ADVICE_CODES)) assert.ok(!witness.output.includes(`"${code}"`), code);
  });
});
