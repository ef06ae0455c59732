/**
 * A client that connects every 20 ms: `node client.js ADDRESS PORT`. One line for each attempt: when it began
 * (monotonic clock of the machine, ms) and, if it was answered, when and by whom. A line of input sets the interval.
 */
import { connect } from "node:net";
import { createInterface } from "node:readline";

const [host = "", port = "80"] = process.argv.slice(2);
const EVERY_MS = 20;
/** What is not answered by then is given up; the next attempts run already. */
const PATIENCE_MS = 500;

const nowMs = (): number => Number(process.hrtime.bigint() / 1000n) / 1000;

function attempt(): void {
  const sinceMs = nowMs();
  const socket = connect({ host, port: Number(port), noDelay: true });
  socket.setTimeout(PATIENCE_MS, () => socket.destroy());
  socket.on("error", () => {});
  socket.once("close", () => {
    if (socket.bytesRead === 0) process.stdout.write(`${sinceMs}\n`);
  });
  socket.once("data", (name: Buffer) => {
    process.stdout.write(`${sinceMs} ${nowMs()} ${name.toString("latin1").trim()}\n`);
    socket.destroy();
  });
}

let timer = setInterval(attempt, EVERY_MS);
process.stdout.on("error", () => process.exit(0));
createInterface({ input: process.stdin })
  .on("line", (everyMs) => {
    clearInterval(timer);
    timer = setInterval(attempt, Number(everyMs));
  })
  .on("close", () => process.exit(0));
