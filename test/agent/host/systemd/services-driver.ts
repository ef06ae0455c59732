/** `node services-driver.js SERVICES ORDER...` plays the agent's core. A number sets the deadline, in ms from now. */
import { ServiceDeadline } from "../../../../src/agent/host/systemd/service-deadline.js";
import { HostedServices } from "../../../../src/agent/host/systemd/services.js";

const [listed = "", ...orders] = process.argv.slice(2);
const services = new HostedServices(JSON.parse(listed), new ServiceDeadline("my-shop", "web"), 0);
await services.adopt();
for (const order of orders) {
  if (order === "start") await services.start(null);
  else if (order === "stop") await services.stop();
  else if (order === "overdue") process.stdout.write(String(services.isOverdue));
  else if (order === "faults")
    for (const { message } of await services.faults()) process.stdout.write(`${message}\n`);
  else services.setDeadline(performance.now() + Number(order));
}
