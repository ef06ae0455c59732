/** Types the commands of docs/start in the lab; first-cluster.slow.ts and add-leave.slow.ts have the rest. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { until } from "../support/until.js";
import { installThis, THIS } from "../upgrade/packages.js";
import { act } from "./harness/act.js";
import { NAME } from "./harness/lab/addresses.js";
import { packagedDeb } from "./harness/lab/debs.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import type { Machine } from "./harness/lab/machine.js";
import { Pages } from "./harness/lab/pages.js";
import { transcriptsOf } from "./harness/lab/transcript.js";

const VERSION: string = JSON.parse(readFileSync(join(THIS, "package.json"), "utf8")).version;
const WITNESSES = ["a", "b", "c"] as const;
const here = (line: string): Buffer =>
  execFileSync("sh", ["-ec", line], { cwd: THIS, stdio: "pipe", maxBuffer: 1 << 30 });

/** Makes root's home a checkout. The lab has no network, so npm works from this machine's cache. */
async function bringCheckout(machine: Machine): Promise<void> {
  const settings = `${here("npm config get registry cache")}offline=true\naudit=false\nprefix=/usr/local\n`;
  machine.write("/root/.npmrc", settings);
  machine.write("/usr/local/bin/node", readFileSync(process.execPath), 0o755);
  machine.write("/tmp/checkout.tar", here("git ls-files -co --exclude-standard | tar -cT -"));
  await machine.run(
    `ln -sf ${dirname(process.execPath)}/np[mx] /usr/local/bin; tar -xf /tmp/checkout.tar -C /root`,
  );
}

test("the commands of the first pages work", { skip: skipLab() }, (t) => {
  // Fills npm's cache.
  installThis();
  return Lab.with({ service: NAME, machines: [...WITNESSES, "d"] }, async (lab) => {
    const pages = new Pages("start", ["first-cluster", "add-service"]);
    const leave = pages.take("install", "pointsman leave");
    assert.ok(
      transcriptsOf("operate/leave").some((block) => block.some(({ line }) => line === leave)),
      "add-leave.slow.ts types it",
    );
    // upgrade/rpm.slow.ts installs the RPM; the lab has no dnf.
    pages.take("install", "dnf install");
    const own = lab.machine("d");
    const isGone = (): Promise<string> => own.run("! command -v pointsman");

    await act(t, "the .deb is purged and installed", async () => {
      await pages.type(own, "install", "apt purge");
      await isGone();
      own.write(`/root/pointsman_${VERSION}_amd64.deb`, packagedDeb());
      await pages.type(own, "install", "apt install", { VERSION });
      assert.equal(await own.run("pointsman --version"), VERSION);
    });

    await act(t, "a cluster is deployed from files, beside a live service", async () => {
      const printed = await pages.type(own, "from-files", "pointsman init");
      await pages.type(own, "from-files", "config check");
      lab.deploy(own, printed.match(/^.*\bssh root@.*/gm) ?? assert.fail(printed));
      await own.type(/^install .*identity.pem$/m.exec(printed)?.[0] ?? assert.fail(printed)).succeeds();
      await lab.machine("a").shows("status", /would fail over to b/);
      assert.match(await pages.type(own, "from-files", "access grant"), /OBSERVING/);
      await lab.undisturbed("a");
      for (const name of WITNESSES) lab.machine(name).switchOff();
      await own.run("cd /root; rm -r pointsman-tls .config/pointsman");
      await pages.type(own, "from-files", "tls init");
      await own.run(
        "cd /root; ls pointsman-tls/w-c/witness.crt; rm -rf .config/pointsman; dpkg --purge pointsman",
      );
    });

    await act(t, "a checkout and the npm package are installed and removed", async () => {
      await bringCheckout(own);
      await pages.type(own, "install", "systemd/install");
      assert.equal(await own.run("runuser -u pointsman -- pointsman --version"), VERSION);
      // The path of RHEL's sudo, which has its Node.js.
      const asOnRhel =
        "ln -s /usr/local/bin/node /sbin; PATH=/sbin:/bin:/usr/sbin:/usr/bin pointsman --version";
      assert.equal(await own.run(asOnRhel), VERSION);
      await own.run("rm /sbin/node; systemctl cat pointsman@w-a");
      await pages.type(own, "install", "npm uninstall");
      await isGone();
      await own.run("test ! -L /usr/bin/pointsman");
      await own.type("npm pack --silent --ignore-scripts").succeeds();
      await pages.type(own, "install", "npm install", { VERSION });
      assert.equal(await own.run("pointsman --version"), VERSION);
      await pages.type(own, "install", "npm uninstall");
    });

    await act(t, "the packages are built, with a warning if nodejs.org is out of reach", async () => {
      // The lab has no network, so it gets this machine's downloads of the older Node.js.
      const cache = here("bash -c '. .ci/release/common; echo $cache'").toString().trim();
      here(`bash -ec '.ci/release/node "$0"; rm -r "$0"' "$(mktemp -d)"`);
      own.write("/tmp/node.tar", here(`cd '${cache}'; tar -c *.conda`));
      await own.run(
        "mkdir -p /root/.cache/pointsman-release; tar -xf /tmp/node.tar -C /root/.cache/pointsman-release",
      );
      const build = "npm run packages";
      const printed = await pages.type(own, "install", build, {
        [build]: `NODEJS_ORG_MIRROR=http://127.0.0.1:1 ${build}`,
      });
      assert.match(printed, /older build takes its place/);
      await own.run(
        `cd /root/dist/packages; ls pointsman_${VERSION}_amd64.deb pointsman-${VERSION}.x86_64.rpm`,
      );
    });

    await act(t, "the demo fails over, attended or not", async () => {
      const demo = own.type(pages.take("demo", "npm ci"));
      await until("the demo runs", () => demo.output.includes("The demo is running"), { timeoutMs: 300_000 });
      const PID = await until("it lists its services", () => /site a .*: web (\d+)/.exec(demo.output)?.[1]);
      await pages.type(own, "demo", "kill", { PID });
      await until("b is primary", async () => /primary b/.test(await pages.type(own, "demo", "status")));
      demo.interrupt();
      await demo.ended;
      assert.match(await pages.type(own, "demo", "--script"), /"failover"/);
    });
    pages.expectAllUsed();
  });
});
