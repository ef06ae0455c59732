/**
 * For the scripts of a package: `node may-restart.js UNIT` ends with 0 if the witness in that systemd unit may be
 * restarted now. Otherwise it says why not, and what is left to do. The witness may be of the previous release.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { LOCAL_SOCKET } from "../client/settings.js";
import { printable } from "../text/terminal.js";
import { whyNeeded } from "./spare-witness.js";

const [unit = ""] = process.argv.slice(2);
const why = await Promise.resolve(unit)
  .then(socketOf)
  .then(
    (socket) => whyNeeded(`unix:${socket}`),
    () => "its process could not be found",
  );
if (why !== null)
  console.error(
    `pointsman: ${unit} was not restarted, and still runs the old release: ${printable(why)}.\n` +
      "pointsman: as soon as `pointsman members` shows that a majority runs without it, or else at a quiet time, run: " +
      `systemctl restart ${unit}`,
  );
process.exit(why === null ? 0 : 1);

/** A drop-in may have given the witness another data directory. */
function socketOf(name: string): string {
  const pid = execFileSync("systemctl", ["show", "--property=MainPID", "--value", "--", name]);
  const words = readFileSync(`/proc/${Number(pid)}/cmdline`, "utf8");
  const data = /\0--data[\0=]([^\0]+)/.exec(words)?.[1];
  return data === undefined ? LOCAL_SOCKET : resolve(`/proc/${Number(pid)}/cwd`, data, "admin.sock");
}
