/**
 * The lab's mail server and customer: `node outside.js DIRECTORY HOST`. They append JSON to mail.log and client.log.
 *
 * The customer has no DNS cache. It is patient, so that a busy machine causes no failure; a brief outage that only
 * drops packets still shows, as a SYN that the kernel had to repeat.
 */
import { Resolver } from "node:dns/promises";
import { appendFileSync, readFileSync } from "node:fs";
import { Agent, get, type IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { startMailServer } from "../../../support/mail-server.js";
import { MAIL_SERVER, NAME_SERVER } from "./addresses.js";

/** Has either `site` or `failure`. */
export interface Visit {
  readonly at: string;
  readonly connection: "new" | "kept";
  readonly site?: string;
  readonly failure?: string;
  /** How many other requests were still waiting. */
  readonly waiting: number;
}

const EVERY_MS = 50;
const PATIENCE_MS = 5000;
const [directory = "", name = ""] = process.argv.slice(2);
const resolver = new Resolver({ timeout: PATIENCE_MS, tries: 1 });
resolver.setServers([NAME_SERVER]);
const agent = new Agent({ keepAlive: true });
let waiting = 0;
let keptHost = "";

function log(file: string, value: object): void {
  appendFileSync(join(directory, file), `${JSON.stringify({ at: new Date(), ...value })}\n`);
}

async function fetchSite(isKept: boolean): Promise<string> {
  const [host = ""] = isIP(name) ? [name] : await resolver.resolve4(name);
  const request = get({ host, agent: isKept && agent, signal: AbortSignal.timeout(PATIENCE_MS) });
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

async function visit(connection: Visit["connection"]): Promise<void> {
  waiting++;
  const outcome = await fetchSite(connection === "kept").then(
    (site) => ({ site }),
    (error) => ({ failure: String(error) }),
  );
  log("client.log", { connection, ...outcome, waiting: --waiting });
}

function repeatedSyns(): number {
  const [names = "", values = ""] = readFileSync("/proc/net/netstat", "utf8").split("\n");
  return Number(values.split(" ")[names.split(" ").indexOf("TCPSynRetrans")]);
}

const { mails } = await startMailServer(directory, { authOptional: true }, MAIL_SERVER);
let logged = 0;
let syns = repeatedSyns();
setInterval(() => {
  for (const mail of mails.slice(logged)) log("mail.log", mail);
  logged = mails.length;
  const before = syns;
  syns = repeatedSyns();
  if (syns !== before) log("client.log", { connection: "new", failure: "a SYN was dropped", waiting });
  void visit("new");
}, EVERY_MS);
for (;;) {
  await visit("kept");
  await sleep(EVERY_MS);
}
