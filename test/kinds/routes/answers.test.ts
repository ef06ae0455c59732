/**
 * What a product answers that is wrong, hostile or only large: it costs little, and the error says whose it is.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { z } from "zod";
import { encodeValue, txtRdata } from "../../../src/io/dns/rdata.js";
import { ProviderError } from "../../../src/io/http/error.js";
import { askHaproxy, type HaproxyView } from "../../../src/kinds/routes/haproxy/api.js";
import { powerdnsZone } from "../../../src/kinds/routes/powerdns/api.js";
import { readJson, readValue } from "../../../src/kinds/routes/zone/zone-api.js";
import { cpuMsOf } from "../../support/cpu-time.js";
import { stoppedClock } from "../../support/loop-clock.js";

stoppedClock();

const budget = { timeoutMs: 60_000, signal: new AbortController().signal };
/** CPU time that tells linear from quadratic work. Unit: ms. */
const LINEAR_MS = 5000;

test("a list of wrong items is validated up to the first one", () => {
  let judged = 0;
  const content = z.custom<string>((value) => {
    judged++;
    return typeof value === "string";
  });
  const shape = z.object({ rrsets: z.array(z.object({ records: z.array(z.object({ content })) })) });
  const read = (value: unknown) => readJson("PowerDNS", { status: 200, text: JSON.stringify(value) }, shape);
  const good = { rrsets: [{ records: [{ content: "a", ttl: 5 }] }] };
  assert.deepEqual(read(good), { rrsets: [{ records: [{ content: "a" }] }] });
  judged = 0;
  const wrong = { rrsets: [{ records: [...Array(1000).fill({ content: 0 })] }, 0, 0] };
  assert.throws(() => read(wrong), { code: "api_rejected" });
  assert.equal(judged, 1);
  assert.throws(() => read([]), ProviderError);
});

test("quotes that are never closed are read in one pass", () => {
  const cpuMs = cpuMsOf(() => {
    readValue("TXT", `"${'\\"'.repeat(300_000)}`);
  });
  assert.ok(cpuMs < LINEAR_MS);
  assert.deepEqual(readValue("TXT", '"a \\"b\\\\" "\\195\\169" "c"'), txtRdata('a "b\\éc'));
});

/** A PowerDNS that does not know the filter: it gives the whole zone. */
async function oldPowerdns(context: TestContext, rrsets: readonly object[]) {
  let asked = 0;
  const server = createHttpServer((_, response) => {
    asked++;
    response.end(JSON.stringify({ rrsets }));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { zone: powerdnsZone({ url, zone: "example.com", key: "k" }), asked: () => asked };
}

const set = (name: string, type: string, ...contents: string[]) => ({
  name,
  type,
  records: contents.map((content) => ({ content, disabled: false })),
});

test("a whole zone of 30,000 names is asked for once, and read elsewhere", async (context) => {
  const others = Array.from({ length: 30_000 }, (_, at) => set(`host-${at}.example.com.`, "A", "192.0.2.9"));
  const { zone, asked } = await oldPowerdns(context, [
    set("example.com.", "SOA", "a b 1 2 3 4 5"),
    ...others,
    set("WWW.example.com.", "A", "192.0.2.1", "192.0.2.2"),
    set("_pointsman.www.example.com.", "TXT", '"epoch=1"'),
  ]);
  const names = ["www.example.com", "_pointsman.www.example.com", "api.example.com"];
  const parse = context.mock.method(JSON, "parse");
  const { sets } = await zone.read(names, budget);
  assert.deepEqual(sets, [
    { name: names[0], type: "A", rdata: [encodeValue("A", "192.0.2.1"), encodeValue("A", "192.0.2.2")] },
    { name: names[1], type: "TXT", rdata: [txtRdata("epoch=1")] },
  ]);
  assert.equal(asked(), 1);
  assert.ok(
    parse.mock.calls.every(({ arguments: [text] }) => text.length < 100_000),
    "the zone was parsed in this thread",
  );
});

test("a stranger's odd name is passed over, and an odd value of ours is named", async (context) => {
  const odd = set("bad..name.\\999.example.com.", "A", "192.0.2.9");
  const { zone } = await oldPowerdns(context, [odd, set("www.example.com.", "A", "192.0.2.1")]);
  assert.equal((await zone.read(["www.example.com"], budget)).sets.length, 1);
  const broken = await oldPowerdns(context, [odd, set("www.example.com.", "CNAME", "a..b.")]);
  await assert.rejects(broken.zone.read(["www.example.com"], budget), {
    code: "api_rejected",
    message: /shows www\.example\.com CNAME "a\.\.b\.", which is not valid/,
  });
});

/** The address of a server that sends `answer` and closes. */
async function answering(context: TestContext, answer: string): Promise<string> {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => socket.end(answer));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a zone that may have been cut short can be read again, but a wrong page cannot", async (context) => {
  const read = async (rest: string) => {
    const url = `http://${await answering(context, `HTTP/1.1 200 OK\r\n${rest}`)}`;
    return powerdnsZone({ url, zone: "example.com", key: "k" }).read(["www.example.com"], budget);
  };
  for (const cut of ["", '{"rrsets":[', `{"rrsets":[${"{},".repeat(500_000)}`])
    await assert.rejects(read(`\r\n${cut}`), { code: "api_broken", retriable: true });
  for (const whole of ["content-length: 6\r\n\r\n<html>", "\r\n[]"])
    await assert.rejects(read(whole), { code: "api_rejected", retriable: false });
});

