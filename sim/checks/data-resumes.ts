/** Only a source that resumes without log that the witnesses knew of gets a line in the history, once (S12). */
import { isNote } from "../../src/core/model/record.js";
import { type AuditRecord, EMPTY_STATE, type State } from "../../src/core/model/state.js";
import { demand } from "../demand.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { World } from "../world.js";

const TOLD_WITHIN_MS = 10_000;

export function isResumption({ kind, message }: AuditRecord): boolean {
  return isNote({ kind }) && message.includes(" has resumed without ");
}

/** Call the result when witnesses and agents are healed. It demands at least that many lines. */
export function watchResumes(world: World, hosts: Hosts): (least: number) => void {
  let told = 0;
  let newest: State = EMPTY_STATE;
  if (!hosts.hasData) return () => undefined;

  world.watch({
    onState: ({ witness }) => {
      const { appliedIndex } = newest;
      if (witness === null || witness.state.appliedIndex <= appliedIndex) return;
      newest = witness.state;
      const news = newest.history.filter((record) => record.index > appliedIndex && isResumption(record));
      if (news.length === 0) return;
      told += news.length;
      const databases = Object.keys(newest.groups).flatMap((group) => hosts.databases(group));
      const setbacks = databases.reduce((sum, { wipes }) => sum + wipes, 0);
      if (told > setbacks)
        throw new Violation("S12 ResumeToldOnce", `${setbacks} setbacks have ${told} records of a loss`);
    },
  });

  return (least) => {
    const what = "the history says that the source has resumed without some of its log";
    demand(world, "S12 ResumeIsTold", TOLD_WITHIN_MS, what, () => told >= least);
  };
}
