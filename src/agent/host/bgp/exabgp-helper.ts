#!/usr/bin/env node
/**
 * The program that ExaBGP runs for us (`process` in its configuration): it turns leases into routes, and routes end
 * with them.
 *
 *   process pointsman { run /usr/bin/pointsman-exabgp /run/pointsman/exabgp.sock; encoder text; }
 *
 * ExaBGP keeps announcing a route whatever happens to the process that requested it. So the agent gives this helper an
 * end time instead (on the clock that all processes of a host share), and the helper withdraws the route at that time.
 * So the routes of a killed or paused agent never outlast its lease, and an agent that restarts in time keeps them.
 *
 * The helper withdraws everything before it exits. A killed helper cannot, and the agent may be killed with it. So each
 * announced route is saved with its end time in a file next to the socket. ExaBGP starts another helper, which
 * withdraws each route at its end time unless an agent has renewed it.
 */
import { lstatSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import {
  EXABGP_ORDER_BYTES_MAX,
  EXABGP_ROUTE_MS_MAX,
  EXABGP_ROUTES_BYTES_MAX,
} from "../../../io/limits/host.js";
import { IGNORED_SIGNALS, ignoreStraySignals } from "../../../io/signals.js";
import { hostMs } from "../route.js";
import {
  CAN_KEEP,
  type ExabgpOrder,
  formatSavedRoute,
  parseSavedRoute,
  readOrder,
  type SavedRoute,
} from "./exabgp-order.js";

interface Announced {
  /** On the host's monotonic clock, ms. */
  readonly untilMs: number;
  readonly timer: NodeJS.Timeout;
}

await ignoreStraySignals();

const announced = new Map<string, Announced>();

const [, , path] = process.argv;
if (path === undefined) {
  process.stderr.write("usage: pointsman-exabgp SOCKET   (the socket that the agent's file names)\n");
  process.exit(2);
}
const list = `${path}.routes`;

function warn(text: string): void {
  process.stderr.write(`pointsman-exabgp: ${text}\n`);
}

/** Withdraws everything and exits. The list stays: the next process withdraws again, in case ExaBGP missed it. */
function withdrawAndExit(code: number): never {
  for (const route of announced.keys()) process.stdout.write(`withdraw route ${route}\n`);
  process.exit(code);
}

process.on("uncaughtException", (error) => {
  warn(`internal error, all routes are withdrawn: ${error.stack ?? error.message}`);
  withdrawAndExit(1);
});
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const)
  if (!IGNORED_SIGNALS.includes(signal)) process.on(signal, () => withdrawAndExit(0));
// ExaBGP answers each line on our input, and closes it when it ends.
process.stdin.resume();
process.stdin.on("end", () => withdrawAndExit(0));
process.stdin.on("error", () => withdrawAndExit(0));
// ExaBGP is no longer reading.
process.stdout.on("error", () => process.exit(0));
process.stderr.on("error", () => {});

let isListWritten = true;

/** A process may be killed at any time, so the file is replaced atomically. */
function saveRoutes(): void {
  try {
    const lines = [...announced].map(([route, { untilMs }]) => formatSavedRoute({ route, untilMs }));
    writeFileSync(`${list}.new`, lines.join(""));
    renameSync(`${list}.new`, list);
    isListWritten = true;
  } catch (error) {
    if (isListWritten)
      warn(`cannot write ${list}, so a route may stay announced if this program is killed: ${String(error)}`);
    isListWritten = false;
  }
}

/** Adopts the routes that a previous process announced and did not withdraw. */
function takeOver(): void {
  let text: string;
  try {
    if (statSync(list).size > EXABGP_ROUTES_BYTES_MAX) throw new Error("it is too long");
    text = readFileSync(list, "utf8");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") warn(`cannot read ${list}: ${String(error)}`);
    return;
  }
  for (const line of text.split("\n")) {
    const saved = parseSavedRoute(line);
    if (saved !== null) keep(saved);
  }
}

/** Withdraws the route at its end time, or now if that has passed. Returns whether it may be announced. */
function keep({ route, untilMs }: SavedRoute): boolean {
  const leftMs = Math.min(untilMs - hostMs(), EXABGP_ROUTE_MS_MAX);
  if (leftMs <= 0) {
    withdraw(route);
    return false;
  }
  clearTimeout(announced.get(route)?.timer);
  announced.set(route, { untilMs, timer: setTimeout(() => withdraw(route), leftMs) });
  return true;
}

function withdraw(route: string): void {
  clearTimeout(announced.get(route)?.timer);
  process.stdout.write(`withdraw route ${route}\n`);
  if (announced.delete(route)) saveRoutes();
}

function execute({ prefix, nextHop, epoch, untilMs, isKept }: ExabgpOrder): void {
  const route = `${prefix} next-hop ${nextHop}`;
  if (!keep({ route, untilMs: untilMs ?? 0 })) return;
  if (isKept) {
    clearTimeout(announced.get(route)?.timer);
    announced.delete(route);
  }
  saveRoutes();
  // ExaBGP ignores duplicates. The newest epoch has the lowest metric.
  process.stdout.write(`announce route ${route} med ${Math.max(0, 2 ** 31 - epoch)}\n`);
}

/** Executes each complete line; a partial line at the end of the connection is ignored. */
function listen(socket: Socket): void {
  let rest = "";
  socket.setEncoding("utf8");
  socket.on("error", () => {});
  socket.on("data", (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    if (lines.includes(CAN_KEEP)) socket.write("ok\n");
    const orders = lines.filter((line) => line !== CAN_KEEP).map(readOrder);
    if (orders.includes(null) || rest.length > EXABGP_ORDER_BYTES_MAX) {
      warn("an order could not be read; its connection is closed");
      socket.destroy();
      return;
    }
    for (const order of orders) {
      if (order === null) continue;
      execute(order);
      socket.write("ok\n");
    }
  });
}

takeOver();
try {
  // Left behind by a previous process. Anything other than a socket is somebody else's file.
  if (lstatSync(path).isSocket()) rmSync(path, { force: true });
} catch {
  // There is none.
}
// Whoever may write to it announces routes: the user of ExaBGP, and root.
process.umask(0o077);
const server = createServer(listen);
server.listen(path);
server.on("error", (error) => {
  warn(error.message);
  process.exit(1);
});
