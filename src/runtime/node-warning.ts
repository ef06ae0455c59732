/** Warns at startup about a Node.js that a stranger can crash. The process runs all the same. */
import type { Log } from "../io/log/log.js";
import { nodeWarning } from "../text/node-weakness.js";

export function warnOfNode(log: Log): void {
  const warning = nodeWarning(process.versions);
  if (warning !== null) log.warn({ code: "node_http2" }, warning);
}
