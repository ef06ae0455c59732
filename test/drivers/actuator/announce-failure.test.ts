/** Who could not be told of a failed switch stands in the log, with what the command printed. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../support/until.js";
import { ANY_ROUTE, actuatorOf, configure, directoryOf, order, restingGroup, script } from "./fixture.js";

test("a command that cannot announce a failure is logged with its output", async (context) => {
  const directory = await directoryOf(context);
  const ran = join(directory, "ran");
  const lines = `echo "no mail server for $POINTSMAN_RESULT" >&2; touch ${ran}; exit 1`;
  const command = await script(directory, "announce", lines);
  const config = configure(`${ANY_ROUTE}\n    announce: [{ exec: [${command}], failures: true }]`);
  const { actuator, lines: logged } = actuatorOf(context, config);
  const { plan } = order(config, "route");
  const told = actuator.announceFailure({
    ...restingGroup(plan),
    plan: { ...plan, status: "failed", endReason: "route failed" },
  });
  await until("the command ran", () => existsSync(ran));
  // It would be tried four times more.
  await actuator.close();
  await told;
  const [line] = logged;
  assert.match(line?.message ?? "", /^a failed switch could not be announced: command .*announce: /);
  assert.match(String(line?.fields["detail"]), /no mail server for failed/);
});
