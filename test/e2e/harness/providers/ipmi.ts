/** A host's management controller, played by ipmi_sim. The host's power is a file. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { scratchDirectory } from "../../../support/directories.js";
import type { NetLab } from "../../../support/netns.js";
import { skipWithout } from "../../../support/programs.js";
import { until } from "../../../support/until.js";
import { put, SECRET } from "./lab.js";

export interface Controller {
  /** The lines for the fence agent, without a final line feed. */
  readonly options: string;
  isOn(): boolean;
  /** `effect`: a shell command that runs before the power changes; if it fails, the host stays on. */
  powerOn(effect?: string): void;
}

const CHASSIS = `#!/bin/sh
case "$1 $2" in
  "get power") echo "power:$(cat power)" ;;
  "set power") if sh effect; then echo "$3" > power; fi ;;
esac`;
const COMMANDS = `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_enable 0x20
`;

export function skipWithoutIpmi(): string | false {
  return skipWithout("ipmi_sim", "ipmitool", "/usr/sbin/fence_ipmilan");
}

export async function startController(
  t: TestContext,
  lab: NetLab,
  site: number,
  port = 623,
): Promise<Controller> {
  const cwd = scratchDirectory(t);
  const settings = `name "bmc"
set_working_mc 0x20
startlan 1
addr ${lab.address(site)} ${port}
priv_limit admin
allowed_auths_admin md5
guid 0123456789abcdef0123456789abcdef
endlan
chassis_control "./chassis"
user 2 true "fence" "${SECRET}" admin 10 md5
`;
  put(join(cwd, "lan.conf"), settings);
  put(join(cwd, "commands"), COMMANDS);
  put(join(cwd, "chassis"), CHASSIS, 0o755);
  const powerOn = (effect = ""): void => {
    put(join(cwd, "effect"), effect);
    put(join(cwd, "power"), "1");
  };
  powerOn();
  lab.spawn(site, "ipmi_sim", ["-n", "-c", "lan.conf", "-f", "commands", "-s", cwd], {
    cwd,
    stdio: "ignore",
  });
  await until("ipmi_sim listens", () => lab.run(site, "ss", ["-uln"]).includes(`:${port} `));
  return {
    options: `ip=${lab.address(site)}\nipport=${port}\nlanplus=1\ncipher=3\nusername=fence\npassword=${SECRET}`,
    isOn: () => readFileSync(join(cwd, "power"), "utf8").trim() !== "0",
    powerOn,
  };
}
