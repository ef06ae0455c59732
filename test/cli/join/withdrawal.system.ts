/** What an invitation leaves behind when it ends after a certificate was issued. The tests share one real witness. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { until } from "../../support/until.js";
import { certified, firstWitness, isRevoked, refused, succeeded } from "./fixture.js";

const lab = await firstWitness();
const { client, invite } = lab;

const members = async (): Promise<string> =>
  (await client.members()).members.map(({ member }) => member.witness).join();
const settings = async (): Promise<{ groups: Record<string, { priority?: number }> }> => ({
  ...parse(succeeded(await lab.ask("config", "show"))),
  version: null,
});

test("an invitation that nobody has used revokes nothing", async () => {
  refused(await (await invite("witness")).withdraw(), /\[called_off\]/);
  assert.deepEqual((await client.listAccess()).revocations, []);
});

for (const isAdmitted of [false, true]) {
  const when = isAdmitted ? "after" : "before";

  test(`a witness that is turned away ${when} its admission keeps neither certificate nor membership`, async () => {
    const invitation = await invite("witness", "--site", "b");
    const certificate = await certified(lab, invitation.token, isAdmitted);
    assert.equal(await isRevoked(lab, "witness/w-b", certificate), false);
    refused(await invitation.withdraw(), /certificate of witness\/w-b is revoked.*\[called_off\]/s);
    assert.ok(await isRevoked(lab, "witness/w-b", certificate));
    assert.equal(await members(), "w-a");
  });

  test(`an agent that is turned away ${when} its admission is revoked, and not in the configuration`, async () => {
    const before = await settings();
    const invitation = await invite("agent", "--site", "b", "--name", "web-b");
    const certificate = await certified(lab, invitation.token, isAdmitted);
    assert.equal(await isRevoked(lab, "agent/web-b", certificate), false);
    refused(await invitation.withdraw(), /certificate of agent\/web-b is revoked.*\[called_off\]/s);
    assert.ok(await isRevoked(lab, "agent/web-b", certificate));
    assert.deepEqual(await settings(), before);
  });
}

test("turning an agent away undoes no later change of the configuration", async () => {
  const invitation = await invite("agent", "--site", "b", "--name", "web-b");
  const certificate = await certified(lab, invitation.token, true);
  const document = succeeded(await lab.ask("config", "show")).replace("mode: observe", "$&\n    priority: 7");
  await client.applyConfig({ document, despiteTrial: true });
  refused(await invitation.withdraw(), /cannot fail over until agent web-b runs/);
  assert.ok(await isRevoked(lab, "agent/web-b", certificate));
  assert.equal((await settings()).groups["shop"]?.priority, 7);
});

test("expiry revokes the certificate too", async (t) => {
  const invitation = await invite("witness", "--name", "w-late");
  const certificate = await certified(lab, invitation.token, true);
  const { now } = Date;
  t.mock.method(Date, "now", () => now() + 2 * 3_600_000);
  refused(await invitation.done, /is revoked.*\[invitation_expired\]/s);
  assert.ok(await isRevoked(lab, "witness/w-late", certificate));
  assert.equal(await members(), "w-a");
});

test("a superseded invitation leaves its machine to the newer one, and says how to revoke it", async () => {
  const older = await invite("witness", "--name", "w-twice");
  const certificate = await certified(lab, older.token, false);
  const newer = await invite("witness", "--name", "w-twice");
  refused(await older.done, /pointsman access revoke witness\/w-twice --force/);
  assert.equal(await isRevoked(lab, "witness/w-twice", certificate), false);
  await newer.withdraw();
});

test("without a witness to ask, invite prints a command that revokes the certificate later", async () => {
  const invitation = await invite("witness", "--name", "w-alone", "--timeout", "30s", "--patience", "1s");
  const certificate = await certified(lab, invitation.token, false);
  lab.first.child.kill("SIGKILL");
  await lab.first.done;
  const ended = await invitation.withdraw();
  refused(ended, /certificate of witness\/w-alone still works.*\[called_off\]/s);
  lab.startWitness("a");
  await until("it is back", () => client.status({ linearizable: true }));
  succeeded(await lab.ask(...(/pointsman (access revoke .*)/.exec(ended.stderr)?.[1] ?? "").split(" ")));
  assert.ok(await isRevoked(lab, "witness/w-alone", certificate));
});
