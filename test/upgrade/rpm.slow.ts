/**
 * The RPM and its scripts, as far as Debian's `rpm` goes: neither dnf nor SELinux takes part.
 * `npm run release` runs this with the package that it has made, which `POINTSMAN_RPM` names.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { nodeWeakness } from "../../src/text/node-weakness.js";
import { act } from "../e2e/harness/act.js";
import { NAME } from "../e2e/harness/lab/addresses.js";
import { Lab, skipLab } from "../e2e/harness/lab/lab.js";
import type { Machine } from "../e2e/harness/lab/machine.js";
import { commandsOf, play, transcriptsOf } from "../e2e/harness/lab/transcript.js";
import { scratchDirectory } from "../support/directories.js";
import { skipWithout } from "../support/programs.js";
import { pack, THIS } from "./packages.js";

const [INIT = [], JOIN = [], , AGENTS = []] = transcriptsOf("start/first-cluster");
const OPTIONS = { skip: skipLab() || skipWithout("/usr/bin/rpmbuild"), timeout: 1_200_000 };
const ALL_COMPLETE = /(?:\b(?:complete|leads)\b.*){3}/s;
const ONLY_IN_OLD = "/usr/lib/pointsman/package/only-in-old";
const TRACES =
  "find /etc /usr /var/lib /run -xdev -name '*pointsman*' ! -path '/usr/local/*'; getent passwd pointsman || :";

/** Builds the npm package `$0` in the folder `$1`. With `$2`, it gets an earlier version, and a file of its own. */
const BUILD = `tar -xzf "$0" -C "$1"
if [ -n "$2" ]; then
  sed -i '0,/"version"/s/\\("version": "[^"-]*\\)[^"]*/\\1-0/' "$1/package/package.json"
  touch "$1/package/only-in-old"
fi
tar -czf "$1/changed.tgz" -C "$1" package
.ci/release/packages --only rpm --node conda-forge --from "$1/changed.tgz" --out "$1"`;

function rpmsOf(t: TestContext): Record<"old" | "next", Buffer> {
  const packed = pack(THIS, scratchDirectory(t, "rpm"));
  const build = (isOld: boolean): string => {
    const words = ["-ec", BUILD, packed, scratchDirectory(t, "rpm"), isOld ? "old" : ""];
    return execFileSync("sh", words, { cwd: THIS, encoding: "utf8", stdio: "pipe" }).trim();
  };
  return { old: readFileSync(build(true)), next: readFileSync(process.env["POINTSMAN_RPM"] ?? build(false)) };
}

/** Resolves with what the scripts said. rpm only warns if one of them fails, so a warning is a failure here. */
async function rpm(host: Machine, words: string, variables = ""): Promise<string> {
  // On Debian, rpm's database knows nothing of the C library.
  const printed = await host.run(`${variables} rpm --dbpath /var/lib/rpm --nodeps ${words} 2>&1`);
  assert.doesNotMatch(printed, /^(warning|error):|not found/m);
  return printed.match(/^pointsman: .*/gm)?.join("\n") ?? "";
}

function install(host: Machine, file: Buffer): Promise<string> {
  host.write("/tmp/new.rpm", file);
  return rpm(host, "--upgrade /tmp/new.rpm");
}

const pidOf = (host: Machine, unit: string): Promise<string> =>
  host.run(`systemctl show -P MainPID '${unit}'`);

