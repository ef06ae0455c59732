/** One thread of a sweep: plays batches and reports on each. */
import { parentPort, workerData } from "node:worker_threads";
import { type Batch, runBatch } from "./batch.js";
import { useReleased } from "./releases.js";
import { inSandbox } from "./sandbox.js";

/** The directory of the built first release; null: this code emulates it. */
const released = workerData as string | null;
if (released !== null) await useReleased(released);
parentPort?.on("message", (order: Batch) => parentPort?.postMessage(inSandbox(() => runBatch(order))));
