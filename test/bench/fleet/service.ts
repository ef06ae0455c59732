/** One host's services: `node service.js NAME GROUPS`. Each accepts checks, and returns datagrams with the name. */
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { portOf } from "./groups.js";

const [name, groups] = process.argv.slice(2);
for (let group = 0; group < Number(groups); group++) {
  createServer((socket) => socket.on("error", () => {}).resume()).listen(portOf(group), "0.0.0.0");
  const socket = createSocket("udp4", (text, { port, address }) =>
    socket.send(`${text} ${name}`, port, address, () => {}),
  ).bind(portOf(group));
}
