/** Protects what serves at the lab's virtual address by the guided commands, saying yes to every offer. */
import { fileURLToPath } from "node:url";
import { MACHINES, VIP } from "./addresses.js";
import type { Lab } from "./lab.js";
import type { Machine } from "./machine.js";
import type { Terminal } from "./terminal.js";
import { invitationOf } from "./transcript.js";

const RECEIVER = fileURLToPath(new URL("./receiver.js", import.meta.url));
const RECEIVER_PORT = 9000;

export interface Message {
  readonly event: string;
  readonly severity: string;
}

/** `options`: those of `init` that describe the service. Resolves with a list that gains the receiver's messages. */
export async function protectAddress(lab: Lab, options: string): Promise<readonly Message[]> {
  const [a, b, c] = [lab.machine("web-a"), lab.machine("web-b"), lab.machine("c")];
  const { address, spawnClient } = lab.addClientMachine();
  const messages: Message[] = [];
  spawnClient(process.execPath, [RECEIVER, `${RECEIVER_PORT}`], {
    stdio: ["ignore", "ignore", "inherit", "ipc"],
  }).on("message", (message: Message) => messages.push(message));
  const type = (machine: Machine, line: string): Terminal => {
    const terminal: Terminal = machine.type(line, (prompt) => {
      if (prompt !== "> ") return prompt.includes("[y/N]") ? "y" : undefined;
      const question = terminal.output.split("\n").at(-2) ?? "";
      if (question.startsWith("Password")) return a.read("/etc/pointsman/shop.secret").trim();
      if (question.includes("(systemd units)")) return /--units (\S+)/.exec(options)?.[1] ?? "";
      return question.startsWith("Run them now?") ? "yes" : "";
    });
    return terminal;
  };
  const sites = `--serving ${MACHINES["web-a"][0]} --standby ${MACHINES["web-b"][0]}`;
  const here = `--cluster shop --site none --host ${MACHINES.c[0]}`;
  await type(c, `pointsman init ${VIP}/24 ${options} ${sites} ${here}`).succeeds();
  for (const what of ["witness", "agent"])
    for (const [site, host] of Object.entries({ a, b })) {
      const invite = type(c, `pointsman invite ${what} --site ${site}`);
      await type(host, await invitationOf(invite)).succeeds();
      await invite.succeeds();
    }
  await type(c, `pointsman notify add webhook http://${address}:${RECEIVER_PORT}`).succeeds();
  await type(c, "pointsman enable shop").succeeds();
  await c.shows("status", /ready: would fail over/);
  return messages;
}
