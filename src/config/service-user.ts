/** Root reads every file, so a check that root runs has to ask whether the witness's own user can. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** As in the systemd unit. */
export const SERVICE_USER = "pointsman";

/** Takes the user's groups and identity, and exits with 13 if the file cannot be opened then. */
const OPEN_AS_USER = `
const [user, group, path] = process.argv.slice(1);
process.initgroups(user, Number(group));
process.setgid(Number(group));
process.setuid(user);
try { require("node:fs").openSync(path); } catch (error) { if (error.code === "EACCES") process.exit(13); }`;

/** Whether the user can read the file. Null where that cannot be tried: this is not root, or there is no such user. */
export async function canUserRead(user: string, path: string): Promise<boolean | null> {
  if (process.getuid?.() !== 0) return null;
  const run = promisify(execFile);
  try {
    const group = (await run("id", ["-g", "--", user])).stdout.trim();
    await run(process.execPath, ["-e", OPEN_AS_USER, "--", user, group, path], { env: {} });
    return true;
  } catch (error) {
    return (error as { readonly code?: unknown }).code === 13 ? false : null;
  }
}
