/**
 * Updates of several groups in one message, at real name servers, behind a proxy that shows what was sent.
 *
 * Of the updates that a test sends in one go the first leaves alone, and the others wait for it.
 */
import assert from "node:assert/strict";
import { after, before, describe, type TestContext, test } from "node:test";
import { DnsError } from "../../../../src/io/dns/error.js";
import { decodeMessage } from "../../../../src/io/dns/message.js";
import { parseEndpoint } from "../../../../src/io/dns-client/endpoint.js";
import { queryDns } from "../../../../src/io/dns-client/query.js";
import { openTcp } from "../../../../src/io/dns-client/tcp.js";
import type { DnsUpdate } from "../../../../src/io/dns-client/update.js";
import { Deadline } from "../../../../src/io/net/deadline.js";
import { JointUpdates } from "../../../../src/kinds/routes/rfc2136/joint-updates.js";
import { routeDns } from "../../../../src/kinds/routes/rfc2136/update.js";
import { type Fate, isUpdate, startDnsProxy } from "../../../support/dns-proxy.js";
import { stoppedClock } from "../../../support/loop-clock.js";
import { skipNameServer, startNameServer } from "../../../support/name-servers.js";
import { skipPowerdns, startPowerdns } from "../../../support/powerdns.js";
import { until } from "../../../support/until.js";
import { key, swap, zone } from "./joint-updates.fixture.js";

const never = new AbortController().signal;

async function start(kind: "bind" | "knot" | "powerdns") {
  if (kind !== "powerdns") return startNameServer(kind, { zone, key });
  const server = await startPowerdns();
  server.util("import-tsig-key", key.name, key.algorithm, key.secret.toString("base64"));
  server.util("set-meta", zone, "TSIG-ALLOW-DNSUPDATE", key.name);
  return server;
}

