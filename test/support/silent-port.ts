/**
 * A port that drops packets, as a dead site does: connecting to it neither succeeds nor fails.
 */
import { spawn } from "node:child_process";
import { connect } from "node:net";
import { until } from "./until.js";

export interface SilentPort {
  readonly port: number;
  /** From now on it answers, in HTTP. Who connected before is heard when the kernel repeats its packet, after 1 s. */
  wake(): void;
  close(): void;
}

/** A port that stays silent until it is woken or closed. */
export async function silentPort(host = "127.0.0.1"): Promise<SilentPort> {
  // A full accept queue drops further SYNs, as a firewall does: Linux keeps backlog + 1 unaccepted connections, and
  // this server waits for a word on its standard input.
  const script =
    "const fs = require('fs');" +
    "const s = require('http').createServer((_, answer) => answer.end('ok'));" +
    `s.listen(0, '${host}', 1, () => { fs.writeSync(1, String(s.address().port)); fs.readSync(0, Buffer.alloc(1)); })`;
  const holder = spawn(process.execPath, ["-e", script], { stdio: ["pipe", "pipe", "inherit"] });
  const port = await new Promise<number>((resolve, reject) => {
    holder.on("error", reject);
    holder.stdout.once("data", (data) => resolve(Number(String(data))));
  });
  const fillers = Array.from({ length: 4 }, () => connect(port, host));
  for (const filler of fillers) filler.on("error", () => {});
  await until("the accept queue is full", () => fillers.filter(({ pending }) => !pending).length >= 2);
  return {
    port,
    wake: () => {
      for (const filler of fillers) filler.destroy();
      holder.stdin.write("!");
    },
    close: () => {
      for (const filler of fillers) filler.destroy();
      holder.kill("SIGKILL");
    },
  };
}
