/** An agent freezes in the middle of a promotion, and thaws when the other site serves. Its job then goes on. */
import assert from "node:assert/strict";
import { always } from "../../../support/until.js";
import type { HostName } from "../tickets/network.js";
import { GROUP } from "../tickets/scene.js";
import { clockMs } from "../tickets/watched.js";
import { Barrier } from "./barrier.js";
import type { PromotionStep } from "./kind.js";
import type { Act } from "./play.js";
import { assertReadOnly, assertServesAll } from "./rows.js";
import { type DataScene, other } from "./scene.js";
import { whenCaughtUp } from "./standby-acts.js";

/** Time for a command that was sent after the thaw to take effect, and for the local writer to notice. */
const WATCH_MS = 1500;

/** A switchover's new site freezes, so the group goes back. Its server is a standby, which the lease's end spares. */
export const frozenInSwitchover: Act = async (scene, { standby }) => {
  const barrier = before(scene, standby, "mark");
  await scene.beginMove(standby);
  const frozenAtMs = await freezeAt(scene, standby, barrier);
  await thawWhenReplaced(scene, standby, frozenAtMs);
};

/** A restarted primary freezes, so the group fails over. Unlike in a switch, nothing would hold its commits. */
export function frozenInResumption(step: PromotionStep): Act {
  return async (scene, { primary }) => {
    // Without the hold, the group could move before the promotion begins.
    await scene.order({ kind: "hold", group: GROUP, by: "operator", reason: "restart" });
    const barrier = before(scene, primary, step);
    await whenCaughtUp(scene, () => scene.servers[primary].restartReadOnly());
    const frozenAtMs = await freezeAt(scene, primary, barrier);
    await scene.order({ kind: "resume", group: GROUP, by: "operator" });
    await thawWhenReplaced(scene, primary, frozenAtMs);
  };
}

function before({ on, kind }: DataScene, site: HostName, step: PromotionStep): Barrier {
  return new Barrier(on.host(site), kind.promotion[step], "send");
}

/** Returns the time of the freeze. */
async function freezeAt({ on }: DataScene, site: HostName, barrier: Barrier): Promise<number> {
  await barrier.reached();
  on.agent(site).signal("SIGSTOP");
  barrier.lift();
  return clockMs();
}

async function thawWhenReplaced(scene: DataScene, site: HostName, frozenAtMs: number): Promise<void> {
  const { on, writers } = scene;
  const staysReadOnly = (): Promise<boolean> => assertReadOnly(scene, site, frozenAtMs).then(() => true);
  await scene.see(
    "the other site has the ticket",
    ({ group: { ticket, plan } }) =>
      ticket.status === "held" &&
      ticket.site === other(site) &&
      plan?.status === "done" &&
      plan.from === site,
  );
  await writers.served(other(site));
  await staysReadOnly();

  // The `stop` job follows the promotion at once, and would hide a server that was writable for a moment.
  const beforeStop = new Barrier(on.host(site), /database: stop begins/);
  on.agent(site).signal("SIGCONT");
  await beforeStop.reached();
  await always("the thawed agent's database is read-only", WATCH_MS, staysReadOnly);
  beforeStop.lift();

  await assertServesAll(scene, other(site));
  await scene.allowNoLoss();
  assert.equal(await scene.settle(), other(site));
  await staysReadOnly();
}