for (const kind of ["bind", "knot", "powerdns"] as const) {
  describe(`joint updates on ${kind}`, {
    skip: kind === "powerdns" ? skipPowerdns() : skipNameServer(kind),
  }, () => {
    let server: Awaited<ReturnType<typeof start>>;
    before(async () => {
      server = await start(kind);
    });
    after(() => server?.close());

    const textAt = async (label: string): Promise<string | undefined> =>
      (await queryDns(server.address, `${label}.${zone}`, "TXT", { timeoutMs: 60_000 })).answers[0]?.value;

    /** `fate` decides on each update by the labels that it changes; `sent` has these. */
    async function line(
      context: TestContext,
      fate: (labels: string[]) => Fate = () => "pass",
      patienceMs = 60_000,
    ) {
      const { host, port } = parseEndpoint(server.address);
      const proxy = await startDnsProxy(host, port);
      const deadline = Deadline.in(120_000);
      const channel = await openTcp(parseEndpoint(proxy.address), deadline, never);
      context.after(() => {
        channel.close();
        return proxy.close();
      });
      const sent: string[][] = [];
      proxy.fate = (message) => {
        if (!isUpdate(message)) return "pass";
        const labels = [
          ...new Set(decodeMessage(message).authorities.map(({ name }) => name.split(".")[0] ?? "")),
        ];
        sent.push(labels);
        return fate(labels);
      };
      const joint = new JointUpdates(patienceMs);
      const send = (update: DnsUpdate, signal = never, signer = key): Promise<string> =>
        joint.send(update, { channel, key: signer, wallClockMs: Date.now, deadline, signal }).then(
          () => "done",
          (error: unknown) => {
            assert.ok(error instanceof DnsError);
            return error.maybeDone ? `${error.code}, maybe done` : error.code;
          },
        );
      const create = (...labels: string[]) =>
        Promise.all(labels.map((label) => send(swap(label, null, "1"))));
      return { proxy, sent, joint, send, create };
    }

    test("those that wait share a message, and one that is refused fails no other", async (context) => {
      const { sent, send, create } = await line(context);
      assert.deepEqual(await create("a", "b", "c"), ["done", "done", "done"]);
      assert.deepEqual(sent, [["a"], ["b", "c"]]);
      const next = await line(context);
      const swaps = [swap("a", "1", "2"), swap("b", "0", "2"), swap("c", "1", "2")];
      assert.deepEqual(await Promise.all(swaps.map((one) => next.send(one))), [
        "done",
        "dns_nxrrset",
        "done",
      ]);
      assert.deepEqual(next.sent, [["a"], ["b", "c"], ["b"], ["c"]]);
      assert.deepEqual(await Promise.all(["b", "c"].map(textAt)), ["1", "2"]);
      assert.equal(await send(swap("b", "1", "2")), "done");
    });

    test("a joint update that comes late is refused when one of its groups has moved on", async (context) => {
      const clock = stoppedClock(context);
      const { proxy, send, create } = await line(
        context,
        (labels) => (labels.length > 1 ? "hold" : "pass"),
        100,
      );
      const results = create("d", "e", "f");
      await until("the joint update is held", () => proxy.held.length > 0);
      clock.jump(100);
      assert.deepEqual(await results, ["done", "done", "done"], "unanswered, each goes alone");
      assert.equal(await send(swap("f", "1", "2")), "done");
      assert.equal((await proxy.release()).length, 1);
      assert.equal(await textAt("f"), "2");
    });

    // The rest is about what is sent, and needs no second opinion.
    if (kind !== "bind") return;

    test("two updates of one name never share a message, where both would pass", async (context) => {
      const { send } = await line(context);
      const swaps = [swap("g", null, "1"), swap("h", null, "new"), swap("h", null, "old")];
      const results = await Promise.all(swaps.map((one) => send(one)));
      assert.deepEqual(results.sort(), ["dns_yxrrset", "done", "done"]);
    });

    test("no update travels under the key of another", async (context) => {
      const { send } = await line(context);
      const signers = [key, key, { ...key, secret: Buffer.alloc(32) }];
      const results = await Promise.all(
        signers.map((signer, at) => send(swap(`k${at}`, null, "1"), never, signer)),
      );
      assert.deepEqual(results, ["done", "done", "dns_badsig"]);
    });

    test("a group that is cancelled is left out, or says that it may be done; the others go on", async (context) => {
      const [early, late] = [new AbortController(), new AbortController()];
      const { sent, send } = await line(context, (labels) => {
        if (labels.length === 1) return "pass";
        late.abort();
        return "hold";
      });
      const signals = [never, late.signal, early.signal, never];
      const results = Promise.all(signals.map((signal, at) => send(swap(`m${at}`, null, "1"), signal)));
      early.abort();
      assert.deepEqual(await results, ["done", "dns_aborted, maybe done", "dns_aborted", "done"]);
      assert.deepEqual(sent, [["m0"], ["m1", "m3"], ["m3"]]);
    });

    test("a refusal after an unanswered joint update does not say that nothing was changed", async (context) => {
      const clock = stoppedClock(context);
      const { proxy, send } = await line(context, (labels) => (labels.length > 1 ? "hold" : "pass"), 100);
      const results = Promise.all(["n0", "n1", "n2"].map((label) => send(swap(label, "0", "1"))));
      await until("the joint update is held", () => proxy.held.length > 0);
      clock.jump(100);
      assert.deepEqual(await results, ["dns_nxrrset", "dns_nxrrset, maybe done", "dns_nxrrset, maybe done"]);
    });

    test("what does not fit into one message goes into the next", async (context) => {
      const { sent, send } = await line(context);
      const swaps = Array.from({ length: 300 }, (_, at) => swap(`p${at}`, null, "x".repeat(250)));
      assert.deepEqual(new Set(await Promise.all(swaps.map((one) => send(one)))), new Set(["done"]));
      assert.ok(sent.length > 2 && sent.length < 20, `${sent.length} messages`);
    });

    test("route steps share updates, and a name that BIND refuses fails its group alone", async (context) => {
      const { proxy, sent, joint } = await line(context);
      const labels = Array.from({ length: 20 }, (_, at) => (at === 10 ? "r_bad" : `r${at}`));
      const outcomes = labels.map((group) => {
        const records = [{ name: `${group}.${zone}`, type: "A" as const, values: ["192.0.2.1"] }];
        const order = { group, epoch: 1, site: "a", zone, key, ttlSeconds: 5, records, knownValues: [] };
        return routeDns({ ...order, servers: [proxy.address], timeoutMs: 120_000 }, never, { joint });
      });
      const kinds = (await Promise.all(outcomes)).map(({ kind }) => kind);
      assert.deepEqual(
        labels.filter((_, at) => kinds[at] !== "done"),
        ["r_bad"],
      );
      assert.ok(sent.some((one) => one.filter((label) => label !== "_pointsman").length > 1));
    });
  });
}
