/** `pointsman init` and `pointsman tls`: what they write passes the checks, and is never lost. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { chmodSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { checkConfig } from "../../src/cli/check/config.js";
import { loadAgentConfig } from "../../src/config/agent-file.js";
import { USAGE } from "../../src/io/tls/verify.js";
import { accept } from "../config/fixture.js";
import { folder, INIT } from "./setup-fixture.js";

test("a virtual address gets agents, and only its owner can read a key", async (t) => {
  const { at, run, read } = folder(t);
  const lines = await run(`${INIT} --move 10.50.0.10/24`);
  execFileSync("sh", ["-n"], { input: lines });
  assert.match(lines, /pointsman-tls\/agent-b .* ssh root@10.2.0.10 /);
  assert.doesNotMatch(lines, /ca\.key/);
  const agent = await loadAgentConfig(at("agent-b.yaml"));
  assert.equal(agent.kind === "accepted" && agent.config.tls?.mode, "require");
  assert.equal(agent.kind === "accepted" && agent.config.listen, "10.2.0.10:7404");
  // It may accept other agents, but names no host for which a client could take it.
  const { keyUsage, subjectAltName } = new X509Certificate(read("pointsman-tls/agent-b/agent.crt"));
  assert.deepEqual([keyUsage, subjectAltName], [[USAGE.server, USAGE.client], "URI:spiffe://shop/agent/b"]);
  await run("tls issue viewer ben");
  for (const key of ["ca.key", "w-a/witness.key", "viewer-ben.pem"])
    assert.equal(statSync(at(`pointsman-tls/${key}`)).mode & 0o077, 0, key);
});

test("each of several sites gets a witness and an agent, and only an even number a tie-breaker", async (t) => {
  const { run, read } = folder(t);
  for (const places of [
    ["a", "b", "c"],
    ["a", "b", "c", "d", null],
  ]) {
    const sites = places.filter((site) => site !== null);
    const [hosts, services] = [
      places.map((_, at) => `10.${at}.0.5`),
      sites.map((_, at) => `10.${at}.0.10:80`),
    ];
    const out = sites.join("");
    const lines = await run(
      `init --cluster shop --witnesses ${hosts} --services ${services} --sites ${sites} --move 10.50.0.10/24 --out ${out}`,
    );
    const { config, warnings } = accept(read(`${out}/pointsman.yaml`));
    assert.deepEqual(
      config.witnesses.map(({ id, site }) => [id, site]),
      places.map((site) => [`w-${site ?? "e"}`, site]),
    );
    assert.deepEqual(
      config.groups[0]?.sites.map(({ site }) => site),
      sites,
    );
    assert.deepEqual(
      warnings.filter(({ code }) => /witnesses|majority/.test(code)),
      [],
    );
    assert.match(lines, /ssh root@10.2.0.10 .*agent-c.yaml/);
    assert.equal(lines.match(/systemctl enable/g)?.length, places.length + sites.length);
  }
});

test("the questions follow the number of sites", async (t) => {
  const { run, read } = folder(t);
  const typed = "shop\na b c\nw1 w2 w3\n10.1.0.10:80 10.2.0.10:80";
  assert.match(await run("init", 2, typed), /--services .* Give 3 values: one each for sites a, b and c\./);
  await run("init", 0, `${typed} 10.3.0.10:80\nwww.example.com`);
  assert.match(read("pointsman.yaml"), /A: 10.3.0.10/);
});

test("lists that do not fit the sites are refused", async (t) => {
  const { at, run } = folder(t);
  for (const [flags, expected] of [
    ["--sites a", /Give 2 to 15 names/],
    ["--sites a,b,A", /different values/],
    ["--sites a,b,c", /--services does not match --sites. Give 3 values/],
    ["--sites a,b,c,d", /--witnesses .* Give 5 values: .*, then one elsewhere/],
    ["--addresses 10.1.0.1,10.2.0.1,10.3.0.1", /--addresses .* Give 2 values/],
  ] as const)
    assert.match(await run(`${INIT} --move www.example.com ${flags}`, 2), expected);
  assert.match(await run("import keepalived.conf --sites a,b,c", 2), /takes two names/);
  assert.match(await run("import keepalived.conf --witnesses w1,w2", 2), /Give 3 values/);
  assert.deepEqual(readdirSync(at("")), []);
});

test("what is missing or wrong is named, and nothing is written", async (t) => {
  const { at, run } = folder(t);
  assert.match(await run(INIT, 2, ""), /--move <what> is missing/);
  assert.match(await run(`${INIT} --move 10.50.0.10`, 2), /with its prefix/);
  assert.match(
    await run(`${INIT} --move www.example.com --name-server ns --zone example.org`, 2),
    /not yield a valid configuration/,
  );
  assert.match(await run("tls issue viewer ben", 2), /ca.key does not exist: .*give --dir/);
  assert.deepEqual(readdirSync(at("")), []);
});

test("no key is overwritten but by `renew`, which keeps the hosts and leaves people alone", async (t) => {
  const { run, read } = folder(t);
  await run(`${INIT} --move www.example.com`);
  const kept = (): string[] => ["ca.key", "admin-anna.pem"].map((name) => read(`pointsman-tls/${name}`));
  const certificate = (): X509Certificate => new X509Certificate(read("pointsman-tls/w-b/witness.crt"));
  const [before, old] = [kept(), certificate()];
  for (const line of [`${INIT} --move www.example.com`, "tls init pointsman.yaml", "tls issue admin anna"])
    assert.match(await run(line, 1), /\[file_exists\]/);
  await run("tls renew");
  assert.deepEqual(kept(), before);
  assert.equal(certificate().subjectAltName, old.subjectAltName);
  assert.equal(certificate().publicKey.equals(old.publicKey), false);
});

test("`config check` validates the mode and, with --witness, the files", async (t) => {
  const { at, run, read } = folder(t);
  await run(`${INIT} --move www.example.com`);
  const codes = async (tls: string, witness?: string): Promise<string[]> => {
    writeFileSync(at("other.yaml"), read("pointsman.yaml").replace("tls: {}", tls));
    const { errors, warnings } = await checkConfig(at("other.yaml"), {
      probeRtt: false,
      ...(witness && { witness }),
    });
    return [...errors, ...warnings]
      .map(({ code }) => code)
      .filter((code) => /tls|certificate|expired/.test(code));
  };
  const own = `tls: { directory: ${at("pointsman-tls/w-a")} }`;
  assert.deepEqual([await codes(""), await codes("tls: off")], [[], ["no_tls"]]);
  assert.deepEqual(await codes("tls: { mode: prefer, expired: refuse }"), ["tls_prefer", "expired_refused"]);
  assert.deepEqual(await codes(own, "w-a"), []);
  assert.deepEqual(await codes(own, "w-b"), ["tls_files"]);
  await run("tls renew witness/w-a --days 3 --host elsewhere");
  assert.deepEqual(await codes(own, "w-a"), ["certificate_expires", "certificate_hosts"]);
  chmodSync(at("pointsman-tls/w-a/witness.key"), 0o644);
  assert.deepEqual(await codes(own, "w-a"), ["tls_files"]);
});

test("the client check is aimed at what moves", async (t) => {
  for (const [services, move, client] of [
    [
      "https://10.1.0.10:8443/up,https://10.2.0.10:8443/up",
      "www.example.com",
      "http: https://www.example.com:8443/up",
    ],
    ["http://10.1.0.10/up,http://10.2.0.10/up", "2001:db8::10/64", 'http: "http://[2001:db8::10]/up"'],
    ["https://10.1.0.10/up,https://10.2.0.10/up", "10.50.0.10/24", "tcp: 10.50.0.10:443"],
    ["10.1.0.10:5432,10.2.0.10:5432", "db.example.com", "tcp: db.example.com:5432"],
  ])
    await t.test(client, async (t) => {
      const { run, read } = folder(t);
      await run(`${INIT} --services ${services} --move ${move}`);
      assert.equal(/client: \{ (.*) \}/.exec(read("pointsman.yaml"))?.[1], client);
    });
});
