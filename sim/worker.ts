/** One thread of a sweep: plays batches and reports on each. */
import { parentPort } from "node:worker_threads";
import { type Batch, runBatch } from "./batch.js";
import { inSandbox } from "./sandbox.js";

parentPort?.on("message", (order: Batch) => parentPort?.postMessage(inSandbox(() => runBatch(order))));
