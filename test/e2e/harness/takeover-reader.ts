/** Reads along during a takeover: the chat's messages, and the status at the site that returns. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { StatusReport } from "../../../src/core/model/admin.js";
import { isLed } from "../../../src/text/service.js";
import { falseClaims } from "../../support/claims.js";
import type { ReceivedWebhook } from "./listeners.js";
import type { Deployment } from "./tickets/deployment.js";

/** A message is sent some time before it is read, so any of the last few reports may bear it out. */
const REPORTS_KEPT = 10;

/** Repeats `look` until `work` has ended, and once more. */
async function during(work: Promise<void>, everyMs: number, look: () => Promise<void>): Promise<void> {
  const ended = work.then(() => true);
  while (!(await Promise.race([ended, sleep(everyMs, false)]))) await look();
  await look();
}

export function subjectOf({ body }: ReceivedWebhook): string {
  return String(body["text"]).split("\n")[0] ?? "";
}

/** Fails if a message that arrives during `work` contradicts the status of w-b. */
export async function readChat(
  on: Deployment,
  chat: readonly ReceivedWebhook[],
  work: Promise<void>,
): Promise<void> {
  const reports: StatusReport[] = [];
  const wrong: string[] = [];
  let read = chat.length;
  await during(work, 200, async () => {
    const subjects = chat.slice(read).map(subjectOf);
    read += subjects.length;
    reports.push(await on.status("b"));
    wrong.push(...subjects.flatMap((subject) => falseClaims(subject, reports.slice(-REPORTS_KEPT))));
  });
  assert.deepEqual(wrong, []);
}

/** Fails if w-a takes site a for the primary during `work`, or never learns of b. Returns what it has said. */
export async function readReturningSite(on: Deployment, work: Promise<void>): Promise<readonly string[]> {
  const said = new Set<string>();
  // The command takes too long to start to meet every stage, so the API is asked too.
  const ask = async (): Promise<void> => {
    const status = await on.status("a").catch(() => null);
    if (status === null) return;
    const primary = `primary ${status.groups[0]?.group.ticket.site}`;
    said.add(isLed(status) ? primary : (status.raft.outdated ?? "no leader"));
  };
  const type = async (): Promise<void> => {
    const { output } = await on.host("a").type("pointsman status");
    const [, primary] = /^GROUP shop +(primary \w)/m.exec(output) ?? [];
    said.add(`printed ${primary ?? output.split("\n")[0]}`);
  };
  await Promise.all([during(work, 20, ask), during(work, 200, type)]);
  const primaries = [...said].filter((one) => /primary \w$/.test(one));
  assert.deepEqual(primaries.sort(), ["primary b", "printed primary b"]);
  return [...said];
}
