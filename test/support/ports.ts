/** Free ports for tests that run side by side. */
import { createServer, type Server } from "node:net";
import type { TestContext } from "node:test";
import { until } from "./until.js";

/** The first of the ports that the demo prefers. */
const DEMO_PORT = 7400;

/** Reserves the port among all test processes, until this one ends: whoever got a port may not listen on it yet. */
function claim(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once("error", () => resolve(null));
    server.listen({ path: `\0pointsman-test-port/${port}` }, () => resolve(server));
  });
}

/** Waits until no other test runs the demo. Two demos that start together would both find its usual ports free. */
export async function claimDemoPorts(t: TestContext): Promise<void> {
  const claimed = await until("no other test runs the demo", () => claim(DEMO_PORT), { timeoutMs: 600_000 });
  t.after(() => void claimed.close());
}

/** A TCP port that was free a moment ago; taken below the range that the kernel gives to clients, and given once. */
export async function freePort(host = "127.0.0.1"): Promise<number> {
  for (let trial = 0; trial < 50; trial++) {
    const port = 20_000 + Math.floor(Math.random() * 10_000);
    if ((await claim(port)) === null) continue;
    const isFree = await new Promise<boolean>((resolve) => {
      const server = createServer();
      server.once("error", () => resolve(false));
      server.listen(port, host, () => server.close(() => resolve(true)));
    });
    if (isFree) return port;
  }
  throw new Error(`no free port on ${host}`);
}
