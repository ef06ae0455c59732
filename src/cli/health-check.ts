/**
 * The image's health check: does the event loop of the witness or agent in this container still run?
 *
 * It does not ask for a leader, because restarting a process that has lost its majority helps nobody. It loads nothing
 * else of Pointsman, so that it is quick on a busy machine, and it leaves the time limit to its caller.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { connect } from "node:net";

// Other containers may share the network namespace, so only the sockets of this one's processes count.
const open = new Set(readdirSync("/proc").flatMap((name) => (/^\d+$/.test(name) ? filesOf(name) : [])));
const paths = readFileSync("/proc/net/unix", "utf8")
  .split("\n")
  .map((line) => line.trim().split(/ +/))
  .flatMap((fields) => (open.has(`socket:[${fields[6]}]`) ? fields.slice(7).join(" ") : []));
const path =
  paths.find((one) => one.endsWith("/admin.sock") && existsSync(one)) ??
  // The kernel shows the zero bytes of an abstract name as @.
  paths.find((one) => one.startsWith("@pointsman-agent/"))?.replaceAll("@", "\0");

if (path === undefined) fail("no witness or agent is listening");
// The kernel accepts connections even for a process that hangs. A live witness sends HTTP/2's settings, and an agent
// closes the connection.
connect({ path })
  .on("data", () => process.exit(0))
  .on("end", () => process.exit(0))
  .on("error", ({ message }) => fail(message));

function fail(why: string): never {
  console.error(why);
  process.exit(1);
}

/** Processes and their files come and go while /proc is read. */
function filesOf(pid: string): string[] {
  const attempt = <T>(read: () => T): T | [] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  const folder = `/proc/${pid}/fd`;
  return attempt(() => readdirSync(folder)).flatMap((fd) => attempt(() => readlinkSync(`${folder}/${fd}`)));
}
