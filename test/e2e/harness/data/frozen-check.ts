/** A check of a server that accepts connections but never answers must end, and say so. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import type { Act } from "./play.js";

/** Node.js 20 can lose a time limit in a garbage collection. */
const COLLECT = `require("v8").setFlagsFromString("--expose-gc");
setInterval(require("vm").runInNewContext("gc"), 500).unref();`;

export const frozenServerChecked: Act = async ({ on, servers }, { primary, standby }) => {
  const [host, { program }] = [on.host(primary), servers[standby]];
  writeFileSync(host.outside("/run/collect.cjs"), COLLECT);
  // Its agent would restart it.
  await on.agent(standby).stop();
  assert.ok(on.host(standby).kill(program, "SIGSTOP") > 0);
  const { exit, output } = await host
    .type("NODE_OPTIONS='-r /run/collect.cjs' timeout --foreground 90 pointsman agent check")
    .finally(() => on.host(standby).kill(program, "SIGCONT"));
  assert.notEqual(exit, 124, `the check did not end: ${output}`);
  assert.match(output.replace(/\s+/g, " "), new RegExp(`site ${standby} could not be checked`));
  await on.agent(standby).start();
};