test("the RPM installs, upgrades a running cluster, and is erased", OPTIONS, (t) => {
  const { old, next } = rpmsOf(t);
  return Lab.with({ service: NAME, machines: ["a", "b", "c"] }, async (lab) => {
    const [a, b, c, web] = [lab.machine("a"), lab.machine("b"), lab.machine("c"), lab.machine("web-a")];
    let traces = "";

    await act(t, "it makes the user and the data directory, and starts nothing", async () => {
      for (const host of [a, b, c, web]) {
        // RHEL has no such helper, and its /bin/sh is bash.
        await host.run("dpkg --purge pointsman; rm /usr/bin/deb-systemd-invoke; ln -sf bash /bin/sh");
        if (host === c) traces = await host.run(TRACES);
        assert.equal(await install(host, old), "");
      }
      assert.equal(await c.run("stat -c '%U %a' /var/lib/pointsman"), "pointsman 700");
      assert.equal(await c.run("systemctl list-units --no-legend 'pointsman*'"), "");
    });

    await act(t, "three witnesses and an agent run from it, beside an agent from the .deb", async () => {
      await play(lab, [...INIT, ...JOIN]);
      await a.shows("members", ALL_COMPLETE);
      await play(lab, [...AGENTS, ...commandsOf("a# pointsman enable shop --approve")]);
      // The old RPM has conda-forge's Node.js, which is weak until node.lock has a current one.
      if (nodeWeakness(await web.run("cat /usr/lib/pointsman/node/VERSION")) === null) return;
      await a.shows("status --verbose", /^! agent\/a, .*witness\/w-c: Node\.js .*\[node_http2\]$/m);
      await web.run("journalctl -u pointsman-agent | grep node_http2");
    });

    await act(t, "an upgrade leaves a witness running that the majority needs", async () => {
      await b.run("systemctl stop pointsman@w-b");
      const before = await pidOf(c, "pointsman@w-c");
      assert.match(await install(c, next), /w-c.service was not restarted.*while w-b is down/);
      assert.equal(await pidOf(c, "pointsman@w-c"), before);
    });

    await act(t, "it does not start a witness that was stopped", async () => {
      assert.equal(await install(b, next), "");
      assert.equal(await pidOf(b, "pointsman@w-b"), "0");
      await b.run("systemctl start pointsman@w-b");
      await a.shows("members", ALL_COMPLETE);
    });

    await act(
      t,
      "it restarts a spare witness, and reloads an agent, once the old files are gone",
      async () => {
        const check = `/bin/test ! -e ${ONLY_IN_OLD}`;
        await a.addUnits({ "pointsman@w-a.service.d/check.conf": `[Service]\nExecStartPre=${check}` });
        for (const [host, unit] of [
          [a, "pointsman@w-a"],
          [web, "pointsman-agent"],
        ] as const) {
          await host.run(`test -e ${ONLY_IN_OLD}`);
          const before = await pidOf(host, unit);
          assert.equal(await install(host, next), "");
          assert.ok(![before, "0"].includes(await pidOf(host, unit)), unit);
          assert.equal(await rpm(host, "--verify pointsman"), "");
        }
        await a.shows("members", ALL_COMPLETE);
        await lab.undisturbed("a");
      },
    );

    await act(t, "an erase stops the witness and keeps its data, with which it comes back", async () => {
      const pid = await pidOf(c, "pointsman@w-c");
      assert.equal(await rpm(c, "--erase pointsman"), "");
      await c.run(`test ! -e /proc/${pid} -a ! -e /usr/bin/pointsman -a ! -e /usr/lib/pointsman`);
      assert.equal(await install(c, next), "");
      assert.equal(await pidOf(c, "pointsman@w-c"), "0");
      await c.run("systemctl start pointsman@w-c");
      await a.shows("members", ALL_COMPLETE);
    });

    await act(
      t,
      "a purge leaves no file and no user, but keeps the fence of a host that has not left",
      async () => {
        await c.run("rm -r /etc/pointsman/*");
        assert.equal(await rpm(c, "--erase pointsman", "POINTSMAN_PURGE=yes"), "");
        assert.equal(await c.run(TRACES), traces);
        await assert.rejects(rpm(web, "--erase pointsman"), /this host serves shop/);
        await web.run("systemctl stop pointsman-agent");
        assert.match(await rpm(web, "--erase pointsman", "POINTSMAN_PURGE=yes"), /its fence is kept/);
        assert.equal(await pidOf(web, "pointsman-agent"), "0");
        assert.match(await web.run("nft list tables"), /pointsman-/);
      },
    );
  });
});
