/**
 * A crash or a freeze counts only if it is real, and a synced standby has every write (S5). A witness believes in a
 * crash only after a refusal of its own, and neither with `confirmCrash: true` nor where a failover can lose writes.
 */
import type { DataFacts, DataReply } from "../../src/core/model/database/data.js";
import type { Host } from "../hosts/host.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";
import { ownObservations } from "./heartbeats.js";

/** The least that a server must be seen silent, allowing for fast clocks. Unit: ms. */
const FROZEN_MS = 18_000;
/** An agent sees nothing for most of a longer gap between two readings. Unit: ms. */
const GAP_MAX_MS = 1100;

/** What one run of an agent has been told. */
interface Told {
  facts?: DataFacts;
  readAtMs: number;
  silentMs: number;
  /** The newest reply, by its index in the log. */
  reply?: { readonly index: number; readonly data: DataReply | undefined };
}

export function watchBreakdowns(world: World, hosts: Hosts, group: string): void {
  watchAgents(world, hosts, group);
  watchWitnesses(world, group);
}

function watchAgents({ agenda }: World, hosts: Hosts, group: string): void {
  const runs = new Map<Host, Told>();
  const { onStep } = hosts;
  hosts.onStep = (host, input, effects) => {
    onStep(host, input, effects);
    if (!host.databases.has(group)) return;
    if (input.kind === "restored") runs.delete(host);
    const told = runs.get(host) ?? { readAtMs: 0, silentMs: 0 };
    runs.set(host, told);
    if (input.kind === "data_read" || input.kind === "data_done") {
      const gapMs = Math.min(GAP_MAX_MS, agenda.nowMs - told.readAtMs);
      told.silentMs = input.facts.isSilent ? told.silentMs + gapMs : 0;
      [told.facts, told.readAtMs] = [input.facts, agenda.nowMs];
    }
    if (input.kind === "reply" && input.reply.incarnation === host.incarnation && host.isResponsive) {
      const { index, groups } = input.reply;
      const own = groups.find((one) => one.group === group);
      if (own !== undefined && index >= (told.reply?.index ?? 0)) told.reply = { index, data: own.data };
    }
    for (const effect of effects) {
      const claim = effect.kind === "report" && effect.report.groups.find((one) => one.group === group);
      if (claim)
        check(host, told, claim.data?.hasCrashed === true, claim.trouble?.includes("is frozen") === true);
    }
  };
}

function check(
  { agent }: Host,
  { facts, silentMs, reply }: Told,
  hasCrashed: boolean,
  isFrozen: boolean,
): void {
  if (hasCrashed && (facts?.hasCrashed !== true || reply?.data?.isOnHold))
    throw new Violation("S5 CrashIsReal", `${agent} reports a crash that may be a restart`);
  if (isFrozen && silentMs < FROZEN_MS)
    throw new Violation("S5 FreezeLasts", `${agent} gives way after ${silentMs} ms of silence`);
  // Without a reply of its own, it acts on its predecessor's.
  if (!(hasCrashed || isFrozen) || reply === undefined) return;
  if (reply.data?.isSynchronous !== true || reply.data.source?.synced.length === 0)
    throw new Violation("S5 BreakdownNeedsSynced", `${agent} gives way without a synced standby`);
}

function watchWitnesses(world: World, group: string): void {
  /** By witness: the checks that have refused it, and have not passed since it last said so. */
  const refusing = new Map<Process, Map<string, boolean>>();
  let maySkip = false;
  world.watch({
    onStart: (process) => void refusing.delete(process),
    onInput: (process, input) => {
      if (input.kind !== "probed" || !input.target.startsWith(`${group}/`)) return;
      const checks = refusing.get(process) ?? new Map<string, boolean>();
      refusing.set(process, checks);
      if (input.result.kind === "definite") checks.set(input.target, true);
      else if (input.result.kind === "ok" && checks.has(input.target)) checks.set(input.target, false);
    },
    onEffect: (process, effect) => {
      if (effect.kind !== "send") return;
      const own = ownObservations(process, effect.message).filter(({ target }) =>
        target.startsWith(`${group}/`),
      );
      if (own.length === 0) return;
      maySkip ||= [world.options.config, process.witness?.state.config].some((config) =>
        config?.groups.some(
          ({ id, data }) => id === group && data?.lossBytes == null && !data?.confirmsCrash,
        ),
      );
      const checks = refusing.get(process) ?? new Map<string, boolean>();
      const crashed = own
        .filter(({ opinion, evidence }) => opinion === "down" && evidence.text.includes("has crashed, and"))
        .map(({ target }) => target.slice(0, target.lastIndexOf("/") + 1));
      for (const site of crashed)
        if (!maySkip || ![...checks.keys()].some((target) => target.startsWith(site)))
          throw new Violation("S5 CrashIsConfirmed", `${process.id} believes in a crash at ${site} too soon`);
      for (const [target, isRefusing] of checks)
        if (!isRefusing && !crashed.some((site) => target.startsWith(site))) checks.delete(target);
    },
  });
}
