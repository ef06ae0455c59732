/** A build of Pointsman as a contestant, deployed as for `npm run bench -- data`. */
import { ASYNC, SYNC } from "../../e2e/harness/data/cases.js";
import { POSTGRESQL } from "../../e2e/harness/data/postgresql.js";
import { DataScene } from "../../e2e/harness/data/scene.js";
import type { Contestant } from "./contestant.js";

/** `root`: a built checkout or an installed package. `bin`: PostgreSQL's programs. */
export async function startPointsman(root: string, bin: string, isSynchronous: boolean): Promise<Contestant> {
  const scene = await DataScene.create(POSTGRESQL, bin, isSynchronous ? SYNC : ASYNC, root);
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
