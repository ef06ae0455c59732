/** Which logins a standby's pg_hba.conf would refuse, and the lines with which `join` admits them. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { siteId } from "../../../src/core/base/ids.js";
import { parseRules } from "../../../src/kinds/databases/postgresql/hba-rule.js";
import { type Access, refusedMaps, refusedRules } from "../../../src/kinds/databases/postgresql/logins.js";
import { admitClients } from "../../../src/kinds/databases/postgresql/setup/hba.js";
import { POSTGRESQL } from "../../../src/kinds/databases/postgresql/setup/setup.js";
import { scratchDirectory } from "../../support/directories.js";

const PARTIES = { user: "pointsman", hosts: ["10.1.0.1", "10.2.0.1"] };
const APP = "host shop app 10.0.0.0/8 scram-sha-256";

/** The lines are separated by semicolons. */
function access(rules: string, maps: readonly string[] = []): Access {
  return { rules: parseRules(rules.split(";")).map(({ text }) => text), maps, hasTls: true };
}

function refused(theirs: string, ours: string): string[] {
  return refusedRules(access(theirs), access(ours), PARTIES).map(({ text }) => text);
}

test("a rule is not missing if the standby admits its logins in another way", () => {
  for (const [theirs, ours] of [
    [APP, "host all all all scram-sha-256"],
    [APP, 'host "shop",crm  app, ann 10.0.0.0 255.0.0.0 scram-sha-256 # ours'],
    [APP, "hostssl shop app all md5; hostnossl shop app all trust"],
    [APP, `host shop app 192.168.0.0/16 reject; host crm all all reject; ${APP}`],
    ["host shop,crm app all md5", "host all app 0.0.0.0/0 md5; host all app ::/0 md5"],
    ["host shop app fd00:1::/64 md5", "host shop app FD00:0:0::/16 md5"],
    [`host all all all reject; ${APP}`, ""],
    [`host all all 10.9.0.0/16 reject; ${APP}`, APP],
    [`host all +ops 10.9.0.0/16 ldap; ${APP}`, `host all +ops 10.9.0.0/16 ldap; ${APP}`],
    [`host all all 10.9.0.0/16 reject; ${APP}`, `host shop all 10.9.1.0/24 reject; ${APP}`],
    ["host shop app 10.9.0.0/16 md5", "host all all 10.0.0.0/8 md5; host all all all reject"],
    ["host all all all ldap ldapserver=a ldapprefix=cn", "host all all all ldap ldapprefix=cn ldapserver=b"],
    ["host replication all all md5; host all pointsman all md5", ""],
    ["host all all all md5", "host postgres pointsman all scram-sha-256; host all all all md5"],
    [
      "host all all 10.1.0.1/32 peer; host all all all md5",
      "host all all 10.2.0.1/32 peer; host all all all md5",
    ],
  ] as const)
    assert.deepEqual(refused(theirs, ours), [], `${theirs} | ${ours}`);
});

test("a rule is missing if the standby may refuse one of its logins", () => {
  for (const [theirs, ours] of [
    [APP, ""],
    [APP, "host shop app 10.0.0.0/9 scram-sha-256"],
    [APP, "hostssl shop app all scram-sha-256"],
    [APP, "host shop app all scram-sha-256 clientcert=verify-ca"],
    [APP, 'host "all" app all scram-sha-256; host shop apps all scram-sha-256'],
    [APP, "host shop app all scram-sha256"],
    [APP, `host all all 10.9.9.9/32 reject; ${APP}`],
    [APP, `host all +guests all reject; ${APP}`],
    [APP, `host all all all ident; ${APP}`],
    ["host shop app all md5", "host shop app all scram-sha-256"],
    ["host shop app,ann all md5", "host shop app all md5"],
    ['host "replication" app all md5', "host replication app all md5"],
    ["local shop app md5", "local all all peer; host all all all md5"],
    ["host shop app 10.1.0.1/32 md5", ""],
    ["host shop app 10.1.0.7/32 md5", "host shop app 10.2.0.7/32 md5"],
  ] as const)
    assert.deepEqual(refused(theirs, ours), [theirs], `${theirs} | ${ours}`);
  const both = "host shop app 10.1.0.1/32 md5; host shop app 10.2.0.1/32 md5";
  assert.deepEqual(refused(both, "host shop app 10.2.0.1/32 md5"), ["host shop app 10.1.0.1/32 md5"]);
});

