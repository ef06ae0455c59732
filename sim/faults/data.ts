/** What goes wrong with the first group's databases. */
import { FIRST_GROUPS } from "../document.js";
import { AILMENTS } from "../hosts/database.js";
import type { DatabaseJobs } from "../hosts/database-jobs.js";
import type { Family, FaultContext } from "./faults.js";

const [GROUP = ""] = FIRST_GROUPS;
const LASTS = [200, 12_000] as const;

function jobsAt({ hosts }: FaultContext, site: string): DatabaseJobs {
  const all = hosts.dataJobs(GROUP);
  // The site may have been removed.
  const jobs = all.find(({ database }) => database.site === site) ?? all.at(-1);
  if (jobs === undefined) throw new Error(`site ${site} has no database`);
  return jobs;
}

export const DATA: Family<"data_crash" | "data_ailment" | "data_job" | "data_wipe" | "data_move" | "reboot"> =
  {
    data_crash: {
      weight: 4,
      lastsMs: [50, 8000],
      draw: (dice, { sites }) => ({ site: dice.pick(sites), isRestarted: dice.chance(0.5) }),
      begin: (context, { site, isRestarted }) => {
        const { database } = jobsAt(context, site);
        database.kill();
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
        job: dice.pick(["promote", "promote", "sync", "verify", "drain", "stop", "start", "rejoin"]),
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
    data_move: {
      weight: 6,
      lastsMs: null,
      draw: (dice, { sites, witnesses }) => ({
        wish: dice.pick(["switchover", "switchover", "switchover", "despite checks", "discard", "resume"]),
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