async function haproxy(context: TestContext, answer: string): Promise<HaproxyView> {
  return askHaproxy(await answering(context, answer), "shop", {}, budget);
}

test("wherever HAProxy's answer is cut short, it is neither a state nor a refusal", async (context) => {
  const whole =
    "Variable not found.\n\n1\n# be_name srv_name\nshop web\n\n# pxname,svname,status\nshop,web,UP 1/3\n\n";
  assert.equal((await haproxy(context, whole)).servers.get("web")?.status, "UP 1/3");
  for (let length = 0; length < whole.length; length++) {
    const cut = whole.slice(0, length);
    await assert.rejects(haproxy(context, cut), { code: "haproxy_no_answer", retriable: true }, cut);
  }
});

test("HAProxy 2.4 understands the mark of a switch", async (context) => {
  let line = "";
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (data) => {
      line = data.toString();
      socket.end("# pxname,svname\n\n");
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  const { port } = server.address() as AddressInfo;
  await askHaproxy(`127.0.0.1:${port}`, "shop", { mark: "epoch=1 site=a" }, budget);
  // `set var NAME fmt TEXT` and `set var NAME expr EXPRESSION` came with 2.5.
  assert.ok(line.includes("; set var proc.pointsman_shop str(epoch=1\\ site=a); "), line);
});

test("what HAProxy says is read in one pass, and its words are cut", async (context) => {
  const table =
    "1\n# be_name srv_name srv_admin_state\nshop web 36\nshop old 5\n\n" +
    "# pxname,svname,scur,status,lastchg,check_status,check_fall\nshop,web,3,UP,7,L7OK,2\nshop,old,0,MAINT,7,,\n\n";
  const view = await haproxy(context, `proc.x: type=str value=<epoch=1 site=a>\n${table}`);
  assert.deepEqual(
    [view.mark, view.servers.get("web")],
    [
      "epoch=1 site=a",
      {
        ordered: "ready",
        status: "UP",
        statusAgeS: 7,
        check: "L7OK",
        fall: 2,
        sessions: 3,
        idleS: Number.POSITIVE_INFINITY,
        hasWeight: true,
        isBackup: false,
        tracked: "",
        address: null,
        checkAddress: null,
      },
    ],
  );
  assert.equal(view.servers.get("old")?.ordered, "maint");
  const before = process.cpuUsage();
  assert.equal((await haproxy(context, `proc.${"value=<".repeat(140_000)}\n${table}`)).mark, "");
  const wide = `# pxname,svname,${"x,".repeat(200_000)}status\n${"shop,w\n".repeat(4000)}\n`;
  assert.equal((await haproxy(context, wide)).servers.get("w")?.status, "");
  assert.ok(process.cpuUsage(before).user / 1000 < LINEAR_MS);
  const long = await haproxy(context, `# pxname,svname,status\nshop,web,${"U".repeat(500_000)}\n\n`);
  assert.equal(long.servers.get("web")?.status.length, 300);
  for (const endless of ["x".repeat(2_000_000), "\n".repeat(900_000)])
    await assert.rejects(haproxy(context, endless), { code: "haproxy_no_answer" });
});
