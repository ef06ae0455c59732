/**
 * Runs the verify step of a move to site b where it is started (a network namespace), and prints its outcome
 * as JSON. Argument: `VerifyWork` as JSON.
 */
import type { PlanKind } from "../../../../src/core/model/state.js";
import { Actuator } from "../../../../src/witness/steps/actuator.js";
import { SILENT_LOG } from "../../../support/silent-log.js";
import { configure, order } from "../../../witness/steps/fixture.js";

/** What to do. */
export interface VerifyWork {
  /** The group's, for `configure`. */
  readonly lines: string;
  /** Of the route's key, in base64. */
  readonly secret: string;
  readonly kind: PlanKind;
}

const { lines, secret, kind } = JSON.parse(process.argv[2] ?? "") as VerifyWork;
const config = configure(lines);
const actuator = new Actuator({
  witness: "w-a",
  config: () => config,
  log: SILENT_LOG,
  secrets: () => Promise.resolve(Buffer.from(secret, "base64")),
});
const outcome = await actuator.run(order(config, "verify", { kind }));
process.stdout.write(JSON.stringify(outcome));
