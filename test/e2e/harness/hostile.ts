/**
 * `npm run bench -- hostile --minutes 10`: nothing that comes from outside stops a witness. Needs root, `ip`, `nft`,
 * `ping`, `arping` and faketime.
 *
 * Real witnesses check a service that answers with the worst of each kind, ask a name server that answers garbage, and
 * have strangers at every port. A failover is made once a minute.
 *
 *   --minutes N   (default 10)
 *   --tls         the cluster requires TLS, and strangers also begin 500 handshakes a second
 *
 * The last line is one JSON object. Exit code 1 when the leader changed, a lease was lost, a witness took 150 MB or
 * more, two hosts served at once, or a failover took longer than `pointsman config check` says.
 */

import { readOptions } from "../../../sim/command-line.js";
import { raisePriority } from "../../bench/priority.js";
import { playHostile } from "./hostile/play.js";
import { skipTickets } from "./tickets/scene.js";

const values = readOptions(import.meta.url, {
  minutes: { type: "string", default: "10" },
  tls: { type: "boolean", default: false },
});
const minutes = Number(values.minutes);
const reason = skipTickets();
if (!(minutes > 0) || reason !== false) {
  console.error(reason === false ? "--minutes takes a number above 0" : `cannot be played here: ${reason}`);
  process.exit(2);
}
raisePriority();
const report = await playHostile(
  minutes * 60_000,
  40_000,
  (line) => console.error(`${new Date().toISOString().slice(11, 19)}  ${line}`),
  values.tls,
);
console.log(JSON.stringify({ minutes, tls: values.tls, ...report }));
process.exit(report.ok ? 0 : 1);
