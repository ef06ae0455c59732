/** `sudo pointsman members` in a cluster with TLS, where the command has no login for the leader's port. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AdminClient } from "../../../src/client/admin-client.js";
import { until } from "../../support/until.js";
import { run } from "../command.js";
import { firstWitness, succeeded } from "./fixture.js";

test("a follower gets the members' progress from the leader, and says so when it cannot", async () => {
  const { at, client, first, invite, joinWitness } = await firstWitness();
  await joinWitness("b", "w-b", (await invite("witness", "--site", "b")).token, "127.0.0.2");
  const address = at("b/data/admin.sock");
  const members = async (): Promise<string> => succeeded(await run(["members", "-a", address]));
  await until("the leader answers", async () => {
    if ((await client.members()).leader === "w-b") await run(["transfer", "w-a", "-a", address]);
    return /answered by w-a.*\nw-b [^\n]* complete /s.test(await members());
  });
  assert.equal((await new AdminClient({ address }).members()).witness, "w-b");

  first.child.kill("SIGKILL");
  await first.done;
  assert.match(await members(), /answered by w-b.*only the leader knows/s);
});
