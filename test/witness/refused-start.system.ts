/**
 * A witness that cannot work says so in one line with a stable code, ends with the exit code that
 * docs/reference/errors.md gives, and does so before it promised anything to anybody.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { expectRefused, idle, run } from "../e2e/harness/refused-start.js";

test("a port that is in use is named, whichever it is", { timeout: 300_000 }, async (t) => {
  const cluster = await idle(t);
  const { peer, admin, dns, data } = cluster.place("w-a");
  for (const [address, code] of [
    [peer, "TRANSPORT_PORT_IN_USE"],
    [admin, "admin_port_in_use"],
    [dns ?? "", "dns_listen_in_use"],
  ] as const) {
    const port = Number(address.split(":")[1]);
    const other = createServer().listen(port, "127.0.0.1");
    await once(other, "listening");
    try {
      const start = await run(cluster.configFile, "w-a", data);
      expectRefused(start, 69, code, new RegExp(`${port}`));
    } finally {
      other.close();
    }
  }
});

test("a document that cannot be used, and a witness that it does not name, end with 78", {
  timeout: 300_000,
}, async (t) => {
  const cluster = await idle(t);
  const { data } = cluster.place("w-a");
  expectRefused(await run(cluster.configFile, "w-x", data), 78, "unknown_witness", /w-a, w-b, w-c/);
  const broken = join(cluster.directory, "broken.yaml");
  writeFileSync(broken, readFileSync(cluster.configFile, "utf8").replace("cluster:", "clutser:"));
  const start = await run(broken, "w-a", data);
  assert.equal(start.exit, 78, start.output);
  assert.match(start.output, /Did you mean `cluster`/);
  assert.match(start.output, /broken\.yaml:1/);
});
