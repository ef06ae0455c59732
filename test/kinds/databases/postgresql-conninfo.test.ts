/** The security options in the connection strings that people and pg_basebackup write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import { formatOptions, lacking, securityIn } from "../../../src/kinds/databases/postgresql/conninfo.js";
import { quoted } from "../../../src/kinds/databases/postgresql/settings.js";

test("no spelling hides an option, and no password passes for one", () => {
  const samples = {
    "host=a sslmode = ''verify-ca''\\tsslcrl=/a\\\\ b": { sslmode: "verify-ca", sslcrl: "/a b" },
    "password=''x sslmode=require'' sslpassword=y": {},
    "sslmode=require sslmode=prefer sslsni=1 gssencmode=prefer": {},
    "requiressl=1 require_auth=!password": { sslmode: "require", require_auth: "!password" },
    "postgres://u:p?w@a:1,[::1]:2/db?ssl=true&sslcert=%2Fa+b": { sslmode: "require", sslcert: "/a+b" },
    "sslrootcert=system": { sslmode: "verify-full", sslrootcert: "system" },
  };
  for (const [written, options] of Object.entries(samples)) assert.deepEqual(securityIn(written), options);
  const odd = { sslkey: "/it's a \\name" };
  assert.deepEqual(securityIn(quoted(formatOptions(odd).join()).slice(1, -1)), odd);
});

test("another path or a stricter mode is not weaker", () => {
  const wanted = { sslmode: "verify-ca", sslrootcert: "/a", channel_binding: "require" };
  assert.equal(lacking({ ...wanted, sslmode: "verify-full", sslrootcert: "/b" }, wanted), "");
  assert.equal(
    lacking({ sslmode: "require" }, wanted),
    "sslmode=verify-ca, sslrootcert, channel_binding=require",
  );
});

test("the agent's file takes no secret and no other host as an option", () => {
  const isValid = (options: object): boolean =>
    DATABASE_CONFIGS.postgresql.schema.safeParse({ data: "/d", hosts: { a: "a" }, tls: { options } }).success;
  assert.ok(isValid({ channel_binding: "require", sslcrl: "" }));
  for (const options of [{ sslpassword: "x" }, { host: "b" }, { sslcrl: "a\nb" }])
    assert.ok(!isValid(options));
});
