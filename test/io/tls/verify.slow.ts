/** What it costs to verify the certificate of an unauthenticated client. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { connect, createSecureContext, createServer } from "node:tls";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { contentsOf, sign } from "../../../src/io/tls/issue.js";
import { verifySocket } from "../../../src/io/tls/verify.js";

test("the chain that an unauthenticated client sends is freed", async (t) => {
  setFlagsFromString("--expose-gc");
  const collect: () => void = runInNewContext("gc");
  const validity = { fromWallMs: Date.now(), days: 1 };
  const { key, cert } = await sign(null, contentsOf("x", "witness", "x", []), validity);
  const hosts = Array.from({ length: 300 }, (_, at) => `${"h".repeat(50)}${at}`);
  const large = await sign(null, contentsOf("x", "witness", "y", hosts), validity);
  // Only under a company's CA is the chain read.
  const authorities = [new X509Certificate(large.cert)];
  const secureContext = createSecureContext({ key, cert: cert + large.cert.repeat(4) });
  const server = createServer({ key, cert, requestCert: true, rejectUnauthorized: false }, (socket) => {
    socket.end(String(verifySocket(socket, { authorities, domain: null }, "client")));
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const megabytesAfter = async (handshakes: number): Promise<number> => {
    for (let count = 1; count <= handshakes; count++) {
      const socket = connect({ host: "127.0.0.1", port, secureContext, rejectUnauthorized: false });
      assert.match(String(await socket.toArray()), /is not signed/);
      if (count % 20 === 0) collect();
    }
    return process.memoryUsage.rss() / 1e6;
  };
  const before = await megabytesAfter(40);
  const grown = (await megabytesAfter(300)) - before;
  assert.ok(grown < 25, `memory grew by ${grown} MB`);
});
