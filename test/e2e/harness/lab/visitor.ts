/**
 * A customer's program: `node visitor.js LOG URL EVERY_MS`. It appends each visit to the log, as JSON. With
 * `postgresql://USER@HOST`, a visit calls the database's function `visit()`, which must write a row and name its site.
 *
 * The customer has no DNS cache. It is patient, so that a busy machine causes no failure; a brief outage that only
 * drops packets still shows, as a visit that waited while the kernel repeated a SYN. The count of those alone proves
 * nothing: it includes the SYN-ACKs of servers in the same network namespace, and the retry after a stale connection.
 */
import { Resolver } from "node:dns/promises";
import { appendFileSync, readFileSync } from "node:fs";
import { Agent, get, type IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { type Connection, open } from "../data/postgresql-client.js";
import { NAME_SERVER } from "./addresses.js";

/** Has either `site` or `failure`. */
export interface Visit {
  readonly at: string;
  readonly connection: "new" | "kept";
  readonly site?: string;
  readonly failure?: string;
  /** How many other requests were still waiting. */
  readonly waiting: number;
}

const PATIENCE_MS = 5000;
/** Just under the kernel's first wait for the answer to a SYN. */
const SYN_WAIT_MS = 900;
const [file = "", target = "", everyMs = ""] = process.argv.slice(2);
const { protocol, hostname: name, port, username } = new URL(target);
const isWeb = protocol === "http:";
const resolver = new Resolver({ timeout: PATIENCE_MS, tries: 1 });
resolver.setServers([NAME_SERVER]);
const agent = new Agent({ keepAlive: true });
let waiting = 0;
let keptHost = "";
let session: Connection | null = null;

function log(visit: Omit<Visit, "at">): void {
  appendFileSync(file, `${JSON.stringify({ at: new Date(), ...visit })}\n`);
}

async function fetchSite(host: string, isKept: boolean): Promise<string> {
  const request = get({ host, port, agent: isKept && agent, signal: AbortSignal.timeout(PATIENCE_MS) });
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request.on("response", resolve).on("error", reject),
  );
  const site = await text(response);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  if (isKept) {
    if (host === keptHost && !request.reusedSocket) throw new Error("the open connection was closed");
    keptHost = host;
  }
  return site;
}

async function writeRow(host: string, isKept: boolean): Promise<string> {
  const connection = (isKept && session) || (await open(host, username, PATIENCE_MS));
  const late = setTimeout(connection.close, PATIENCE_MS);
  const { value, error } = await connection
    .query("SELECT visit()")
    .catch((thrown) => ({ value: undefined, error: String(thrown) }));
  clearTimeout(late);
  if (isKept) session = error === undefined ? connection : null;
  if (session !== connection) connection.close();
  if (error !== undefined) throw new Error(error);
  return value ?? "";
}

async function visit(connection: Visit["connection"]): Promise<void> {
  const ask = async (): Promise<string> => {
    const [host = ""] = isIP(name) ? [name] : await resolver.resolve4(name);
    const [syns, fromMs] = [repeatedSyns(), performance.now()];
    const site = await (isWeb ? fetchSite : writeRow)(host, connection === "kept");
    const tookMs = Math.round(performance.now() - fromMs);
    if (tookMs >= SYN_WAIT_MS && repeatedSyns() !== syns)
      log({ connection, failure: `a SYN to ${host} was dropped, and the visit took ${tookMs} ms`, waiting });
    return site;
  };
  waiting++;
  const outcome = await ask().then(
    (site) => ({ site }),
    (error) => ({ failure: String(error) }),
  );
  log({ connection, ...outcome, waiting: --waiting });
}

function repeatedSyns(): number {
  const [names = "", values = ""] = readFileSync("/proc/net/netstat", "utf8").split("\n");
  return Number(values.split(" ")[names.split(" ").indexOf("TCPSynRetrans")]);
}

// PostgreSQL starts a process for each connection.
setInterval(() => void visit("new"), Number(everyMs) * (isWeb ? 1 : 10));
// With the same period, both kinds of visit could overlap for ever, and none would find the customer idle.
for (;;) await Promise.all([visit("kept"), sleep(Number(everyMs) - 3)]);