test("a rule that the standby has too is named with what keeps it from working", () => {
  assert.deepEqual(refusedRules(access(APP), access(`host all all all reject; ${APP}`), PARTIES), [
    { text: APP, why: "here, `host all all all reject` matches first" },
  ]);
  const secure = access("hostssl shop app all md5");
  const plain = { ...secure, hasTls: false };
  assert.equal(refusedRules(secure, plain, PARTIES)[0]?.why, "ssl is off here");
  assert.deepEqual(refusedRules(plain, access(""), PARTIES), []);
});

test("a line of pg_ident.conf counts if a rule uses its map", () => {
  const theirs = access("local all all peer map=staff", ["staff ann app", "staff bob app", "unused cy app"]);
  const found = refusedMaps(theirs, access("", ['staff "ann" app']), PARTIES);
  assert.deepEqual(
    found.map(({ text }) => text),
    ["staff bob app"],
  );
});

/** Runs the lines that `join` would offer, as often as asked. */
async function admitted(t: TestContext, theirs: Access, ours: string, times = 1) {
  const directory = scratchDirectory(t, "hba");
  const files = { hba: `${directory}/pg_hba.conf`, ident: `${directory}/pg_ident.conf` };
  writeFileSync(files.hba, ours.replaceAll("; ", "\n"));
  writeFileSync(files.ident, "");
  const { lines, left } = await admitClients(files, theirs, access(ours), PARTIES);
  for (let time = 0; time < times; time++) execFileSync("sh", ["-e"], { input: `${lines.join("\n")}\n` });
  const read = (name: string): string =>
    readFileSync(`${directory}/${name}`, "utf8").trim().replace(/\n+/g, "; ");
  return { read, names: readdirSync(directory), lines, left: left.map(({ text }) => text) };
}

test("join appends a rule with its exceptions, or puts them first, and keeps the old file", async (t) => {
  const theirs = access(
    `local all all peer; host all eve all reject; host crm all all reject; ${APP.replace("app", "all")}`,
  );
  const added = "host all eve all reject; host shop all 10.0.0.0/8 scram-sha-256";
  const appended = await admitted(t, theirs, "local all all peer");
  assert.equal(appended.read("pg_hba.conf"), `local all all peer; ${added}`);
  assert.equal(appended.read("pg_hba.conf.before-pointsman"), "local all all peer");

  const closed = "local all all peer; host all all all reject";
  assert.equal((await admitted(t, theirs, closed)).read("pg_hba.conf"), `${added}; ${closed}`);
  assert.equal((await admitted(t, theirs, closed, 2)).read("pg_hba.conf.before-pointsman.~1~"), closed);
});

test("a rule that join puts first does not lock the agent out", async (t) => {
  const { read } = await admitted(
    t,
    access("local all postgres peer; local all all md5"),
    "local all postgres peer; local all all peer",
  );
  assert.match(read("pg_hba.conf"), /^local all postgres peer; local all all md5; /);
});

test("join copies names as they are written, and runs none of them", async (t) => {
  const rule = `host "my ""shop""","all" "$(touch x)\`id\`'#",+ops,"/^a\\d" all cert map=END`;
  const map = String.raw`END /^(.*)@example\.com$ \1`;
  const { read, left } = await admitted(t, access(rule, [map]), "");
  assert.deepEqual([read("pg_hba.conf"), read("pg_ident.conf"), left], [rule, map, []]);
});

test("join copies no rule that has a secret or a control character, nor one to which that is an exception", async (t) => {
  const theirs = access(
    `host crm +staff all ldap ldapserver=l ldapbindpasswd="ses ame" ldapbasedn=o; host crm all all md5; host "a\x1b[2J" app all md5; ${APP}`,
  );
  assert.doesNotMatch(theirs.rules.join(), /ses|ame/);
  const { read, left } = await admitted(t, theirs, "");
  assert.equal(read("pg_hba.conf"), APP);
  assert.deepEqual(left.slice(0, 2), ["host crm +staff all ldap ldapbasedn=o ...", "host crm all all md5"]);
  assert.equal(left.length, 3);
});

test("a missing quotation mark does not make a secret part of an option that is shown", () => {
  for (const rest of [
    'ldap ldapserver=l ldapbasedn="dc=shop ldapbinddn="cn=pg" ldapbindpasswd="sesame"',
    'ldap ldapserver=l ldapbasedn="dc=shop ldapbindpasswd=sesame',
    'radius map="staff radiussecrets=sesame',
  ])
    assert.deepEqual(access(`host all all all ${rest}`).rules, [
      `host all all all ${rest.split(" ")[0]} ...`,
    ]);
});

