/** A check that passes while all is well gives a verdict when its target fails, or says beforehand that it cannot. */
import { createServer, type OutgoingHttpHeaders } from "node:http";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { freePort } from "../../support/ports.js";
import { awaitBlind, expectEnd, listen } from "./kinds.fixture.js";

const LONG = "x".repeat(70_000);

/** The `url` key for a server that always gives this answer. */
async function serving(
  t: TestContext,
  body: string | Buffer,
  headers: OutgoingHttpHeaders = {},
): Promise<string> {
  const server = createServer((_, response) => response.writeHead(200, headers).end(body));
  return `url: "http://${await listen(t, server)}"`;
}

test("http: a JSON page that outgrows the limit when the service fails", async (t) => {
  const ask = async (body: string): Promise<string> =>
    `http: { ${await serving(t, body)}, expectBody: { json: "checks[0].state", equals: up } }`;
  const page = (check: object): string => JSON.stringify({ note: '"[{,\\', checks: [check] });
  await expectEnd(await ask(page({ state: "down", trace: `,]${LONG}` })), "definite", /says "down"/);
  await expectEnd(await ask(`<html>${LONG}`), "definite", /is not JSON/);
  for (const check of [
    { state: "up", trace: LONG },
    { id: 1, trace: LONG, state: "up" },
  ])
    await expectEnd(await ask(page(check)), "failed", /longer than 64 KiB/);
});

test("http: plain text under a wrong Content-Encoding can fail as well as pass", async (t) => {
  const ask = async (body: string): Promise<string> =>
    `http: { ${await serving(t, body, { "content-encoding": "UTF-8" })}, expectBody: { contains: ready } }`;
  await expectEnd(await ask("ready\n"), "ok", /200/);
  await expectEnd(await ask("broken\n"), "definite", /lacks "ready"/);
});

test("http: text that is found by luck in an unknown encoding", async (t) => {
  const zstd = Buffer.concat([Buffer.from("28b52ffd2005290000", "hex"), Buffer.from("ready")]);
  const url = await serving(t, zstd, { "content-encoding": "zstd" });
  await awaitBlind(`http: { ${url}, expectBody: { contains: ready } }`, /"zstd".*gzip/);
});

test("http: a pattern that is quick only while it matches", async (t) => {
  const url = await serving(t, `${"all is well ".repeat(20)}ready`);
  await awaitBlind(String.raw`http: { ${url}, expectBody: { matches: '(\w+\s?)+ready' } }`, /`contains`/);
});

test("exec: a warning that is always printed would make a failure look like a plugin's WARNING", async () => {
  const saying = (line: string, more = ""): string => `exec: { command: [echo, "${line}"], ${more} }`;
  await awaitBlind(saying("WARNING: password file has group access"), /remove that warning/);
  await expectEnd(saying("DISKS OK - 0 WARNING, 0 CRITICAL"), "ok", /exit 0/);
  await expectEnd(saying("WARNING: slow", "expectExit: [0, 1]"), "ok", /exit 0/);
});

test("any and all: an item without an opinion does not hide behind those that pass", async () => {
  const up = "{ exec: [echo] }";
  await awaitBlind(`any: [${up}, { exec: [/no/such/program] }]`, /item 2 .*cannot run \/no\/such/);
  await awaitBlind(`all: [{ exec: [echo, WARNING] }, ${up}]`, /item 1 .*remove that warning/);
  await expectEnd(`any: [${up}, { tcp: 127.0.0.1:${await freePort()} }]`, "ok", /1 of 2/);
});

test("alertmanager: a firing alert that is long, or that a proxy compresses", async (t) => {
  const alerts = (text: string): string => JSON.stringify([{ annotations: { text }, fingerprint: "1" }]);
  const compressed = await serving(t, gzipSync(alerts("")), { "content-encoding": "gzip" });
  for (const url of [await serving(t, alerts(LONG)), compressed])
    await expectEnd(`alertmanager: { ${url}, alert: X }`, "definite", /is firing/);
});

test("prometheus: a remark on the query's style is no loss of data", async (t) => {
  const warnings = ["PromQL info: metric might not be a counter", "3 more annotations omitted"];
  const body = JSON.stringify({
    status: "success",
    warnings,
    data: { resultType: "scalar", result: [1, "3"] },
  });
  await expectEnd(`prometheus: { ${await serving(t, body)}, query: lag, above: 2 }`, "definite", /is 3/);
});

test("prometheus: an answer just over the limit is called too long", async (t) => {
  await expectEnd(`prometheus: { ${await serving(t, LONG)}, query: lag, above: 2 }`, "failed", /64 KiB/);
});
