/** The cases with TLS for Patroni, whose own file has the options, and what the check finds in that file. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { serverSettings } from "../../../support/database-certificates.js";
import type { Deployment } from "../tickets/deployment.js";
import { ASYNC, type Case, on as casesOn } from "./cases.js";
import { FILE, type PatroniMember } from "./patroni-member.js";
import type { Act } from "./play.js";
import { HOME } from "./postgresql.js";
import {
  installCertificates,
  LOGIN,
  ONLY_CERTIFICATES,
  TLS,
  TLS_ACTS,
  useCertificate,
} from "./postgresql-tls.js";
import type { Servers } from "./scene.js";

async function databases(servers: Servers, on: Deployment): Promise<void> {
  await installCertificates(servers, on);
  for (const member of Object.values(servers) as PatroniMember[])
    member.customise({ settings: serverSettings(TLS), access: ONLY_CERTIFICATES, login: LOGIN });
  await servers.a.create();
}

const riskyFile: Act = async (scene) => {
  const path = scene.on.host("b").outside(FILE);
  const before = readFileSync(path, "utf8");
  const file = JSON.parse(before);
  file.postgresql.pgpass = `${HOME}/.pgpass`;
  writeFileSync(path, JSON.stringify(file));
  const present = async (name: string): Promise<void> => {
    await useCertificate(scene.on, "b", name);
    await (scene.servers.b as PatroniMember).sql("SELECT pg_reload_conf()");
  };
  await present("only-b");
  const [a = "", b = ""] = (await scene.checkAgents()).split("\n");
  writeFileSync(path, before);
  await present("b");
  assert.match(b, /does not name localhost/);
  assert.match(a, /empty, writable database/);
  assert.doesNotMatch(a, /Patroni overwrites|localhost/);
  assert.match(b, /Patroni overwrites \S+\.pgpass/);
  assert.doesNotMatch(b, /empty, writable database/);
};

export const PATRONI_TLS_CASES: readonly Case[] = casesOn(
  "tls",
  { ...ASYNC, databases },
  { "risky-file": riskyFile, ...TLS_ACTS },
);
