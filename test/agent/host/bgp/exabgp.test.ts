/** The agent's end of the line to ExaBGP's helper, over months: one connection, asked twice a second. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ExabgpRoute } from "../../../../src/agent/host/bgp/exabgp.js";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";

test("one connection serves every renewal and collects nothing, and one that broke meanwhile is made anew", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const folder = temporaryDirectory("exabgp");
  const path = join(folder, "helper.sock");
  const connections: Socket[] = [];
  const server = createServer((socket) => {
    socket.on("error", () => {});
    connections.push(socket);
    socket.on("data", () => socket.write("ok\n"));
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  const warnings: string[] = [];
  const onWarning = ({ name }: Error): void => void warnings.push(name);
  process.on("warning", onWarning);
  const route = new ExabgpRoute(path, "192.0.2.1/32", "self");
  t.after(() => {
    process.off("warning", onWarning);
    route.close();
    server.close();
    removeDirectory(folder);
  });
  for (let i = 0; i < 30; i++) await route.announce({ epoch: 1, untilMs: i });
  assert.equal(connections.length, 1);
  // ExaBGP is started anew: its helper ends, and nobody waits for an answer.
  await Promise.all(connections.map((socket) => once(socket.end(), "close")));
  await nextTurn();
  await route.announce({ epoch: 1, untilMs: 99 });
  assert.equal(connections.length, 2);
  assert.deepEqual(warnings, []);
});
