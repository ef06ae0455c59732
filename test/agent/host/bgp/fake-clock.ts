/** Preloaded into a child process: its timeouts advance only by the milliseconds that the parent sends. */
import { mock } from "node:test";

mock.timers.enable({ apis: ["setTimeout"] });
process.on("message", (ms: number) => {
  mock.timers.tick(ms);
  process.send?.("advanced");
});
