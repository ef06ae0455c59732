/** The `client` check with real witnesses: in a drill, in an outage that only clients feel, and without a leader. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { DrillResult } from "../../src/cli/render/drill.js";
import { AdminClient } from "../../src/client/admin-client.js";
import { scratchDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { withCluster } from "./harness/cluster.js";
import { command } from "./harness/command.js";
import { ZONE } from "./harness/document.js";
import { ON_LOOPBACK } from "./harness/machine.js";

/** The shop is closed for 2 s on the way to b, or until the way back if the file `broken` is there. */
const PROMOTE = `cd "$0"; if [ "$POINTSMAN_TO" = b ]; then touch closed; sleep 2; [ -e broken ] && exit 0; fi; rm -f closed`;

test("what clients see is measured, reported, and reported without a leader", async (t) => {
  const directory = scratchDirectory(t, "client");
  const closed = join(directory, "closed");
  const pages: string[] = [];
  const server = createServer(async (request, response) => {
    if (request.url === "/pager") pages.push(await text(request));
    response.writeHead(request.url === "/shop" && existsSync(closed) ? 503 : 200).end();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const site = (id: string, A: string) => ({
    targets: { web: { http: `${url}/${id}` } },
    records: { [`www.${ZONE}`]: { A } },
  });
  const shop = {
    fence: "none",
    sites: { a: site("a", "192.0.2.1"), b: site("b", "192.0.2.2") },
    client: { http: `${url}/shop`, interval: "200ms" },
    promote: { exec: ["/bin/sh", "-c", PROMOTE, directory] },
    route: [{ embedded: ZONE }],
  };
  const options = {
    machines: ON_LOOPBACK,
    groups: { shop },
    startServices: false,
    extra: {
      probes: { interval: "1s", timeout: "3s" },
      notify: { pager: { webhook: `${url}/pager`, events: ["switch_failed"], gather: "100ms" } },
    },
    embeddedDns: true,
  };
  const paged = async (said: RegExp): Promise<void> => {
    await until(`the pager hears ${said}`, async () => pages.some((page) => said.test(page)));
  };
  await withCluster(options, async (cluster) => {
    const address = cluster.adminAddresses[1] ?? "";
    const client = new AdminClient({ address, by: "bob" });
    const clients = async () => (await client.status()).groups[0]?.clients;
    const drill = async (...more: string[]) => {
      await until(
        "shop may move",
        async () =>
          (await client.plan({ group: "shop", to: "b" })).refusal === null && (await clients())?.measured,
      );
      return command(["drill", "shop", "--to", "b", "--by", "ann", "-a", address, ...more]);
    };
    await cluster.settled("w-b", "a", "shop");

    const good = await drill("--json");
    assert.equal(good.exit, 0, good.stderr);
    const { there, back, stayedMs, readiness }: DrillResult = JSON.parse(good.stdout);
    assert.ok(stayedMs > (readiness?.outage?.cacheMs ?? 0));
    assert.ok(there.clients && there.clients.outageMs + there.clients.resolutionMs >= 2000, good.stderr);
    assert.equal(back.clients?.outageMs, 0);

    writeFileSync(join(directory, "broken"), "");
    const bad = await drill("--stay", "10m");
    assert.equal(bad.exit, 5);
    assert.match(
      bad.stderr,
      /clients were not served at b: .*503.*primary at a, as before.*drill_not_served/s,
    );
    await paged(/"severity":"critical".*shop is NOT SERVED: /);
    await paged(/shop is served again/);

    await Promise.all(["w-a", "w-c"].map((id) => cluster.kill(id)));
    writeFileSync(closed, "");
    await paged(/"severity":"critical".*shop is NOT SERVED, as seen from w-b/);
    assert.equal((await clients())?.state, "not_served");
    rmSync(closed);
    await paged(/shop is served: /);
  });
});
