/** What goes wrong with the first group's databases. */
import { FIRST_GROUPS } from "../document.js";
import { AILMENTS, type Database } from "../hosts/database.js";
import type { DatabaseJobs } from "../hosts/database-jobs.js";
import type { Host } from "../hosts/host.js";
import type { Family, FaultContext, FaultKind } from "./faults.js";

const [GROUP = ""] = FIRST_GROUPS;
const LASTS = [200, 12_000] as const;

function jobsAt({ hosts }: FaultContext, site: string): DatabaseJobs {
  const all = hosts.dataJobs(GROUP);
  // The site may have been removed.
  const jobs = all.find(({ database }) => database.site === site) ?? all.at(-1);
  if (jobs === undefined) throw new Error(`site ${site} has no database`);
  return jobs;
}

function isManaged({ leftMs, startsWritable }: Database): boolean {
  return leftMs < Number.POSITIVE_INFINITY && !startsWritable;
}

/** Takes a snapshot, and returns the function that puts it back. That leaves the server stopped. */
export function backUp(host: Host, database: Database, isWholeHost: boolean): () => void {
  const { upstream, waitsFor, holdsCommits, awaitsStandby, isHalfBuilt, diverged } = database;
  const [log, memory] = [[...database.log], host.memory];
  return () => {
    database.kill();
    Object.assign(database, { log: [...log], upstream, waitsFor, holdsCommits, awaitsStandby, isHalfBuilt });
    database.setBack();
    database.isRestored = true;
    if (!isWholeHost) return;
    host.powerOff();
    host.memory = memory;
    database.diverged = diverged;
    host.start();
  };
}

export const DATA: Family<Extract<FaultKind, `data_${string}` | "reboot">> = {
  data_crash: {
    weight: 4,
    lastsMs: [50, 8000],
    draw: (dice, { sites }) => ({ site: dice.pick(sites), isRestarted: dice.chance(0.5) }),
    begin: (context, { site, isRestarted }) => {
      const { database } = jobsAt(context, site);
      if (database.bufferMs > 0 && isManaged(database)) database.loseBuffer();
      database.crash(isRestarted);
      return () => (isRestarted ? database.start() : undefined);
    },
  },
  data_ailment: {
    weight: 7,
    lastsMs: LASTS,
    draw: (dice, { sites }) => ({ site: dice.pick(sites), ailment: dice.pick(AILMENTS) }),
    begin: (context, { site, ailment }) => {
      const { ailments } = jobsAt(context, site).database;
      ailments.add(ailment);
      return () => void ailments.delete(ailment);
    },
  },
  data_job: {
    weight: 6,
    lastsMs: [2000, 20_000],
    draw: (dice, { sites }) => ({
      site: dice.pick(sites),
      job: dice.pick(["promote", "promote", "inspect", "sync", "verify", "drain", "stop", "start", "rejoin"]),
      fault: dice.pick(["fails", "slow", "unseen"]),
    }),
    begin: (context, { site, job, fault }) => {
      const { faults } = jobsAt(context, site);
      faults.set(job, fault);
      return () => void faults.delete(job);
    },
  },
  data_wipe: {
    weight: 1,
    lastsMs: null,
    draw: (dice, { sites }) => ({ site: dice.pick(sites) }),
    begin: (context, { site }) => {
      const { database } = jobsAt(context, site);
      // Nobody could make up for the loss of the only copy.
      if (database.peer(database.following)?.mayAcknowledge === true) database.wipe();
      return undefined;
    },
  },
  data_restore: {
    weight: 4,
    lastsMs: LASTS,
    draw: (dice, { sites }) => ({
      site: dice.pick(sites),
      isWholeHost: dice.chance(0.5),
      isRestarted: dice.chance(0.7),
      isOutgrown: dice.chance(0.5),
    }),
    begin: (context, { site, isWholeHost, isRestarted, isOutgrown }) => {
      const jobs = jobsAt(context, site);
      const { database } = jobs;
      const host = context.hosts.all.find(({ databases }) => databases.get(GROUP) === jobs);
      if (host === undefined || !isManaged(database) || database.state === "stopped") return undefined;
      const restore = backUp(host, database, isWholeHost);
      return () => {
        // Nobody swaps a directory in the instant between a check and the promotion.
        if (!isManaged(database) || !jobs.isLeader || host.isScrapped || (jobs.isBusy && !isWholeHost))
          return;
        const end = database.state === "primary" ? database.log.at(-1) : undefined;
        restore();
        if (isOutgrown && end !== undefined && end.timeline === database.log.at(-1)?.timeline)
          while (database.log.length <= end.number + 1) database.checkpoint();
        if (isRestarted) database.start();
      };
    },
  },
  data_impostor: {
    weight: 3,
    lastsMs: LASTS,
    draw: (dice, { sites }) => ({
      site: dice.pick(sites),
      isRecognised: dice.chance(0.5),
      cutsStream: dice.chance(0.7),
    }),
    begin: (context, { site, isRecognised, cutsStream }) => {
      const { database } = jobsAt(context, site);
      if (database.following === null) return undefined;
      database.impostor = isRecognised ? "recognised" : "unnoticed";
      if (cutsStream) database.ailments.add("stalled");
      return () => {
        database.impostor = null;
        if (cutsStream) database.ailments.delete("stalled");
      };
    },
  },
  data_move: {
    weight: 6,
    lastsMs: null,
    draw: (dice, { sites, witnesses }) => ({
      wish: dice.pick([
        "switchover",
        "switchover",
        "switchover",
        "despite checks",
        "discard",
        "accept restore",
        "resume",
      ]),
      to: dice.pick(sites),
      at: dice.pick(witnesses),
      ...(dice.chance(0.3) && { regretMs: dice.between(100, 2500) }),
    }),
    begin: ({ clients }, request) => void clients.ask({ ...request, group: GROUP, patient: false }),
  },
  reboot: {
    weight: 2,
    lastsMs: LASTS,
    draw: (dice, { agents }) => ({ agent: dice.pick(agents), startsDatabase: dice.chance(0.5) }),
    begin: ({ hosts }, { agent, startsDatabase }) => {
      const host = hosts.host(agent);
      host.powerOff();
      return () => {
        if (startsDatabase) host.databases.get(GROUP)?.database.start();
        host.start();
      };
    },
  },
};
