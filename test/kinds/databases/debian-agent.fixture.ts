/** Runs in place of the agent, in its unit, and lets a test call the driver. Its argument is a port. */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import type { DataJob } from "../../../src/core/agent/database/job.js";
import { openDatabase } from "../../../src/kinds/databases/drivers.js";

const { config, place } = JSON.parse(readFileSync("/etc/pointsman/database.json", "utf8"));
const database = openDatabase(config, place);

function answer(call: DataJob | "read" | "check"): Promise<unknown> {
  if (call === "read") return database.read();
  return call === "check" ? database.check(false) : database.run(call, AbortSignal.timeout(240_000));
}

createServer(async (request, response) => {
  response.end(JSON.stringify(await answer((await json(request)) as DataJob)));
}).listen(Number(process.argv[2]), "127.0.0.1");
