/**
 * The clients: `node clients.js OPTIONS`, with `LoadOptions` as JSON. They send their parent each `Request` that has
 * ended. New ones keep arriving while others wait. The parent's message `finish` ends the process after the last
 * request; `catch up` is echoed when the requests that are now under way on new connections have ended.
 */
import { Resolver } from "node:dns/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { type Endpoint, type LoadOptions, PATIENCE_MS, type Request, type Sort } from "./requests.js";
import { CONNECT, type Session } from "./sessions.js";

const EVERY_MS: Readonly<Record<Sort, number>> = { quick: 50, slow: 400, "kept alive": 100, probe: 400 };
const KEPT_CONNECTIONS = 4;
/** So many clients cache the name, each for itself. */
const CACHES = 5;
const PROBE_DIAL_MS = 200;

const { protocol, entrances, nameServers, keepsAlive, probes } = JSON.parse(
  process.argv[2] ?? "",
) as LoadOptions;
const connect = CONNECT[protocol];
const resolver = new Resolver({ timeout: 1000 });
if (nameServers !== undefined) resolver.setServers(nameServers);
const caches = new Map<number, { readonly host: string; readonly untilMs: number }>();
const running = new Set<Promise<void>>();
let lastId = 0;
let turn = 0;
let isOn = true;

async function nextEntrance(): Promise<Endpoint> {
  turn += 1;
  const entrance = entrances[turn % entrances.length] as Endpoint;
  if (nameServers === undefined) return entrance;
  const client = turn % CACHES;
  const cached = caches.get(client);
  if (cached !== undefined && Date.now() < cached.untilMs) return { ...entrance, host: cached.host };
  const [record] = await resolver.resolve4(entrance.host, { ttl: true });
  if (record === undefined) throw new Error("the name has no address");
  // The first entries are of different ages, so that some cache is fresh at any moment.
  const share = cached === undefined ? (client + 1) / CACHES : 1;
  caches.set(client, { host: record.address, untilMs: Date.now() + record.ttl * 1000 * share });
  return { ...entrance, host: record.address };
}

interface Opened {
  readonly host: string;
  readonly session: Session;
}

async function open(to?: Endpoint): Promise<Opened> {
  const endpoint = to ?? (await nextEntrance());
  return { host: endpoint.host, session: await connect(endpoint, to ? PROBE_DIAL_MS : PATIENCE_MS) };
}

async function send(sort: Sort, opening: Promise<Opened>): Promise<void> {
  const [id, sentMs] = [++lastId, Date.now()];
  let host = "";
  const ask = async (): Promise<Pick<Request, "work">> => {
    const opened = await opening;
    host = opened.host;
    return { work: await opened.session.ask(id, sort === "slow") };
  };
  const giveUp = sleep(PATIENCE_MS, { error: "no answer" }, { ref: false });
  const outcome = await Promise.race([ask().catch((error) => ({ error: String(error) })), giveUp]);
  const request: Request = { id, sort, host, sentMs, endedMs: Date.now(), ...outcome };
  await new Promise((resolve) => process.send?.(request, resolve));
}

async function sendAndClose(sort: Sort, to?: Endpoint): Promise<void> {
  const opening = open(to);
  await send(sort, opening);
  opening.then(({ session }) => session.close()).catch(() => {});
}

function track(work: Promise<void>): void {
  running.add(work);
  void work.then(() => running.delete(work));
}

async function keepAlive(): Promise<void> {
  for (const opening = open(); isOn; await sleep(EVERY_MS["kept alive"])) await send("kept alive", opening);
}

for (const sort of ["quick", "slow"] as const)
  setInterval(() => isOn && track(sendAndClose(sort)), EVERY_MS[sort]);
// Nobody waits for a probe, which may hang at a gate that has shut.
for (const to of probes) setInterval(() => isOn && sendAndClose("probe", to), EVERY_MS.probe);
const kept = Array.from({ length: keepsAlive ? KEPT_CONNECTIONS : 0 }, keepAlive);

process.on("disconnect", () => process.exit(1));
process.on("message", async (message) => {
  if (message !== "finish") return void Promise.all(running).then(() => process.send?.(message));
  isOn = false;
  await Promise.all([...running, ...kept]);
  process.exit(0);
});
