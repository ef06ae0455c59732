/** Every kind of check at a host name, while the name disappears or the resolver breaks. */
import dns from "node:dns";
import { createServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { type TestContext, test } from "node:test";
import { TARGET_NAMES } from "../../../src/io/net/cached-lookup.js";
import { freePort } from "../../support/ports.js";
import { awaitEnd, expectEnd, listen } from "./kinds.fixture.js";

/** Every name is 127.0.0.1, until the returned function is called with an error code or with "hang". */
function resolver(t: TestContext): (fault: string) => void {
  let fault: string | null = null;
  const hanging: (() => void)[] = [];
  const lookup = t.mock.method(dns, "lookup", (_: string, __: object, done: (...args: unknown[]) => void) => {
    const fail = (): void => done(Object.assign(new Error("getaddrinfo"), { code: fault }));
    if (fault === null) process.nextTick(done, null, [{ address: "127.0.0.1", family: 4 }]);
    else if (fault === "hang") hanging.push(fail);
    else process.nextTick(fail);
  });
  // Only importers by name keep the stand-in; Node's own sockets need the original for addresses.
  syncBuiltinESMExports();
  lookup.mock.restore();
  t.after(() => {
    for (const fail of hanging) fail();
    syncBuiltinESMExports();
  });
  return (next) => {
    fault = next;
    const now = performance.now.bind(performance);
    t.mock.method(performance, "now", () => now() + TARGET_NAMES.freshMs);
  };
}

const checksOf = (at: string): string[] => [
  `tcp: ${at}`,
  `tcp: { address: ${at}, tls: true }`,
  `http: "http://${at}/"`,
  `grpc: ${at}`,
  `dns: { server: ${at}, name: www.test }`,
  `any: [{ tcp: ${at} }, { grpc: ${at} }]`,
];

test("a name that is gone is probed at its last address, and what happens there counts", async (t) => {
  const server = createServer((request, response) => request.url === "/hung" || response.end("[]"));
  const at = (await listen(t, server)).replace("127.0.0.1", "gone.test");
  const closed = `gone.test:${await freePort()}`;
  const breakWith = resolver(t);
  await expectEnd(`tcp: ${at}`, "ok", /\d$/);
  breakWith("ENOTFOUND");
  const note = /gone\.test no longer resolves/;
  await expectEnd(`http: "http://${at}/"`, "ok", note);
  await expectEnd(`alertmanager: { url: "http://${at}", alert: X }`, "ok", note);
  await awaitEnd(`http: "http://${at}/hung"`, "ambiguous", note);
  for (const check of checksOf(closed)) await expectEnd(check, "definite", note);
});

for (const fault of ["EAI_AGAIN", "hang"])
  test(`a witness that starts while its resolver is broken (${fault}) sees no target down`, async (t) => {
    const checks = [...checksOf(`new.test:${await freePort()}`), "icmp: new.test"];
    resolver(t)(fault);
    await Promise.all(checks.map((check) => awaitEnd(check, "failed", /new\.test.*an IP address/)));
  });
