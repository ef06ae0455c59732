/** Fake timeouts for an admin server that is already running. */
import type { TestContext } from "node:test";
import type { AdminServer } from "../../../src/witness/admin/server.js";

const GRACE_MS = 1000;

/** Mocks `setTimeout`. Real timers from before can still be cleared; they would keep the process alive. */
export function fakeTimeouts(t: TestContext): void {
  const clearReal = clearTimeout;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const clearFake = clearTimeout;
  // Resetting the mock timers undoes this too.
  globalThis.clearTimeout = (timer) => {
    clearFake(timer);
    clearReal(timer);
  };
}

/** Holds the timers that cut connections until the client has its `outcome`, and returns that. */
export async function closeGracefully<T>(
  t: TestContext,
  server: AdminServer,
  outcome: Promise<T>,
): Promise<T> {
  fakeTimeouts(t);
  const closed = server.close(GRACE_MS);
  const result = await outcome;
  t.mock.timers.tick(GRACE_MS);
  t.mock.timers.reset();
  await closed;
  return result;
}
