/** Logins at the real Prometheus and Alertmanager, and Alertmanager's restart. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Daemon } from "../../support/daemon.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { awaitEnd, expectEnd } from "./kinds.fixture.js";

/** Of "open sesame". */
const BCRYPT = "$2b$04$r5sJJjj3w4fCRe46NG2WeOH4LMD6HRP8rZLDphINW85y./kIuOoH2";

const MONITORS = {
  prometheus: {
    program: "prometheus",
    config: "",
    flags: ["--storage.tsdb.path=data"],
    question: "query: vector(0), above: 1",
  },
  alertmanager: {
    program: "prometheus-alertmanager",
    config: "route: { receiver: none }\nreceivers: [{ name: none }]",
    flags: ["--storage.path=data", "--cluster.listen-address="],
    question: "alert: DiskFailing",
  },
};

async function monitor(t: TestContext, kind: keyof typeof MONITORS) {
  const { program, config, flags, question } = MONITORS[kind];
  const daemon = new Daemon(t, program);
  const address = `127.0.0.1:${await freePort()}`;
  const file = (name: string, text: string): string => {
    writeFileSync(join(daemon.directory, name), text, { mode: 0o600 });
    return join(daemon.directory, name);
  };
  const words = [...flags, `--config.file=${file("config.yaml", config)}`, `--web.listen-address=${address}`];
  const start = (...more: string[]) => daemon.start([...words, ...more]);
  const ask = (more = ""): string => `${kind}: { url: "http://${address}", ${question}, ${more} }`;
  return { daemon, address, file, start, ask };
}

for (const kind of ["prometheus", "alertmanager"] as const)
  test(`${kind}: logs in, and a refusal is no opinion`, {
    skip: skipWithout(MONITORS[kind].program),
  }, async (t) => {
    const { file, start, ask } = await monitor(t, kind);
    start(`--web.config.file=${file("web.yaml", `basic_auth_users: { ops: "${BCRYPT}" }`)}`);
    const secret = `secretFile: ${file("password", "open sesame\n")}`;
    await awaitEnd(ask(`user: ops, ${secret}`), "ok", /is 0|is not firing/);
    await expectEnd(ask(), "failed", /asks for a login \(HTTP 401\): set `secretFile`/);
    file("password", "another-one\n");
    await expectEnd(ask(`user: ops, ${secret}`), "failed", /refused the password of ops \(HTTP 401\)/);
    await expectEnd(ask(secret), "failed", /refused the token \(HTTP 401\)/);
    await expectEnd(ask(`${secret}.gone`), "failed", /cannot log in: secret file .* cannot be read/);
  });

test("alertmanager: a restart ends no alert, and casts no doubt on a site that had none", {
  skip: skipWithout(MONITORS.alertmanager.program),
}, async (t) => {
  const { daemon, address, start, ask } = await monitor(t, "alertmanager");
  const send = async (more = {}): Promise<void> => {
    const body = JSON.stringify([{ labels: { alertname: "DiskFailing", site: "b" }, ...more }]);
    const headers = { "content-type": "application/json" };
    assert.ok((await fetch(`http://${address}/api/v2/alerts`, { method: "POST", headers, body })).ok);
  };
  const [a, b] = [ask("labels: { site: a }"), ask("labels: { site: b }")];
  start();
  await awaitEnd(a, "ok", /is not firing/);
  await send();
  await expectEnd(b, "definite", /is firing/);
  await daemon.kill();
  start();
  await awaitEnd(a, "ok", /is not firing/);
  await expectEnd(b, "failed", /has just started/);
  await send();
  await expectEnd(b, "definite", /is firing/);
  await send({ endsAt: new Date() });
  await awaitEnd(b, "ok", /is not firing/);
});
