/** `pointsman init` and `pointsman tls`: what they write passes the checks and OpenSSL, and is never lost. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { checkConfig } from "../../src/cli/check/config.js";
import { loadAgentConfig } from "../../src/drivers/config/agent-file.js";
import { COMMAND } from "../e2e/cluster.js";

const INIT =
  "init --cluster shop --admin anna --witnesses 10.1.0.5,2001:db8::5,cloud.example.net --services http://10.1.0.10/health,10.2.0.10:5432";

/** An empty folder, and the command in it. */
function folder(t: TestContext) {
  const cwd = mkdtempSync(join(tmpdir(), "pointsman-setup-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const at = (path: string): string => join(cwd, path);
  const run = (line: string, exit = 0, input = ""): string => {
    const { status, stdout, stderr } = spawnSync(process.execPath, [COMMAND, ...line.split(" ")], {
      cwd,
      input,
      encoding: "utf8",
    });
    assert.equal(status, exit, stderr);
    return exit === 0 ? stdout : stderr;
  };
  return { at, run, read: (path: string): string => readFileSync(at(path), "utf8") };
}

test("a virtual address gets agents, and every certificate passes OpenSSL's strict check", async (t) => {
  const { at, run } = folder(t);
  const lines = run(`${INIT} --move 10.50.0.10/24`);
  execFileSync("sh", ["-n"], { input: lines });
  assert.match(lines, /pointsman-tls\/agent-b .* ssh root@10.2.0.10 /);
  assert.doesNotMatch(lines, /ca\.key/);
  const agent = await loadAgentConfig(at("agent-b.yaml"));
  assert.equal(agent.kind === "accepted" && agent.config.tls?.mode, "require");
  run("tls issue viewer ben");
  const verify = (...words: string[]): unknown =>
    execFileSync("openssl", ["verify", "-x509_strict", "-CAfile", "ca.crt", ...words], {
      cwd: at("pointsman-tls"),
    });
  verify("-purpose", "sslclient", "w-a/witness.crt", "agent-a/agent.crt", "admin-anna.pem", "viewer-ben.pem");
  verify("-purpose", "sslserver", "-verify_ip", "2001:db8::5", "w-b/witness.crt");
  verify("-purpose", "sslserver", "-verify_hostname", "cloud.example.net", "w-c/witness.crt");
  for (const key of ["ca.key", "w-a/witness.key", "viewer-ben.pem"])
    assert.equal(statSync(at(`pointsman-tls/${key}`)).mode & 0o077, 0, key);
});

test("answers on the standard input do what flags do", async (t) => {
  const { at, run, read } = folder(t);
  const typed = [
    "Shop",
    "lyon, paris",
    "10.1.0.5 10.2.0.5 192.0.2.77",
    "10.1.0.10:80,10.2.0.10:80",
    "www.example.com.",
    "",
    "10.0.0.53",
    "",
  ];
  run("init", 0, typed.join("\r\n"));
  run(
    "init --out flags --cluster shop --sites lyon,paris --witnesses 10.1.0.5,10.2.0.5,192.0.2.77 --services 10.1.0.10:80,10.2.0.10:80 --move www.example.com --name-server 10.0.0.53",
  );
  assert.equal(read("pointsman.yaml"), read("flags/pointsman.yaml"));
  assert.match(read("pointsman.yaml"), /zone: example.com\n/);
  assert.equal((await checkConfig(at("pointsman.yaml"), { probeRtt: false })).ok, true);
});

test("what is missing or wrong is named, and nothing is written", (t) => {
  const { at, run } = folder(t);
  assert.match(run(INIT, 2), /--move <what> is missing/);
  assert.match(run(`${INIT} --move 10.50.0.10`, 2), /with its prefix/);
  assert.match(
    run(`${INIT} --move www.example.com --name-server ns --zone example.org`, 2),
    /no valid configuration/,
  );
  assert.match(run("tls issue viewer ben", 2), /ca.key does not exist: give --dir/);
  assert.deepEqual(readdirSync(at("")), []);
});

test("no key is overwritten but by `renew`, which keeps the hosts and leaves people alone", (t) => {
  const { run, read } = folder(t);
  run(`${INIT} --move www.example.com`);
  const kept = (): string[] => ["ca.key", "admin-anna.pem"].map((name) => read(`pointsman-tls/${name}`));
  const certificate = (): X509Certificate => new X509Certificate(read("pointsman-tls/w-b/witness.crt"));
  const [before, old] = [kept(), certificate()];
  for (const line of [`${INIT} --move www.example.com`, "tls init pointsman.yaml", "tls issue admin anna"])
    assert.match(run(line, 1), /\[file_exists\]/);
  run("tls renew");
  assert.deepEqual(kept(), before);
  assert.equal(certificate().subjectAltName, old.subjectAltName);
  assert.equal(certificate().publicKey.equals(old.publicKey), false);
});

test("`config check` judges the mode and, with --witness, the files; without them a witness does not start", async (t) => {
  const { at, run, read } = folder(t);
  run(`${INIT} --move www.example.com`);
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
  assert.deepEqual(await codes(""), ["no_tls"]);
  assert.deepEqual(await codes("tls: { mode: prefer, expired: refuse }"), ["tls_prefer", "expired_refused"]);
  assert.deepEqual(await codes(own, "w-a"), []);
  assert.deepEqual(await codes(own, "w-b"), ["tls_files"]);
  run("run --config other.yaml --witness w-b --data data", 78);
  run("tls renew witness/w-a --days 3 --host elsewhere");
  assert.deepEqual(await codes(own, "w-a"), ["certificate_expires", "certificate_hosts"]);
  chmodSync(at("pointsman-tls/w-a/witness.key"), 0o644);
  assert.deepEqual(await codes(own, "w-a"), ["tls_files"]);
});