test("with the packages' files and an application's rule, join leaves nothing missing at either site", async (t) => {
  const stock = (local: string, host: string): string =>
    ["all", "replication"]
      .map(
        (db) =>
          `local ${db} all ${local}; host ${db} all 127.0.0.1/32 ${host}; host ${db} all ::1/128 ${host}`,
      )
      .join("; ");
  const debian = (local: string, host: string): string => `local all postgres peer; ${stock(local, host)}`;
  const current = debian("peer", "scram-sha-256");
  for (const [primary, standby] of [
    [current, current],
    [debian("peer", "md5"), current],
    [debian("md5", "scram-sha-256"), current],
    [stock("peer", "scram-sha-256"), stock("peer", "ident")],
  ] as const) {
    const theirs = `${primary}; ${APP}`;
    assert.ok(refused(theirs, standby).includes(APP));
    const ours = (await admitted(t, access(theirs), standby)).read("pg_hba.conf");
    assert.deepEqual([refused(theirs, ours), refused(ours, theirs)], [[], []], ours);
  }
});

test("for random files, join admits all that the primary admits, and nothing that both refused", async (t) => {
  let seed = 1;
  const pick = <T>(items: readonly T[]): T => {
    seed = (seed * 48_271) % 2_147_483_647;
    return items[seed % items.length] as T;
  };
  const columns: readonly Readonly<Record<string, readonly string[]>>[] = [
    { host: ["ssl", "plain"], hostssl: ["ssl"], hostnossl: ["plain"] },
    { all: ["x", "y", "z"], x: ["x"], "x,y": ["x", "y"] },
    { all: ["u", "v", "w"], u: ["u"], v: ["v"], "+uv": ["u", "v"] },
    { all: ["near", "far", "other"], "10.0.0.0/8": ["near", "far"], "10.5.0.0/16": ["near"] },
  ];
  const line = (): string =>
    [...columns.map((one) => pick(Object.keys(one))), pick(["reject", "gss", "pam"])].join(" ");
  const file = (): string[] => Array.from({ length: pick([1, 2, 3, 5]) }, line);
  const logins = columns.reduce<string[][]>(
    (all, column) =>
      all.flatMap((login) => (Object.values(column)[0] ?? []).map((value) => [...login, value])),
    [[]],
  );
  const methodOf = (rules: readonly string[], login: readonly string[]): string =>
    rules
      .map((rule) => rule.split(" "))
      .find((words) => login.every((value, at) => columns[at]?.[`${words[at]}`]?.includes(value)))?.[4] ??
    "reject";
  const directory = scratchDirectory(t, "hba");
  const files = { hba: `${directory}/hba`, ident: `${directory}/ident` };
  for (let round = 0; round < 400; round++) {
    const [theirs, ours] = [file(), file()];
    const what = `${theirs.join("; ")} | ${ours.join("; ")}`;
    assert.deepEqual(refused(theirs.join(";"), theirs.join(";")), [], what);
    const { lines, left } = await admitClients(
      files,
      access(theirs.join(";")),
      access(ours.join(";")),
      PARTIES,
    );
    const added = lines.filter((one) => one.startsWith("host"));
    const after = lines.some((one) => one.startsWith("cat -")) ? [...added, ...ours] : [...ours, ...added];
    assert.deepEqual(left, [], what);
    for (const login of logins) {
      const [wanted, before, now] = [theirs, ours, after].map((rules) => methodOf(rules, login));
      assert.ok(now === wanted || (wanted === "reject" && now === before), `${what}: ${login} gets ${now}`);
    }
  }
});

test("join names the version of a PostgreSQL that is too old, before it tries to log in", async (t) => {
  const bin = scratchDirectory(t, "bin");
  const fails = (): never => assert.fail("it asked for the password");
  for (const version of ["13.16", "14.2"])
    for (const site of ["a", "b"].map(siteId)) {
      writeFileSync(`${bin}/postgres`, `#!/bin/sh\necho 'postgres (PostgreSQL) ${version}'\n`, {
        mode: 0o755,
      });
      const needs = POSTGRESQL.needs({
        instance: {
          kind: "postgresql",
          name: "PostgreSQL",
          data: bin,
          port: 1,
          unit: null,
          pid: 1,
          bin,
          config: null,
        },
        place: { group: "shop", site, stateDir: bin, addresses: [], hasLease: "false" },
        hosts: { a: "127.0.0.1:1", b: "127.0.0.1:2" },
        serving: siteId("a"),
        records: [],
        issuer: null,
        isSynchronous: false,
        password: { file: "", make: fails, fetch: fails },
      });
      await assert.rejects(needs, /the server has version 1[34]: the agent needs PostgreSQL 15 or later/);
    }
});
