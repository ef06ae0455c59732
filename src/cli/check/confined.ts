/**
 * Runs `agent check` with no more capabilities than the agent's unit allows. A root shell has them all, and would pass
 * what fails in the agent: for one, Linux refuses to start a program whose file has a capability outside that set.
 */
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { AGENT_UNIT } from "../../agent/host/systemd/database-units.js";
import { hasSystemd, namesIn, showUnits } from "../../agent/host/systemd/systemctl.js";
import { oneLine } from "../../io/log/printable.js";
import { messageOf } from "../../runtime/failure.js";
import { type HostFinding, warning } from "./finding.js";

const PROGRAM = fileURLToPath(new URL("./confined-main.js", import.meta.url));
const WHAT = `capabilities of ${AGENT_UNIT}`;
/** Far more than the findings of the largest file. Unit: bytes. */
const ANSWER_BYTES_MAX = 64 * 1024 * 1024;

/** `here` does the same in this process, where that unit does not run this file, or the limit cannot be applied. */
export async function checkConfined<Check extends { readonly host: readonly HostFinding[] }>(
  file: string,
  isFirst: boolean,
  here: () => Promise<Check>,
): Promise<Check> {
  const withWarning = (check: Check, problem: string): Check => ({
    ...check,
    host: [...check.host, warning(WHAT, problem)],
  });
  let check: Check | null;
  try {
    check = await runConfined<Check>(file, isFirst);
  } catch (thrown) {
    const why = oneLine((thrown as { stderr?: string }).stderr || messageOf(thrown), 200);
    return withWarning(
      await here(),
      `they could not be applied, so the agent may fail where this check passes (${why})`,
    );
  }
  if (check === null) return here();
  if (!check.host.some(({ problem }) => /operation not permitted|EPERM/i.test(problem ?? ""))) return check;
  return withWarning(
    check,
    "they may be why something is not permitted. If `getcap PROGRAM` names one, add it to CapabilityBoundingSet with `systemctl edit pointsman-agent`",
  );
}

/** Null if the unit does not run this file. */
async function runConfined<Check>(file: string, isFirst: boolean): Promise<Check | null> {
  if (!hasSystemd() || process.getuid?.() !== 0) return null;
  const [unit] = await showUnits([AGENT_UNIT]);
  if (unit === undefined || !unit.ExecStart.includes(resolve(file))) return null;
  const kept = namesIn(unit.CapabilityBoundingSet).map((name) => name.replace(/^cap_/, "+"));
  const limit = `--bounding-set=${["-all", ...kept].join()}`;
  const words = [limit, process.execPath, PROGRAM, file, String(isFirst)];
  const { stdout } = await promisify(execFile)("setpriv", words, { maxBuffer: ANSWER_BYTES_MAX });
  return JSON.parse(stdout);
}
