/** The exports of "pointsman/sim". */
export type { Switch, Verdict } from "../../sim/rehearsal/rehearsal.js";
// biome-ignore lint/performance/noBarrelFile: an entry point of the package
export { junitReport } from "./junit.js";
export {
  RehearsalError,
  type RehearsalResult,
  type RehearseOptions,
  type Run,
  rehearse,
} from "./rehearse.js";
