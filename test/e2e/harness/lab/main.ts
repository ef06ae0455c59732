/** `npm run prove -- lab [--address]`: starts the lab for trying things by hand, until standard input ends. */
import { createInterface } from "node:readline";
import { MACHINES, MAIL_SERVER, NAME, VIP } from "./addresses.js";
import { KEY_FILE, Lab } from "./lab.js";
import type { Machine } from "./machine.js";

const ORDERS: Readonly<Record<string, (machine: Machine) => unknown>> = {
  off: (machine) => machine.switchOff(),
  on: (machine) => machine.switchOn(),
  reboot: (machine) => machine.reboot(),
  unplug: (machine) => machine.plug(false),
  plug: (machine) => machine.plug(true),
};
const USAGE = `Type ${Object.keys(ORDERS).join("|")} MACHINE here. Ctrl-D removes the lab.`;
const service = process.argv.includes("--address") ? VIP : NAME;

await Lab.with({ service, machines: ["a", "b", "c", "d", "db-a", "db-b"] }, async (lab) => {
  for (const { name } of lab.machines.values())
    console.log(`${lab.directory}/${name}/shell\t${MACHINES[name].join(" ")}`);
  console.log(
    `nginx serves http://${service}/health. The DNS key is ${KEY_FILE}; ${MAIL_SERVER.name} takes mail.`,
  );
  console.log(`See client.log and mail.log in ${lab.directory}.\n${USAGE}`);
  for await (const line of createInterface({ input: process.stdin })) {
    const [order = "", name = ""] = line.split(" ");
    try {
      await ORDERS[order]?.(lab.machine(name));
      console.log(order in ORDERS ? "done" : USAGE);
    } catch (error) {
      console.log(String(error));
    }
  }
});
