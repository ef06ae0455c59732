/**
 * One client process of `npm run bench -- raft`: connects, and puts on the load that it is ordered to (send.ts).
 *
 * Started with IPC: `{address, system, identityFile}` in argv, then orders in, results out.
 */
import { connectTo, etcdSend, exerciseSend, type LoadOrder, load } from "./send.js";

const [address = "", system = "", identityFile = ""] = process.argv.slice(2);
const session = connectTo(address, identityFile);
session.on("error", (error) => {
  console.error(`${system} at ${address}: ${error.message}`);
  process.exit(1);
});
const send = system === "etcd" ? etcdSend(session) : exerciseSend(session);
process.on("message", (order: LoadOrder) => {
  void load(send, order).then((result) => process.send?.(result));
});
process.on("disconnect", () => process.exit(0));
session.once("connect", () => process.send?.("ready"));
