/**
 * A process that logs and dies, for log.test.ts: `worker <format> <count> [secret]`.
 */
import { writeSync } from "node:fs";
import { createLog, type LogFormat } from "../../../src/io/log/log.js";
import { protectSecret } from "../../../src/io/log/redact.js";

// With the clock stopped, the flush at exit waits for the test however slowly it reads.
performance.now = () => 0;

const [format = "auto", count = "1", secret] = process.argv.slice(2);
const log = createLog({ witness: "w-a", level: "info", format: format as LogFormat, output: 1 });
if (secret !== undefined) protectSecret(secret);
for (let at = 0; at < Number(count); at++) log.info({ at, padding: "x".repeat(900) }, `line ${secret ?? ""}`);
// Long enough for a write error to come back, if the test asked for one.
const livesMs = Number(process.env["LIVES_MS"] ?? 0);
const end = (): void => {
  log.info("still here");
  process.exit(70);
};
if (process.env["TELLS"] !== undefined) {
  // Says that it is through, and lives until it is told that it has been heard.
  writeSync(3, "written");
  process.stdin.once("data", end);
} else if (livesMs === 0) process.exit(70);
else setTimeout(end, livesMs);
