/** Signals withdraw an invitation, and a withdrawal cuts off no machine that is running. In order. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { until } from "../../support/until.js";
import { MAIN, type Running, start } from "../command.js";
import { certified, firstWitness, isRevoked, printed, refused, succeeded } from "./fixture.js";

const lab = await firstWitness();
const { at, client, invite, inviteLine } = lab;
let third: Running;

async function members(): Promise<string> {
  const all = (await client.status({ linearizable: true })).members;
  return all.map(({ member }) => `${member.witness} ${member.role}`).join(", ");
}

async function stopThird(): Promise<void> {
  third.child.kill("SIGKILL");
  await third.done;
}

test("SIGTERM revokes the certificate", async () => {
  const command = start(inviteLine("witness", "--name", "w-term"));
  const certificate = await certified(lab, await printed(command, /pm1_\S+/), true);
  command.child.kill("SIGTERM");
  refused(await command.done, /\[called_off\]/);
  assert.ok(await isRevoked(lab, "witness/w-term", certificate));
  assert.equal(await members(), "w-a voter");
});

test("closing the terminal revokes the certificate", async (t) => {
  const words = [process.execPath, MAIN, ...inviteLine("witness", "--name", "w-hup")];
  const terminal = spawn("script", ["-qc", `exec "${words.join('" "')}"`, "/dev/null"]);
  t.after(() => terminal.kill());
  let shown = "";
  terminal.stdout.on("data", (data: Buffer) => {
    shown += data;
  });
  const token = await until("it prints the line", () => /pm1_\S+(?=\s)/.exec(shown)?.[0]);
  const certificate = await certified(lab, token, true);
  terminal.kill("SIGKILL");
  await until("it is revoked", () => isRevoked(lab, "witness/w-hup", certificate));
  assert.equal(await members(), "w-a voter");
});

test("a name whose invitation was withdrawn can be invited again at once", async () => {
  const withdrawn = await invite("witness", "--site", "b");
  await certified(lab, withdrawn.token, true);
  await withdrawn.withdraw();
  const second = await invite("witness", "--site", "b");
  await lab.joinWitness("b", "w-b", second.token, "127.0.0.2");
  succeeded(await second.done);
  const last = await invite("witness");
  third = (await lab.joinWitness("c", "w-c", last.token, "127.0.0.3")).witness;
  succeeded(await last.done);
});

test("a witness that returns while it is being replaced keeps its certificate and its vote", async () => {
  const own = new X509Certificate(readFileSync(at("c/tls/witness.crt")));
  await stopThird();
  const invitation = await invite("witness", "--replace", "w-c");
  await certified(lab, invitation.token, true);
  third = lab.startWitness("c");
  await printed(third, /witness started/);
  refused(await invitation.withdraw(), /still works.*access revoke witness\/w-c --older-than/s);
  assert.equal(await isRevoked(lab, "witness/w-c", own), false);
  assert.equal(await members(), "w-a voter, w-b voter, w-c voter");
});

test("a lost witness stays a member when its replacement is revoked, even if that is cancelled again", async () => {
  await stopThird();
  const invitation = await invite("witness", "--replace", "w-c");
  const certificate = await certified(lab, invitation.token, true);
  refused(await invitation.withdraw(), /is revoked.*tls renew witness\/w-c/s);
  assert.ok(await isRevoked(lab, "witness/w-c", certificate));
  refused(await lab.ask("members", "remove", "w-c"), /called off already/);
  assert.equal(await members(), "w-a voter, w-b voter, w-c voter");
  succeeded(await lab.ask("members", "remove", "w-c", "--force"));
});
