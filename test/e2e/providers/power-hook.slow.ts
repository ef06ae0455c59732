/** The example hook for fence agents, with the real fence_ipmilan against ipmi_sim. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { skipWithoutIpmi, startController } from "../harness/providers/ipmi.js";
import { closedLab, PROVIDER, put } from "../harness/providers/lab.js";
import { sandbox } from "../harness/providers/sandbox.js";
import { skipWithoutSystemd } from "../harness/tickets/systemd.js";

const options = { skip: skipWithoutSystemd() || skipWithoutIpmi() };

test("power-fence succeeds only if every host is off, and never powers one on", options, async (t) => {
  const lab = closedLab(t);
  const { ok, fails, folder } = await sandbox(t, lab, "power-fence");
  const db = await startController(t, lab, PROVIDER);
  const web = await startController(t, lab, PROVIDER, 624);
  const power = (): boolean[] => [db.isOn(), web.isOn()];
  const write = (host: string, text: string): string => put(join(folder, `fence/shop/a/${host}.conf`), text);
  const facts = { GROUP: "shop", FROM: "a" };

  await fails(/No such file/, "off", facts);
  write("web", `${web.options}\naction=reboot`);
  for (const mistake of ["password=x", "pasword="]) {
    write("db", db.options.replace("password=", mistake));
    await fails(/db.conf: .*Failed/, "rehearse", facts);
  }
  write("db", `${db.options}\npower_timeout=5`);
  await ok("rehearse", facts);
  await ok("rehearse", { ...facts, FROM: "" });
  await fails(/POINTSMAN_FROM/, "off", { ...facts, FROM: "" });
  await fails(/must use "rehearse"/, "off", { ...facts, KIND: "rehearsal" });
  assert.deepEqual(power(), [true, true]);

  db.powerOn("false");
  await fails(/db.conf: .*Timed out waiting to power OFF/, "off", facts);
  assert.deepEqual(power(), [true, false]);
  db.powerOn();
  assert.match(await ok("off", facts), /web.conf: Success: Already OFF/);
  assert.deepEqual(power(), [false, false]);
  lab.isolate(PROVIDER);
  await fails(/conf: .*(timed out|Failed)/, "off", facts);
});

test("a fence agent has the traps that the manual names", options, async (t) => {
  const lab = closedLab(t);
  const host = await startController(t, lab, PROVIDER);
  const agent = (lines: string): number => {
    const call = { input: `${host.options}\n${lines}\n`, timeoutMs: 90_000 };
    return Number(lab.run(1, "sh", ["-c", "/usr/sbin/fence_ipmilan >&2; echo $?"], call));
  };
  assert.deepEqual(["action=status", "action=off", "action=status"].map(agent), [0, 0, 2]);
  assert.deepEqual(["password=x\naction=status", "password=x\naction=validate-all"].map(agent), [1, 0]);
  agent("acton=off");
  assert.ok(host.isOn());
});
