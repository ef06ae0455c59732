/** Every caller of `dial` at a name whose first address is late. Each needs a process of its own as the server. */
import assert from "node:assert/strict";
import dns from "node:dns";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { connectAdmin } from "../../../src/client/connection.js";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import { postWebhook } from "../../../src/io/http/webhook.js";
import { CachedLookup, PEER_NAMES, TARGET_NAMES } from "../../../src/io/net/cached-lookup.js";
import { HttpProber } from "../../../src/kinds/checks/http/driver.js";
import type { HttpProbe } from "../../../src/kinds/checks/http/spec.js";
import { probeTcp } from "../../../src/kinds/checks/tcp/driver.js";
import { askHaproxy } from "../../../src/kinds/routes/haproxy/api.js";
import { Connection, PEER_METHOD } from "../../../src/protocol/transport/grpc/connection.js";
import { RoundTrips } from "../../../src/protocol/transport/statistics.js";
import { silentPort } from "../../support/silent-port.js";

const signal = new AbortController().signal;
const timeoutMs = 60_000;
/** What a caller says that was answered in HTTP/1, also where it wants to hear something else. */
const HEARD = /^HTTP 200|^connected|answered 200|HTTP\/1.1 400|does not speak gRPC|protocol error/i;

/** All that connects to a host, each at a name with two addresses. It gives its own words. */
const CALLERS: Readonly<Record<string, (port: number) => Promise<string>>> = {
  "TCP check": async (port) => {
    const { lookup } = new CachedLookup(TARGET_NAMES);
    return textOf(await probeTcp({ kind: "tcp", host: "late.test", port }, { timeoutMs, signal, lookup }));
  },
  "HTTP check": async (port) => {
    const spec: HttpProbe = {
      kind: "http",
      url: `http://late.test:${port}/`,
      method: "GET",
      headers: [],
      expectStatus: [[200, 200]],
      expectBody: null,
      tls: { verify: true, caFile: null, serverName: null },
    };
    return textOf(await new HttpProber(new CachedLookup(TARGET_NAMES).lookup).run(spec, timeoutMs, signal));
  },
  "provider and webhook": async (port) => {
    const url = `http://late.test:${port}/`;
    return (await postWebhook({ url, body: {}, idempotencyKey: "k", timeoutMs, signal })).message;
  },
  balancer: (port) =>
    askHaproxy(`late.test:${port}`, "shop", {}, { timeoutMs, signal }).then(
      () => "",
      (error: Error) => error.message,
    ),
  "witness and agent": (port) =>
    new Promise((resolve) => {
      new Connection({
        method: PEER_METHOD,
        address: { host: "late.test", port },
        lookup: new CachedLookup(PEER_NAMES).lookup,
        dialMs: timeoutMs,
        hello: () => Buffer.from("hello"),
        secure: null,
        roundTrips: new RoundTrips(),
        nowMs: () => performance.now(),
        onAck: () => {},
        onWritable: () => {},
        onClosed: (end) => resolve(end.kind === "refused" ? end.details : end.reason),
      });
    }),
  "admin client": (port) =>
    connectAdmin(`late.test:${port}`, timeoutMs).then(
      () => "",
      (error: Error) => error.message,
    ),
};

const textOf = (result: ProbeResult): string => result.text;

test("whoever connects waits for an address that is late, though another one refuses", async (context) => {
  const { lookup } = dns;
  const promised = dns.promises.lookup;
  const found = ["127.0.0.2", "127.0.0.3"].map((address) => ({ address, family: 4 }));
  dns.lookup = ((_: string, __: object, done: (error: null, all: unknown) => void) =>
    process.nextTick(done, null, found)) as typeof dns.lookup;
  dns.promises.lookup = (async () => found) as unknown as typeof promised;
  syncBuiltinESMExports();
  context.after(() => {
    dns.lookup = lookup;
    dns.promises.lookup = promised;
    syncBuiltinESMExports();
  });
  await Promise.all(
    Object.entries(CALLERS).map(async ([name, call]) => {
      const late = await silentPort("127.0.0.2");
      context.after(() => late.close());
      const outcome = call(late.port);
      setTimeout(() => late.wake(), 500);
      assert.match(await outcome, HEARD, name);
    }),
  );
});
