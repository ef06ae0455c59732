/**
 * The question through the new address, against a real server that knows its name.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { siteId } from "../../../src/core/base/ids.js";
import type { GroupSite } from "../../../src/core/model/config.js";
import type { HttpProbe } from "../../../src/kinds/checks/http/spec.js";
import { atNewAddress, probeAddress } from "../../../src/witness/steps/address-probe.js";
import { runningClock } from "../../support/loop-clock.js";

runningClock();

const NAME = "shop.example.test";
const TLS = { verify: true, caFile: null, serverName: null };

function site(address: string): GroupSite {
  return { site: siteId("b"), targets: [], records: [{ name: NAME, type: "A", values: [address] }] };
}

function ask(url: string): HttpProbe {
  return {
    kind: "http",
    url,
    method: "GET",
    headers: [],
    expectStatus: [[200, 299]],
    expectBody: null,
    tls: TLS,
  };
}

test("the service is asked at the new site's address, under its name, whatever this host's resolver says", async (context) => {
  const server = createServer((request, response) => {
    response.statusCode = request.headers.host?.startsWith(`${NAME}:`) === true ? 200 : 421;
    response.end();
  }).listen(0, "127.0.0.1");
  context.after(() => server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const limits = { timeoutMs: 20_000, signal: new AbortController().signal };
  const outcome = await probeAddress(ask(`http://${NAME}:${port}/health`), site("127.0.0.1"), limits);
  assert.deepEqual([outcome.kind, outcome.code], ["done", "ok"], outcome.message);
  const tcp = { kind: "tcp", host: NAME, port } as const;
  assert.equal((await probeAddress(tcp, site("127.0.0.1"), limits)).kind, "done");
  const wrong = await probeAddress(ask(`http://127.0.0.1:${port}/`), site("127.0.0.1"), {
    ...limits,
    timeoutMs: 700,
  });
  assert.deepEqual([wrong.kind, wrong.code, wrong.retriable], ["failed", "address_not_serving", true]);
  assert.match(wrong.message, /421/);
});

test("a certificate is checked for the name, an IPv6 address stands in brackets, and a stranger's host is left alone", () => {
  const aimed = atNewAddress(ask(`https://${NAME}/health`), site("2001:db8::7"));
  assert.ok(aimed.kind === "http");
  assert.deepEqual(
    [aimed.url, aimed.headers, aimed.tls.serverName],
    ["https://[2001:db8::7]/health", [["host", NAME]], NAME],
  );
  const named = atNewAddress({ ...ask(`https://${NAME}/`), headers: [["Host", "shop"]] }, site("192.0.2.1"));
  assert.deepEqual(
    named.kind === "http" && named.headers,
    [["Host", "shop"]],
    "a name of the operator's own stays",
  );
  const other = ask("https://other.example.test/");
  assert.equal(atNewAddress(other, site("192.0.2.1")), other);
});
