/** Real witnesses move an Elastic IP with the example hook and the real AWS CLI, against moto. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../../support/directories.js";
import { skipWithoutNetns } from "../../support/netns.js";
import { until } from "../../support/until.js";
import { act } from "../harness/act.js";
import { withCluster } from "../harness/cluster.js";
import { command } from "../harness/command.js";
import { GROUP, type SiteName } from "../harness/document.js";
import { closedLab, hookIn, PATH, witnessMachines } from "../harness/providers/lab.js";
import { skipWithoutMoto, startMoto } from "../harness/providers/moto.js";

test("an Elastic IP stays with the primary", { skip: skipWithoutNetns() || skipWithoutMoto() }, async (t) => {
  const lab = closedLab(t);
  const folder = scratchDirectory(t);
  const { address, interfaces, ec2 } = await startMoto(lab, folder);
  const assign = (site: SiteName): Promise<string> =>
    ec2(
      `AssociateAddress&AllocationId=${address}&NetworkInterfaceId=${interfaces[site]}&AllowReassociation=true`,
    );
  const isAt = async (site: SiteName): Promise<boolean> =>
    (await ec2("DescribeAddresses", "networkInterfaceId")) === interfaces[site];
  const hook = hookIn(folder, "aws-address");
  const exec = {
    command: [hook, "move", address],
    read: [hook, "read", address],
    rehearse: [hook, "rehearse", address],
    values: interfaces,
    timeout: "60s",
    readEvery: "10s",
  };
  const groups = { [GROUP]: { route: [{ exec }], holdDown: "1s", stability: "1s" } };
  await assign("b");
  const environment = { PATH, HOME: "/dev/null" };
  await withCluster({ machines: witnessMachines(lab), groups, environment }, async (cluster) => {
    const pointsman = async (...words: string[]): Promise<string> => {
      const { stdout, stderr } = await command([
        ...words,
        "-a",
        join(cluster.place("w-c").data, "admin.sock"),
      ]);
      return stdout + stderr;
    };
    const eventually = (what: string, look: () => Promise<boolean>): Promise<boolean> =>
      until(what, look, { everyMs: 250 });
    const readiness = async (): Promise<string> =>
      JSON.stringify((await cluster.status("w-c")).groups[0]?.readiness);

    await act(t, "the first start leaves it at the second site", async () => {
      assert.equal((await cluster.settled("w-c", "b")).lastEpoch, 1);
      assert.ok(await isAt("b"));
    });
    await act(t, "a failover moves and verifies it", async () => {
      await cluster.kill("b/web");
      await cluster.settled("w-c", "a");
      assert.ok(await isAt("a"));
      const verified = (await cluster.history("w-c")).filter(({ step }) => step === "verify").at(-1);
      assert.match(JSON.stringify(verified), new RegExp(interfaces.a));
    });
    await cluster.startService("b/web");
    await act(t, "an outdated order is undone", async () => {
      await assign("b");
      await eventually("the address is back", () => isAt("a"));
      await eventually("the repair is reported", async () => (await readiness()).includes("route_repeated"));
    });
    await pointsman("hold", GROUP, "--reason", "maintenance");
    // Until then the leader may be verifying its repair, and would take the next change for a failure of that.
    await eventually("nothing is reported", async () => !(await readiness()).includes("route_"));
    await act(t, "on hold, a wrong assignment is only reported", async () => {
      await assign("b");
      await eventually("it is reported", async () => (await readiness()).includes(interfaces.b));
      assert.match(await pointsman("status"), new RegExp(interfaces.b));
      await eventually("the hold does not hide it from the history", async () =>
        (await cluster.history("w-c")).some(({ message }) =>
          /does not point to the primary.*on hold/.test(message),
        ),
      );
      assert.ok(await isAt("b"));
    });
    await act(t, "once the address is back, the group is ready", async () => {
      await assign("a");
      await pointsman("resume", GROUP);
      await eventually("the group is ready", async () => {
        assert.match(await readiness(), /"state":"ready"/);
        return true;
      });
    });
  });
});
