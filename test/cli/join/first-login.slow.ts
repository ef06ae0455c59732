/** The dashboard login that the guided `init` leaves, at a witness that joined later and has lost the majority. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { request } from "node:https";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { AdminClient } from "../../../src/client/admin-client.js";
import { scratchDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { call, killStarted, type Running, run, start } from "../command.js";
import { printed, succeeded } from "./fixture.js";

/** The guided setup uses fixed ports, so each run has loopback addresses of its own. */
const host = (last: number): string => `127.${(process.pid % 250) + 1}.83.${last}`;

/** The HTTP status of a login. */
function logIn(address: string, ca: Buffer, token: string): Promise<number | undefined> {
  const headers = { "content-type": "application/json", origin: `https://${address}` };
  return new Promise((resolve, reject) => {
    request(`https://${address}/api/session`, { method: "POST", ca, headers, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    )
      .on("error", reject)
      .end(JSON.stringify({ token }));
  });
}

test("the login from the guided setup survives a repeated init, and works without a leader", async (t) => {
  t.after(killStarted);
  const folder = scratchDirectory(t, "login");
  const at = (...parts: string[]): string => join(folder, ...parts);
  const port = await freePort();
  for (const last of [1, 2]) {
    const service = createServer((socket) => socket.destroy()).listen(port, host(last));
    await once(service, "listening");
    t.after(() => service.close());
  }
  const witnesses = new Map<string, Running>();
  const startWitness = (name: string): void => {
    const words = ["--config", at(name, "pointsman.yaml"), "--data", at(name, "data")];
    witnesses.set(name, start(["run", "--witness", `w-${name}`, ...words]));
  };
  const answers = `--cluster shop --serving ${host(1)} --standby ${host(2)} --check ${port} --site a --host ${host(1)}`;
  const init = ["init", `${host(9)}/24`, ...answers.split(" "), "--out", at("a")];
  const first = start([...init, "--json"]);
  await printed(first, /Waiting for you/);
  startWitness("a");
  const outputs = [succeeded(await first.done)];
  const { url, tokenFile } = JSON.parse(first.stdout()).dashboard;
  assert.equal(url, `https://${host(1)}:7403/`);
  assert.equal(statSync(tokenFile).mode & 0o777, 0o600);
  const readToken = (): string => readFileSync(tokenFile, "utf8").trim();
  const revoked = readToken();
  outputs.push(succeeded(await run(init)));
  assert.ok(outputs[1]?.includes(tokenFile));
  assert.equal(readToken(), revoked, "a repeated run keeps the token");

  const socket = at("a/data/admin.sock");
  succeeded(await run(["access", "revoke", "dashboard", "-a", socket]));
  outputs.push(succeeded(await run(init)));
  const token = readToken();
  for (const [name, last] of Object.entries({ b: 2, c: 3 })) {
    const words = ["--name", `w-${name}`, "--dir", at("a/pointsman-tls"), "-a", socket];
    const inviting = call(["invite", "witness", ...words]);
    const invitation = await printed(inviting, /pm1_\S+/);
    const joining = call(["join", host(1), invitation, "--host", host(last), "--out", at(name)]);
    await printed(joining, /Waiting for you/);
    startWitness(name);
    outputs.push(succeeded(await joining.done), succeeded(await inviting.done));
  }
  outputs.push(succeeded(await run(["history", "--json", "-a", socket])));
  for (const witness of witnesses.values()) {
    witness.child.kill("SIGKILL");
    await witness.done;
    outputs.push(witness.stdout(), witness.stderr());
  }

  startWitness("c");
  const survivor = new AdminClient({ address: at("c/data/admin.sock") });
  await until("it runs alone", async () => (await survivor.status()).raft.leader === null);
  const [address, ca] = [`${host(3)}:7403`, readFileSync(at("a/pointsman-tls/ca.crt"))];
  await until("the login works", async () => (await logIn(address, ca, token)) === 200);
  assert.equal(await logIn(address, ca, revoked), 401);
  for (const secret of [token, revoked]) assert.ok(!outputs.join().includes(secret), "the token was printed");
});
