/** An agent's balancers in a process of their own, which a test can give another user or sandbox. */
import { Balancers } from "../../../src/agent/balancers.js";
import type { BalancerOrder } from "../../../src/kinds/balancers/contract.js";

const balancers = new Balancers(JSON.parse(process.argv[2] ?? ""));
const user = Number(process.argv[3]);
// Only now, because that user may be unable to read the checkout.
process.setgid?.(user);
process.setuid?.(user);
process.on("message", async ([id, order]: [number, BalancerOrder]) =>
  process.send?.([id, await balancers.carryOut(order)]),
);
