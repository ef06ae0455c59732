/** One cluster grows, and replaces witnesses, while `join`, `invite` and their witness are killed. In order. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/until.js";
import { call, type Running, run, start } from "../command.js";
import { firstWitness, printed, refused, succeeded } from "./fixture.js";

const lab = await firstWitness();
const { at, client, invite, inviteLine, joinLine, joinWitness } = lab;
let third: Running;

async function kill({ child, done }: Running): Promise<void> {
  child.kill("SIGKILL");
  await done;
}

async function members(): Promise<string> {
  const all = (await client.status({ linearizable: true })).members;
  return all.map(({ member }) => `${member.witness} ${member.role} ${member.admin.split(":")[0]}`).join(", ");
}

async function assertStored(host: string): Promise<void> {
  const { stdout: document } = await lab.ask("config", "show");
  assert.match(document, new RegExp(`metrics: "?${host}:${lab.metrics}`));
  const { differences, needsRestart, refusal } = await client.tryConfig({ document });
  assert.deepEqual([differences, needsRestart, refusal], [[], [], null]);
}

test("the same line works after an interruption at each step, and after the witness has restarted", async () => {
  const { token, done } = await invite("witness", "--site", "b");
  // The invitation is bound, but the certificate cannot be installed.
  const joiner = await lab.joiner("b", token);
  await assert.rejects(joiner.certify(at("a/pointsman.yaml/tls"), await joiner.ask("offer")));
  assert.match(await lab.history(), /is issued a certificate/);
  for (const file of ["tls/witness.key", "pointsman.yaml"]) {
    const joining = start(joinLine("b", token));
    await until(file, () => existsSync(at("b", file)), { everyMs: 1 });
    await kill(joining);
  }
  const misplaced = start(joinLine("b", token, "127.0.0.9"));
  await printed(misplaced, /Waiting for you/);
  await kill(misplaced);
  assert.equal(await members(), "w-a voter 127.0.0.1, w-b learner 127.0.0.9");
  await kill(lab.first);
  lab.startWitness("a");
  await until("it is back", members);
  await joinWitness("b", "w-b", token, "127.0.0.2");
  assert.match(succeeded(await done), /Next: pointsman invite witness$/m);
  assert.equal(await members(), "w-a voter 127.0.0.1, w-b voter 127.0.0.2");
  await assertStored("127.0.0.2");
});

test("a new invitation finishes the work of an invite that died", async () => {
  const first = start(inviteLine("witness"));
  const joining = call(joinLine("c", await printed(first, /pm1_\S+/), "127.0.0.3"));
  await printed(joining, /Waiting for you/);
  await kill(first);
  third = lab.startWitness("c");
  refused(await joining.done, /\[invitation_unattended\]/);
  const key = readFileSync(at("c/tls/witness.key"), "utf8");
  const { token, done } = await invite("witness");
  assert.match(succeeded(await run(joinLine("c", token, "127.0.0.3"))), /3 witnesses vote/);
  succeeded(await done);
  assert.equal(readFileSync(at("c/tls/witness.key"), "utf8"), key);
});

test("a running witness is not replaced", async () => {
  refused(await run(inviteLine("witness", "--replace", "w-c")), /\[member_active\]/);
});

for (const [what, machine, host] of [
  ["on its wiped disk", "c", "127.0.0.3"],
  ["by a new machine at its address", "d", "127.0.0.3"],
  ["at another address", "e", "127.0.0.4"],
] as const)
  test(`two commands replace a witness ${what}, and revoke its old certificate`, async () => {
    await kill(third);
    rmSync(at(machine, "data"), { recursive: true, force: true });
    const { token, done } = await invite("witness", "--replace", "w-c");
    third = (await joinWitness(machine, "w-c", token, host)).witness;
    assert.match(succeeded(await done), /earlier certificates are revoked/);
    assert.equal(await members(), `w-a voter 127.0.0.1, w-b voter 127.0.0.2, w-c voter ${host}`);
    await assertStored(host);
  });

test("a dead witness is not called running because the leader keeps changing", async () => {
  await until("w-a leads", async () => {
    await lab.ask("transfer", "w-a");
    return (await client.status()).raft.role === "leader";
  });
  await kill(third);
  rmSync(at("e/data"), { recursive: true });
  const changeLeaders = async (): Promise<void> => {
    for (const to of ["w-b", "w-a", "w-b", "w-a"]) {
      await sleep(3000);
      await lab.ask("transfer", to);
    }
  };
  const [{ token, done }] = await Promise.all([invite("witness", "--replace", "w-c"), changeLeaders()]);
  third = (await joinWitness("e", "w-c", token, "127.0.0.4")).witness;
  succeeded(await done);
});

test("the CA's folder can check, replace and renew the certificates of joined machines", async () => {
  const dir = ["--dir", at("ca")];
  assert.match(succeeded(await lab.ask("tls", "check", ...dir, "--identity", "")), /witness\/w-c/);
  assert.match(succeeded(await lab.ask("tls", "replace-ca", "trust", ...dir)), /w-c -cf - ca.crt \| ssh/);
  assert.match(succeeded(await run(["tls", "renew", ...dir])), /w-c -cf - ca.crt witness.crt witness.key/);
});
