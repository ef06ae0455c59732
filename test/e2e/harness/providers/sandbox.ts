/** Runs an example hook in place of the witness in its supplied unit, with its limits, under real systemd. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { temporaryDirectory } from "../../../support/directories.js";
import type { NetLab } from "../../../support/netns.js";
import { THIS } from "../../../upgrade/packages.js";
import type { Ended } from "../command.js";
import { Host } from "../tickets/host.js";
import { Systemd } from "../tickets/systemd.js";
import { example, PATH, put, SECRET } from "./lab.js";

const STATE = "/var/lib/pointsman";
/** The unit ends after each call, and its /tmp with it; a witness's lasts. */
const DROP_IN = `[Service]
Type=oneshot
Restart=no
RestartForceExitStatus=
Environment=PATH=${PATH} TMPDIR=${STATE}
ExecStart=
ExecStart=/bin/sh /etc/pointsman/call`;

/** Variables of a hook, without POINTSMAN_. */
type Facts = Readonly<Record<string, string | number>>;

export interface Sandbox {
  /** The host's /etc/pointsman. */
  readonly folder: string;
  /** Expects exit code 0, and returns the standard output. */
  ok(words: string, facts?: Facts): Promise<string>;
  /** Expects the reason in the last line, which is the one that `status` shows. Returns the exit code. */
  fails(reason: RegExp, words: string, facts?: Facts): Promise<number | null>;
}

/** `api` replaces the provider's URL in the hook. */
export async function sandbox(t: TestContext, lab: NetLab, name: string, api = ""): Promise<Sandbox> {
  const host = await Host.boot(lab, 1, temporaryDirectory("hook"));
  const systemd = new Systemd(host);
  t.after(() => {
    systemd.powerOff();
    rmSync(host.directory, { recursive: true, force: true });
  });
  host.install(THIS);
  await systemd.boot();
  // PrivateDevices needs these in the host's own /dev.
  await systemd.run("cd /dev; mkdir -p pts shm; ln -sf pts/ptmx ptmx");
  await systemd.run("id pointsman || useradd --system --user-group --home-dir /nonexistent pointsman");
  await systemd.addUnits({
    "pointsman@.service": example("systemd/pointsman@.service"),
    "pointsman@.service.d/hook.conf": DROP_IN,
  });
  const folder = host.outside("/etc/pointsman");
  put(join(folder, "hooks", name), example(`hooks/${name}`).replace(/https:\/\/[\w.-]+/, api), 0o755);

  const call = async (words: string, facts: Facts = {}): Promise<Ended> => {
    const variables = Object.entries(facts).map(([key, value]) => `POINTSMAN_${key}=${value}`);
    const line = `${variables.join(" ")} /etc/pointsman/hooks/${name} ${words}`;
    put(join(folder, "call"), `${line} >${STATE}/out 2>${STATE}/err; echo $? >${STATE}/exit`);
    await systemd.run(
      "chown -R pointsman /etc/pointsman; systemctl start pointsman@w-a || systemctl status pointsman@w-a",
    );
    const read = (file: string): string => systemd.read(`${STATE}/${file}`).trim();
    const ended = { exit: Number(read("exit")), stdout: read("out"), stderr: read("err") };
    assert.ok(!(ended.stdout + ended.stderr).includes(SECRET), `${line} printed the secret`);
    return ended;
  };
  return {
    folder,
    ok: async (words, facts) => {
      const { exit, stdout, stderr } = await call(words, facts);
      assert.equal(exit, 0, stderr);
      return stdout;
    },
    fails: async (reason, words, facts) => {
      const { exit, stdout, stderr } = await call(words, facts);
      assert.notEqual(exit, 0, stdout);
      assert.match(stderr.split("\n").at(-1) ?? "", reason, stderr);
      return exit;
    },
  };
}
