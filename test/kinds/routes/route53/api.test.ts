/**
 * What is special about Route 53: a client that may be missing, changes that take their time, sets that are not plain.
 * What it has in common with other providers is in provider-route.contract.ts.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { encodeValue } from "../../../../src/io/dns/rdata.js";
import { ProviderError } from "../../../../src/io/http/error.js";
import { route53Zone } from "../../../../src/kinds/routes/route53/api.js";
import type { ZoneApi, ZoneSet } from "../../../../src/kinds/routes/zone/zone-api.js";
import { runningClock } from "../../../support/loop-clock.js";
import { type Route53, startRoute53 } from "../../../support/route53.js";

runningClock();

const NAME = "www.example.com";
const budget = (timeoutMs = 60_000) => ({ timeoutMs, signal: new AbortController().signal });
const address = (text: string): ZoneSet => ({ name: NAME, type: "A", rdata: [encodeValue("A", text)] });

async function scene(context: TestContext): Promise<{ server: Route53; zone: ZoneApi }> {
  const server = await startRoute53();
  context.after(() => server.close());
  const { id: accessKeyId, secret: secretAccessKey, zoneId: hostedZoneId, url } = server;
  const zone = route53Zone({
    zone: "example.com",
    hostedZoneId,
    url,
    credentials: { accessKeyId, secretAccessKey },
  });
  context.after(() => zone.close());
  return { server, zone };
}

async function failure(work: Promise<unknown>): Promise<ProviderError> {
  const error = await work.then(
    () => null,
    (reason: unknown) => reason,
  );
  assert.ok(error instanceof ProviderError, String(error));
  return error;
}

test("without the official client the error says how to install it", async () => {
  const missing = Object.assign(new Error("Cannot find package"), { code: "ERR_MODULE_NOT_FOUND" });
  const options = { zone: "example.com", hostedZoneId: "Z1", url: null, credentials: null };
  const zone = route53Zone(options, () => Promise.reject(missing));
  const error = await failure(zone.read([NAME], budget()));
  assert.deepEqual([error.code, error.retriable], ["api_client_missing", false]);
  assert.match(error.message, /npm install @aws-sdk\/client-route-53/);
  zone.close();
});

test("a change is over when all name servers have it, and unknown when that takes too long", async (context) => {
  const { server, zone } = await scene(context);
  server.looksUntilSync = 2;
  await (await zone.read([NAME], budget())).replace([address("192.0.2.1")], 5, budget());
  server.looksUntilSync = Number.POSITIVE_INFINITY;
  const reading = await zone.read([NAME], budget());
  const error = await failure(reading.replace([address("192.0.2.2")], 5, budget(6000)));
  assert.deepEqual([error.code, error.maybeDone, error.retriable], ["api_pending", true, true]);
});

test("a batch that is based on what stands no more is refused whole", async (context) => {
  const { server, zone } = await scene(context);
  await (await zone.read([NAME], budget())).replace([address("192.0.2.1")], 5, budget());
  const reading = await zone.read([NAME], budget());
  server.put({ Name: NAME, Type: "A", TTL: 5, ResourceRecords: [{ Value: "203.0.113.9" }] });
  const mark: ZoneSet = { name: `_pointsman.${NAME}`, type: "TXT", rdata: [encodeValue("TXT", "epoch=1")] };
  const error = await failure(reading.replace([mark, address("192.0.2.2")], 5, budget()));
  assert.deepEqual([error.code, error.maybeDone, error.retriable], ["api_changed", false, true]);
  assert.deepEqual(
    server.sets.map(({ Type, ResourceRecords }) => [Type, ResourceRecords?.[0]?.Value]),
    [["A", "203.0.113.9"]],
  );
});

test("a weighted set is left alone", async (context) => {
  const { server, zone } = await scene(context);
  const ResourceRecords = [{ Value: "192.0.2.1" }];
  server.put({ Name: NAME, Type: "A", TTL: 5, SetIdentifier: "one", ResourceRecords });
  const error = await failure(zone.read([NAME], budget()));
  assert.deepEqual([error.code, error.retriable], ["api_rejected", false]);
  assert.match(error.message, /routing policy/);
});

test("names and texts are escaped in octal, and nobody else's name ends the reading", async (context) => {
  const { server, zone } = await scene(context);
  const TTL = 5;
  server.put({ Name: "xf\\374bar.example.com", Type: "A", TTL, ResourceRecords: [{ Value: "192.0.2.9" }] });
  server.put({ Name: "\\052.example.com", Type: "A", TTL, ResourceRecords: [{ Value: "192.0.2.8" }] });
  const text: ZoneSet = { name: "4.example.com", type: "TXT", rdata: [encodeValue("TXT", "café \\101")] };
  await (await zone.read([text.name], budget())).replace([text], 5, budget());
  const written = server.sets.find(({ Type }) => Type === "TXT")?.ResourceRecords?.[0]?.Value;
  assert.equal(written, '"caf\\303\\251 \\\\101"');
  assert.deepEqual((await zone.read([text.name], budget())).sets, [text]);
});

test("a group of thirty names is read in one question, and pages are followed to the last name", async (context) => {
  const { server, zone } = await scene(context);
  const ResourceRecords = [{ Value: "192.0.2.1" }];
  const names = Array.from({ length: 30 }, (_, at) => `n${at}-x.example.com`);
  // A hyphen sorts before the dot that ends a name: www-a, www, a.www.
  for (const name of [...names, "www-a.example.com", NAME, `a.${NAME}`, `_pointsman.${NAME}`])
    for (const Type of ["A", "MX"]) server.put({ Name: name, Type, TTL: 5, ResourceRecords });
  const all = await zone.read(names, budget(5000));
  assert.equal(all.sets.length, 30);
  assert.deepEqual(server.asked, ["ListResourceRecordSets"]);
  server.pageMax = 3;
  const { sets } = await zone.read([`_pointsman.${NAME}`, "zz.example.com", NAME, "0.example.com"], budget());
  assert.deepEqual(sets.map(({ name }) => name).sort(), [`_pointsman.${NAME}`, NAME]);
});

test("who gives up in the queue costs nobody a turn, and nothing of it has happened", async (context) => {
  const { server, zone } = await scene(context);
  const reading = await zone.read([NAME], budget());
  const crowd = Array.from({ length: 60 }, () => failure(zone.read([NAME], budget(400))).catch(() => null));
  const late = await failure(reading.replace([address("192.0.2.1")], 5, budget(400)));
  assert.deepEqual([late.code, late.maybeDone, late.retriable], ["api_busy", false, true], late.message);
  await Promise.all(crowd);
  assert.equal(server.batches, 0);
  const startedAt = performance.now();
  await zone.read([NAME], budget());
  assert.ok(performance.now() - startedAt < 5000, "sixty turns take fifteen seconds");
});

test("when many groups move at once, all are changed before anybody looks whether a change has arrived", async (context) => {
  const { server, zone } = await scene(context);
  server.rate = 5;
  const names = Array.from({ length: 12 }, (_, at) => `n${at}.example.com`);
  const move = async (name: string): Promise<void> => {
    await (await zone.read([name], budget())).replace([{ ...address("192.0.2.1"), name }], 5, budget());
  };
  await Promise.all(names.map(move));
  assert.equal(server.sets.length, names.length);
  const first = server.asked.indexOf("GetChange");
  const changed = server.asked.slice(0, first).filter((name) => name === "ChangeResourceRecordSets").length;
  // The last one may just be on its way from its read to its change.
  assert.ok(changed >= names.length - 1, `${changed} were changed before`);
});

test("a change that meets nobody has not been carried out", async (context) => {
  const { server, zone } = await scene(context);
  const reading = await zone.read([NAME], budget());
  await server.close();
  const error = await failure(reading.replace([address("192.0.2.1")], 5, budget()));
  assert.deepEqual([error.code, error.maybeDone, error.retriable], ["api_unreachable", false, true]);
});

test("a witness in China or a government cloud asks the Route 53 of its partition", async (context) => {
  const before = process.env["AWS_REGION"];
  context.after(() => {
    if (before === undefined) delete process.env["AWS_REGION"];
    else process.env["AWS_REGION"] = before;
  });
  const regions = {
    "cn-north-1": "cn-northwest-1",
    "us-gov-east-1": "us-gov-west-1",
    "eu-west-1": "us-east-1",
  };
  for (const [at, region] of Object.entries(regions)) {
    process.env["AWS_REGION"] = at;
    const { server, zone } = await scene(context);
    server.region = region;
    assert.deepEqual((await zone.read([NAME], budget())).sets, []);
  }
});

test("an answer without end is ended", async (context) => {
  let sent = 0;
  const server = createServer((_, response) => {
    const pump = (): void => {
      while (!response.destroyed && response.write(Buffer.alloc(65_536, " "))) sent++;
      response.once("drain", pump);
    };
    pump();
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: "A", secretAccessKey: "B" };
  const zone = route53Zone({ zone: "example.com", hostedZoneId: "Z1", url, credentials });
  const error = await failure(zone.read([NAME], budget()));
  assert.equal(error.code, "api_broken", error.message);
  assert.ok(sent < 2000, `it could send ${sent} pieces`);
  zone.close();
});

test("an account that allows five requests a second is enough for a site full of groups", async () => {
  // As AWS counts: five at once, and one more each fifth of a second.
  let tokens = 5;
  let countedAt = performance.now();
  const send = (): Promise<unknown> => {
    const now = performance.now();
    tokens = Math.min(5, tokens + (now - countedAt) / 200);
    countedAt = now;
    if (tokens < 1) return Promise.reject(Object.assign(new Error("Rate exceeded"), { name: "Throttling" }));
    tokens--;
    return Promise.resolve({ ResourceRecordSets: [] });
  };
  class Route53Client {
    send = send;
    destroy(): void {}
  }
  class Command {}
  const client = {
    Route53Client,
    ListResourceRecordSetsCommand: Command,
    ChangeResourceRecordSetsCommand: Command,
    GetChangeCommand: Command,
  };
  const load = () => Promise.resolve(client);
  const zones = Array.from({ length: 6 }, () =>
    route53Zone({ zone: "example.com", hostedZoneId: "Z", credentials: null, url: null }, load),
  );
  const readings = await Promise.all(
    zones.map((zone) => zone.read([NAME, `_pointsman.${NAME}`], budget(20_000))),
  );
  assert.equal(readings.length, 6);
});
