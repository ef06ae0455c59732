/** Three real witnesses, and an `exec` route that reads back from a file. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileProvider } from "../kinds/routes/file-provider.js";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { GROUP } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

test("a live address is kept, moved, repaired and reported", { timeout: 280_000 }, async (t) => {
  const { exec, set, value, calls } = await fileProvider(t, "42");
  set("read", "echo denied >&2; exit 1");
  await withCluster(
    { machines: ON_LOOPBACK, groups: { [GROUP]: { route: [{ exec }], holdDown: "0s" } } },
    async (cluster) => {
      const run = async (...words: string[]): Promise<string> => {
        const { stdout, stderr } = await command([
          ...words,
          "-a",
          join(cluster.place("w-c").data, "admin.sock"),
        ]);
        return (stdout + stderr).replaceAll(/\s+/g, " ");
      };
      const group = async () => (await cluster.status("w-c")).groups[0];
      const noted = (text = "ready for a failover again") =>
        until(`the history says: ${text}`, async () => {
          const messages = (await cluster.history("w-c")).map(({ message }) => message);
          assert.match(
            messages.findLast((one) => one.includes("ready for a failover")) ?? "",
            new RegExp(text),
          );
          return true;
        });

      await until("the group waits", async () => (await group())?.standing.code === "initial_unclear");
      set("read", "");
      await cluster.settled("w-c", "b");

      set("value", "eni-a");
      await noted("a person may have moved it");
      assert.equal(value(), "eni-a");
      assert.doesNotMatch(calls("move").join(), /eni-a/);
      for (const words of [["status"], ["explain", GROUP], ["plan", GROUP, "--to", "a"]])
        assert.match(await run(...words), /does not point to the primary, b/);

      const former = await cluster.leader();
      await cluster.lead(former === "w-a" ? "w-b" : "w-a");
      await until("only the new leader reads and reports", async () => {
        const leader = await cluster.leader();
        assert.deepEqual((await group())?.readiness?.obstacles[0]?.witnesses, [leader]);
        return (
          leader !== former &&
          calls("read")
            .slice(-4)
            .every((line) => line.startsWith(leader))
        );
      });

      set("value", "eni-x");
      set("read", "exit 1");
      await noted("cannot be read");
      await cluster.kill("b/web");
      await cluster.settled("w-c", "a");
      assert.equal(value(), "eni-a");
      set("read", "");
      await cluster.startService("b/web");
      await noted();

      set("value", "42");
      await noted("to move it back to a");
      assert.equal(value(), "eni-a");
      await noted();

      const swapped = join(cluster.directory, "swapped.yaml");
      writeFileSync(
        swapped,
        readFileSync(cluster.configFile, "utf8").replace("a: eni-a", "a: 42").replace("b: 42", "b: eni-a"),
      );
      assert.match(await run("config", "apply", swapped, "--yes"), /but the primary is a.*trial_failed/);
    },
  );
});
