/** A build of Pointsman as a contestant, deployed as for `npm run bench -- data`. */
import { ASYNC, SYNC } from "../../e2e/harness/data/cases.js";
import { POSTGRESQL } from "../../e2e/harness/data/postgresql.js";
import { DataScene } from "../../e2e/harness/data/scene.js";
import type { Written } from "../../e2e/harness/tickets/deployment.js";
import { say } from "../options.js";
import type { Contestant } from "./contestant.js";
import { adoptSettings, runGuidedInit } from "./guided.js";

/**
 * `root`: a built checkout or an installed package. `bin`: PostgreSQL's programs.
 * `isGuided`: it has the settings that its own guided setup writes.
 */
export async function startPointsman(
  root: string,
  bin: string,
  isSynchronous: boolean,
  isGuided = false,
): Promise<Contestant> {
  const guided = isGuided ? await runGuidedInit(root, bin, isSynchronous ? "none" : "1MB") : null;
  const edit = (document: Written): void => {
    if (guided === null) return;
    adoptSettings(document, guided);
    say(`${root} has ${JSON.stringify({ ...document, witnesses: undefined })}`);
  };
  const scene = await DataScene.create(POSTGRESQL, bin, { ...(isSynchronous ? SYNC : ASYNC), edit }, root);
  const { on, servers, writers } = scene;
  return {
    network: on.network,
    servers,
    writers,
    async settle() {
      await on.lead("c");
      return scene.settle();
    },
    moveTo: (site) => scene.beginMove(site),
    signalManager: (site, signal) => on.agent(site).signal(signal),
    tails: () => on.tails(),
    destroy: () => scene.destroy(),
  };
}
