/**
 * Names with several addresses, of which some are silent, late or refuse. All are loopback's, and share one port.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type LookupFunction, Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { dial } from "../../../src/io/net/dial.js";
import { runningClock, stoppedClock } from "../../support/loop-clock.js";
import { freePort } from "../../support/ports.js";
import { type SilentPort, silentPort } from "../../support/silent-port.js";

const addresses = (...found: string[]): LookupFunction => {
  const all = found.map((address) => ({ address, family: 4 }));
  return (_, __, done) => process.nextTick(done, null, all);
};

async function silent(context: TestContext, host: string): Promise<SilentPort> {
  const port = await silentPort(host);
  context.after(() => port.close());
  return port;
}

/** Whom the dial reached, or the error. */
async function reach(port: number, lookup: LookupFunction, timeoutMs: number): Promise<string | Error> {
  const end = await new Promise<Socket | Error>((resolve) => {
    const timer = setTimeout(() => {
      stop();
      resolve(new Error("silence"));
    }, timeoutMs);
    const stop = dial({ to: { host: "several.test", port }, lookup, timeoutMs }, (result) => {
      clearTimeout(timer);
      resolve(result);
    });
  });
  if (!(end instanceof Socket)) return end;
  const { remoteAddress = "nobody" } = end;
  end.destroy();
  return remoteAddress;
}

test("an address that is silent holds the next one up for a moment only, and for its share of a short time", async (context) => {
  const { port } = await silent(context, "127.0.0.2");
  runningClock(context);
  const server = createServer().listen(port, "127.0.0.3");
  await once(server, "listening");
  context.after(() => server.close());
  const lookup = addresses("127.0.0.2", "127.0.0.3");
  for (const timeoutMs of [5000, 400]) {
    const startedAt = performance.now();
    assert.equal(await reach(port, lookup, timeoutMs), "127.0.0.3");
    assert.ok(performance.now() - startedAt < Math.min(timeoutMs, 1000));
  }
});

test("when every address refuses, all of them are named at once", async (t) => {
  stoppedClock(t);
  const port = await freePort("127.0.0.2");
  const error = await reach(port, addresses("127.0.0.2", "127.0.0.3"), 5000);
  assert.ok(error instanceof AggregateError);
  assert.match(error.message, /ECONNREFUSED 127\.0\.0\.2:.*ECONNREFUSED 127\.0\.0\.3:/);
});

test("an address that is late is waited for, though another one refuses", async (context) => {
  const clock = stoppedClock(context);
  const late = await silent(context, "127.0.0.2");
  const reached = reach(late.port, addresses("127.0.0.2", "127.0.0.3"), 5000);
  await clock.runFor(1000);
  late.wake();
  assert.equal(await reached, "127.0.0.2");
});
