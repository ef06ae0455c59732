/**
 * A client of every group: `node client.js GROUPS SOURCE_ADDRESS EVERY_MS`. It sends datagrams, because so many
 * connections would take the processors that are measured. One line for each answer: group, round, when it asked, who
 * answered, and when.
 */
import { createSocket } from "node:dgram";
import { clockMs } from "../../e2e/harness/tickets/watched.js";
import { addressOf, portOf } from "./groups.js";

const [groups, source, everyMs] = process.argv.slice(2);
const lines: string[] = [];
const sockets = Array.from({ length: Number(groups) }, () =>
  createSocket("udp4", (text) => lines.push(`${text} ${clockMs()}\n`)).bind(0, source),
);
let round = 0;
setInterval(() => {
  process.stdout.write(lines.splice(0).join(""));
  round++;
  for (const [group, socket] of sockets.entries())
    socket.send(`${group} ${round} ${clockMs()}`, portOf(group), addressOf(group), () => {});
}, Number(everyMs));
