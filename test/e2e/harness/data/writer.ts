/**
 * Commits numbered rows: `node writer.js CLIENT_MODULE WRITER ADDRESS FIRST_ID`. It sends its parent an `Ack` for each
 * acknowledged row, and writes only while the parent's last message was `true`.
 *
 * A commit that hangs is never given up, because a late acknowledgement is the likeliest to be false. The writer
 * outside goes on with a new connection meanwhile, as a pool does.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { clockMs } from "../tickets/watched.js";
import type { Ack, Writer } from "./judge.js";
import type { Connect, Session } from "./kind.js";

const EVERY_MS = 20;
const PATIENCE_MS = 250;
/** Each hanging commit takes one of the server's connections, so a site gets at most one in this time. */
const HANGING_EVERY_MS = 2000;

const [client, writer, address, first] = process.argv.slice(2) as [string, Writer, string, string];
const { connect } = (await import(client)) as { connect: Connect };
const isOutside = writer === "outside";
const avoidUntilMs = { a: 0, b: 0, c: 0 };
let nextId = Number(first);
let isOn = false;
process.on("message", (message) => (isOn = message === true)).on("disconnect", () => process.exit(0));

function patiently<T>(work: Promise<T>, ms: number): Promise<T | "hangs"> {
  return isOutside ? Promise.race([work, sleep(ms, "hangs" as const)]) : work;
}

async function commit(session: Session, streak: number): Promise<boolean> {
  const [id, sentMs] = [nextId++, clockMs()];
  const isAcknowledged = await session.write(id);
  if (isAcknowledged)
    process.send?.({ id, writer, site: session.site, streak, sentMs, atMs: clockMs() } satisfies Ack);
  return isAcknowledged;
}

async function use(session: Session): Promise<void> {
  for (let streak = nextId; isOn && clockMs() > avoidUntilMs[session.site]; await sleep(EVERY_MS)) {
    const pending = commit(session, streak);
    const outcome = await patiently(pending, PATIENCE_MS);
    if (outcome === "hangs") {
      avoidUntilMs[session.site] = clockMs() + HANGING_EVERY_MS;
      const end = (): void => {
        avoidUntilMs[session.site] = 0;
        session.close();
      };
      return void pending.then(end, end);
    }
    if (outcome) continue;
    if (isOutside) break;
    streak = nextId;
  }
  session.close();
}

for (; ; await sleep(isOutside ? EVERY_MS : 2 * EVERY_MS)) {
  if (!isOn) continue;
  try {
    const pending = connect(address);
    const session = await patiently(pending, 2 * PATIENCE_MS);
    if (session === "hangs") pending.then((late) => late.close()).catch(() => {});
    else await use(session);
  } catch {
    // The database is down, or the gate is shut.
  }
}
