/** `pointsman init` and `pointsman tls`: what they write passes the checks, and is never lost. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { appendFileSync, chmodSync, existsSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import { checkConfig } from "../../src/cli/check/config.js";
import { loadAgentConfig } from "../../src/config/agent-file.js";
import { USAGE } from "../../src/io/tls/verify.js";
import { accept } from "../config/fixture.js";
import { FILES, FOR_ADDRESS, FOR_NAME, FOR_OWN_ZONE, folder, SITES } from "./setup-fixture.js";

test("a virtual address gets agents, and only its owner can read a key", async (t) => {
  const { at, run, read } = folder(t);
  const lines = await run(FOR_ADDRESS);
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
    const hosts = places.map((_, at) => `10.${at}.0.5`);
    const services = sites.map((_, at) => `10.${at}.0.10`).join(" --standby ");
    const out = sites.join("");
    const lines = await run(
      `init 10.50.0.10/24 --cluster shop --witnesses ${hosts} --serving ${services} --sites ${sites} --check 80 --despite-checks --out ${out}`,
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
    assert.equal(lines.match(/systemctl enable --now/g)?.length, places.length + sites.length);
  }
});

test("what is written only observes, outlasts a restart, and states its fence", async (t) => {
  for (const [line, fence] of [
    [FOR_ADDRESS, "agent"],
    [`${FOR_ADDRESS} --stateless`, "agent"],
    [FOR_NAME, "agent"],
    [`${FOR_NAME} --stateless`, "none"],
  ] as const)
    await t.test(line, async (t) => {
      const { at, run, read } = folder(t);
      await run(line);
      const { probes, groups } = parse(read("pointsman.yaml"));
      assert.deepEqual([probes.confirm, groups.shop.mode], ["3s", "observe"]);
      assert.deepEqual(groups.shop.fence, fence === "none" ? fence : { agent: { requests: "2s" } });
      assert.equal(existsSync(at("agent-b.yaml")), fence === "agent");
    });
});

test("a name's agents fence the web's ports beside the checked one, and stop its units", async (t) => {
  const { at, run, read } = folder(t);
  const lines = await run(`${FOR_NAME} --units worker,report.timer`);
  const loaded = await loadAgentConfig(at("agent-b.yaml"));
  const [group] = loaded.kind === "accepted" ? loaded.config.groups : assert.fail(read("agent-b.yaml"));
  assert.deepEqual(
    group?.ports?.ports.map(({ from, protocol }) => `${from}/${protocol}`),
    ["8080/tcp", "80/tcp", "443/tcp", "443/udp"],
  );
  assert.deepEqual(
    group?.services?.map(({ unit }) => unit),
    ["worker.service", "report.timer"],
  );
  assert.equal(parse(read("pointsman.yaml")).groups.shop.fence.agent.stop, "30s");
  assert.match(
    lines,
    /root@10.2.0.10 .*agent units && systemctl enable pointsman-fence && .*--now pointsman-agent/,
  );
});

test("each host of a site gets an agent", async (t) => {
  const { run, read } = folder(t);
  const lines = await run(FOR_NAME.replace("10.1.0.10", "10.1.0.10,10.1.0.11,2001:db8::10"));
  assert.deepEqual(parse(read("pointsman.yaml")).groups.shop.sites.a.agents, ["a-1", "a-2"]);
  assert.match(lines, /root@10.1.0.11 .*agent-a-2.yaml/);
});

test("a script must say what a database may lose, or that it is a cache", async (t) => {
  const { at, run, read } = folder(t);
  for (const port of ["5432", "3306", "6379"])
    assert.match(await run(FOR_NAME.replace("8080", port), 2), /--loss is missing.*--stateless/);
  assert.match(await run(`${FOR_NAME.replace("8080", "6379")} --loss none`, 2), /does not wait/);
  assert.deepEqual(readdirSync(at("")), []);
  await run(`${FOR_NAME.replace("8080", "6379")} --stateless --out cache`);
  assert.equal(parse(read("cache/pointsman.yaml")).groups.shop.data, undefined);
  await run(`${FOR_NAME.replace("8080", "5432")} --loss 16MB`);
  assert.deepEqual(parse(read("pointsman.yaml")).groups.shop.data, { loss: "16MB" });
  assert.equal(parse(read("agent-a.yaml")).groups.shop.ports.tcp, undefined, "replication needs the port");
});

test("the witnesses can serve the name themselves", async (t) => {
  const { run, read } = folder(t);
  const { notes } = JSON.parse(await run(`${FOR_OWN_ZONE} --json`));
  const { witnesses, groups } = parse(read("pointsman.yaml"));
  assert.deepEqual(
    [witnesses["w-a"].dns, groups.shop.route],
    ["10.1.0.5:53", [{ embedded: "www.example.com" }]],
  );
  assert.match(
    notes.join(),
    /NS ns2.www.example.com.*NS cloud.example.net.*ns2.www.example.com. AAAA 2001:db8::5/s,
  );
});

test("the commands mark a host as new only once, and git does not keep the means", async (t) => {
  const { at, run, read } = folder(t);
  const lines = (await run(FOR_NAME)).split("\n").filter((line) => line.includes("founding.yaml"));
  const marked = (): string =>
    spawnSync("sh", ["-c", `ssh() { cat; }\n${lines.join("\n")}`], { encoding: "utf8" }).stdout;
  assert.equal(read("first-start/.gitignore"), "*\n");
  appendFileSync(at("pointsman.yaml"), "# edited\n");
  assert.equal(marked(), read("pointsman.yaml").repeat(2));
  assert.equal(marked(), "");
});

test("what is missing or wrong is named, and nothing is written", async (t) => {
  const { at, run } = folder(t);
  for (const [flags, expected] of [
    ["--sites a", /Give 2 to 15 names/],
    ["--sites a,b,A", /different values/],
    ["--sites a,b,c,d", /--witnesses .* Give 5 values: .*, then one elsewhere/],
    ["--standby 10.3.0.10", /--standby is given 2 times: name all 3 sites with --sites/],
    ["--zone example.org", /not in --zone example.org/],
    ["--check /health", /Give a whole URL or a port/],
    ["--stateless --units worker", /--units needs agents/],
    ["--site a", /cannot be used with/],
  ] as const)
    assert.match(await run(`${FOR_NAME} ${flags}`, 2), expected);
  assert.match(await run(`${FOR_NAME} --sites a,b,c`, 2, ""), /--standby <addresses> is missing .*site c/);
  assert.match(await run(FOR_ADDRESS.replace("/24", ""), 2), /with its prefix/);
  assert.match(await run(FOR_ADDRESS.replace("10.1.0.10", "10.1.0.10,10.1.0.11"), 2), /only one can have/);
  assert.match(await run(FOR_ADDRESS.replace("10.1.0.5", "10.50.0.10"), 2), /the address that moves/);
  assert.match(await run("import keepalived.conf --sites a,b,c", 2), /takes two names/);
  assert.match(await run("import keepalived.conf --witnesses w1,w2", 2), /Give 3 values/);
  assert.match(await run("tls issue viewer ben", 2), /ca.key does not exist: .*give --dir/);
  assert.deepEqual(readdirSync(at("")), []);
});

test("no key is overwritten but by `renew`, which keeps the hosts and leaves people alone", async (t) => {
  const { run, read } = folder(t);
  await run(FOR_NAME);
  const kept = (): string[] => ["ca.key", "admin-anna.pem"].map((name) => read(`pointsman-tls/${name}`));
  const certificate = (): X509Certificate => new X509Certificate(read("pointsman-tls/w-b/witness.crt"));
  const [before, old] = [kept(), certificate()];
  for (const line of [FOR_NAME, "tls init pointsman.yaml", "tls issue admin anna"])
    assert.match(await run(line, 1), /\[file_exists\]/);
  await run("tls renew");
  assert.deepEqual(kept(), before);
  assert.equal(certificate().subjectAltName, old.subjectAltName);
  assert.equal(certificate().publicKey.equals(old.publicKey), false);
});

test("`config check` validates the mode and, with --witness, the files", async (t) => {
  const { at, run, read } = folder(t);
  await run(FOR_OWN_ZONE);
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
  for (const [check, move, client] of [
    ["https://www.example.com:8443/up", "www.example.com", "http: https://www.example.com:8443/up"],
    ["http://10.1.0.10/up", "2001:db8::10/64", 'http: "http://[2001:db8::10]/up"'],
    ["https://10.1.0.10/up", "10.50.0.10/24", "tcp: 10.50.0.10:443"],
    ["25", "mail.example.com", "tcp: mail.example.com:25"],
  ])
    await t.test(client, async (t) => {
      const { run, read } = folder(t);
      await run(`init ${move} ${FILES} ${SITES} --check ${check} --name-server 10.0.0.53`);
      assert.equal(/client: \{ (.*) \}/.exec(read("pointsman.yaml"))?.[1], client);
    });
});
