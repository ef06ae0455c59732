/**
 * The units of examples/systemd start in an order that there is, beside those that Debian's hosts have. When there is
 * none, systemd leaves out a job of its own choice.
 */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { unpackDebian } from "../../../support/debian.js";

const EXAMPLES = fileURLToPath(new URL("../../../../../examples/systemd", import.meta.url));
const OURS = ["pointsman-fence", "pointsman-agent", "pointsman@w-a"];
const PACKAGES = ["systemd", "cloud-init", "nftables", "ufw", "ifupdown", "network-manager"];
const NETWORKS = ["networking", "NetworkManager", "systemd-networkd"];

const isThere = spawnSync("systemd-analyze", ["--version"]).status === 0 || process.env["CI"] === "true";

test("a host boots with fence, agent and witness, whatever sets up its network", {
  skip: isThere ? false : "systemd-analyze is not there",
}, (t) => {
  const root = unpackDebian(t, PACKAGES);
  if (root === null) return;
  // Old scripts would have to be run to be enabled.
  for (const path of [
    "etc/init.d",
    "lib/systemd/systemd-sysv-install",
    "usr/lib/systemd/systemd-sysv-install",
  ])
    rmSync(join(root, path), { recursive: true, force: true });
  // Releases of Debian differ in the folder, and in the names.
  const folders = ["lib/systemd/system", "usr/lib/systemd/system"].map((path) => join(root, path));
  const units = folders.flatMap((folder) => (existsSync(folder) ? readdirSync(folder) : []));
  const cloudInit = units.filter((unit) => /^cloud-(init|config|final).*\.service$/.test(unit));
  assert.ok(cloudInit.length >= 4, units.join(" "));
  cpSync(EXAMPLES, join(root, "etc/systemd/system"), { recursive: true });
  cpSync("/usr/bin/env", join(root, "usr/bin/env"));
  const systemctl = (...args: string[]): void =>
    void execFileSync("systemctl", [`--root=${root}`, "--quiet", ...args], { stdio: "pipe" });
  systemctl("enable", ...OURS, ...cloudInit, ...NETWORKS, "nftables", "ufw");
  // On a real host a generator does this.
  systemctl("add-wants", "multi-user.target", "cloud-init.target");
  const verify = (...units: string[]): string => {
    const args = ["verify", "--man=no", `--root=${root}`, ...units];
    return spawnSync("systemd-analyze", args, { encoding: "utf8" }).stderr;
  };
  assert.equal(verify("multi-user.target"), "");
  assert.equal(verify(...OURS.map((unit) => `${unit}.service`)), "");
});
