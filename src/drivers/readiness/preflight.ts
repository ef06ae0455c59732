/** The preflight check of one group at this witness: the harmless part of each step of a switch. */
import type { GroupConfig } from "../../core/model/config.js";
import type { Fault } from "../../core/model/readiness.js";
import { STEP_ORDER } from "../../core/model/step.js";
import { findObstacles } from "../actuator/precheck.js";
import type { Secrets } from "../config/secret.js";

/** Never rejects for what the world does. */
export async function preflight(group: GroupConfig, secrets: Secrets): Promise<readonly Fault[]> {
  const steps = STEP_ORDER.filter((step) => step !== "precheck");
  const obstacles = await findObstacles(group, steps, secrets);
  return obstacles.map((one) => ({ ...one, site: null, stops: "this_witness" }));
}
