/**
 * The cluster's members as an agent last heard of them, so that replacing a witness needs no change to the agent's
 * file. No lease depends on it: without it, the agent starts from its own file and learns them again.
 */
import { stat } from "node:fs/promises";
import { join } from "node:path";
import type { AgentConfig } from "../config/agent-file.js";
import { readBytes, replaceFile } from "../io/files.js";
import { EPOCHS_BYTES_MAX } from "../io/limits/host.js";
import { type MemberList, memberList } from "../protocol/transport/wire/agent-stream.js";

type Owner = Pick<AgentConfig, "cluster" | "dataDir" | "witnesses">;

/** Undefined: it is missing or damaged, or the agent's file has named another cluster or other witnesses since. */
export async function loadMembers(owner: Owner): Promise<MemberList | undefined> {
  try {
    const info = await stat(pathOf(owner));
    if (!info.isFile() || info.size > EPOCHS_BYTES_MAX) return undefined;
    const saved = JSON.parse(Buffer.from(await readBytes(pathOf(owner))).toString());
    return saved.basis === basisOf(owner) ? memberList.decode(saved) : undefined;
  } catch {
    return undefined;
  }
}

export function saveMembers(owner: Owner, members: MemberList): Promise<void> {
  return replaceFile(pathOf(owner), `${JSON.stringify({ basis: basisOf(owner), ...members })}\n`);
}

function basisOf({ cluster, witnesses }: Owner): string {
  return [cluster, ...witnesses.flatMap(({ addresses }) => addresses)].join(" ");
}

function pathOf({ dataDir }: Owner): string {
  return join(dataDir, "members.json");
}
