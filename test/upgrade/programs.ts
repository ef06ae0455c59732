/**
 * Scripts around the `pointsman` command: what each command answers with `--json`, of either build, asked of either
 * build.
 */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../e2e/harness/cluster.js";
import { command } from "../e2e/harness/command.js";
import { GROUP, type SiteName } from "../e2e/harness/document.js";
import { until } from "../support/until.js";
import { missed, type Places, placesOf } from "./contract.js";
import { commandIn } from "./packages.js";

/** What a script sees of one call. */
export interface Answer {
  readonly exit: number | null;
  /** Of a refusal; else null. */
  readonly code: string | null;
  readonly places: Places;
}

export type Answers = ReadonlyMap<string, Answer>;

/** Calls that change nothing, or are refused. */
const READS: readonly (readonly string[])[] = [
  ["status"],
  ["status", GROUP, "--linearizable"],
  ["agents"],
  ["explain", GROUP],
  ["explain", "nothing"],
  ["history", GROUP, "--details"],
  ["watch", "--from", "0"],
  ["members"],
  ["approve", GROUP],
  ["abort", GROUP],
  ["members", "promote", "w-a"],
];

/** Calls the command of the checkout in `root`, one after the other. */
export async function answersTo(
  root: string,
  cluster: Cluster,
  calls: readonly (readonly string[])[],
): Promise<Answers> {
  const script = commandIn(root);
  // The leader first: it alone knows how far the others are.
  const leader = cluster.place(await cluster.leader()).admin;
  const addresses = [leader, ...cluster.adminAddresses].flatMap((address) => ["-a", address]);
  const login = existsSync(cluster.identityFile) ? ["--identity", cluster.identityFile] : [];
  const answers = new Map<string, Answer>();
  for (const words of calls) {
    const isEndless = words[0] === "watch";
    const { exit, stdout, stderr } = await command([...words, "--json", ...addresses, ...login], {
      script,
      ...(isEndless ? { enough: (text) => text.split("\n").length > 10 } : {}),
    });
    // After Ctrl-C the last line may be half a line.
    const lines = stdout.split("\n").slice(0, isEndless ? 10 : undefined);
    const documents = lines.flatMap((line) => (line === "" ? [] : [JSON.parse(line) as unknown]));
    assert.ok(documents.length > 0, `${words.join(" ")}: ${stderr}`);
    const refusal = (documents[0] as { readonly error?: { readonly code: string } }).error;
    answers.set(words.slice(0, 2).join(" ").replace(/ w-.$/, ""), {
      exit,
      code: refusal?.code ?? null,
      places: placesOf(documents),
    });
  }
  return answers;
}

/** The answers to the commands that ask witnesses. The group ends at the other site. */
export async function everyVerb(root: string, cluster: Cluster): Promise<Answers> {
  const { ticket } = await cluster.group(await cluster.leader());
  const to: SiteName = ticket.site === "a" ? "b" : "a";
  const half = READS.length >> 1;
  const reads = await Promise.all([
    answersTo(root, cluster, READS.slice(0, half)),
    answersTo(root, cluster, READS.slice(half)),
  ]);
  const backup = join(cluster.directory, "state.pmbackup");
  const writes = await answersTo(root, cluster, [
    ["plan", GROUP, "--to", to],
    ["backup", "--out", backup, "--force"],
    ["hold", GROUP, "--reason", "a script"],
    ["resume", GROUP],
  ]);
  const moved = await switchoverAnswer(root, cluster, to);
  const leader = await cluster.leader();
  const handed = await answersTo(root, cluster, [["transfer", leader === "w-a" ? "w-b" : "w-a"]]);
  return new Map([...reads, writes, moved, handed].flatMap((answers) => [...answers]));
}

/** A selection for the gate, where each start of the command counts. The group ends at site b. */
export async function mainVerbs(root: string, cluster: Cluster): Promise<Answers> {
  const reads = await Promise.all([
    answersTo(root, cluster, [["status"], ["history", GROUP, "--details"], ["members"]]),
    answersTo(root, cluster, [
      ["access", "list"],
      ["config", "history"],
      ["approve", GROUP],
    ]),
  ]);
  return new Map([...reads, await switchoverAnswer(root, cluster, "b")].flatMap((answers) => [...answers]));
}

function switchoverAnswer(root: string, cluster: Cluster, to: SiteName): Promise<Answers> {
  // A site has to be up for a while first.
  return until(`${GROUP} moves to ${to}`, async () => {
    const words = ["switchover", GROUP, "--to", to, "--reason", "a script", "--wait"];
    const answers = await answersTo(root, cluster, [words]);
    return answers.get(`switchover ${GROUP}`)?.exit === 0 ? answers : null;
  });
}

/** Whoever was written for `before` can go on with `now`: the same outcomes, and every field that there was. */
export function expectAll(before: Answers, now: Answers, what: string): void {
  for (const [call, { exit, code, places }] of before) {
    const found = now.get(call);
    assert.ok(found !== undefined);
    assert.deepEqual([found.exit, found.code], [exit, code], `${what}: ${call}`);
    assert.deepEqual(missed(places, found.places), [], `${what}: fields of ${call}`);
  }
}
