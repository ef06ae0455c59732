/** What the name server says as a function of the state, and what a question costs that comes after a commit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { State } from "../../../src/core/model/state.js";
import { decodeMessage, EMPTY_MESSAGE, encodeMessage } from "../../../src/io/dns/message.js";
import { RCODE } from "../../../src/io/dns/rcode.js";
import { CLASS, showValue, TYPE } from "../../../src/io/dns/rdata.js";
import { queryDns } from "../../../src/io/dns-client/query.js";
import { answerDns } from "../../../src/witness/name-server/answer.js";
import { startDnsServer } from "../../../src/witness/name-server/server.js";
import { type DnsZoneData, indexData } from "../../../src/witness/name-server/zone.js";
import { ZoneView } from "../../../src/witness/name-server/zone-data.js";
import { configure } from "../steps/fixture.js";

const ZONE = `dns:
  zones:
    example.com:
      nameServers: ns.example.com
      contact: a@example.com
      records: { ns.example.com: { A: 192.0.2.53 } }`;
const CONFIG = configure("    route: [{ embedded: example.com }]", ZONE, ["127.0.0.1:53"]);
const CUT_OFF_MS = 31_000;

/** The state after the group was routed to that site; each look at where it stands is counted. */
function stateAt(site: string, looks: { count: number }): State {
  const routed = { site, epoch: 1 };
  const shop = {
    get routed() {
      looks.count++;
      return routed;
    },
  };
  return { config: CONFIG, groups: { shop } } as unknown as State;
}

function replyTo(data: DnsZoneData, name = "www.example.com") {
  const questions = [{ name, type: TYPE.A, class: CLASS.IN }];
  return answerDns(encodeMessage({ ...EMPTY_MESSAGE, questions }), data, "udp");
}

function addressOf(data: DnsZoneData): string | undefined {
  const reply = replyTo(data);
  const [answer] = decodeMessage(reply?.bytes ?? Buffer.alloc(12)).answers;
  return answer === undefined ? undefined : showValue(answer.type, answer.rdata);
}

test("the names point where the group was routed, and what did not move is not made again", () => {
  const view = new ZoneView();
  const looks = { count: 0 };
  const before = view.data(stateAt("a", looks), 0);
  const after = view.data(stateAt("b", looks), 0);
  assert.deepEqual([addressOf(before), addressOf(after)], ["192.0.2.1", "192.0.2.2"]);
  const fixed = (data: DnsZoneData) => data.zones[0]?.records.find(({ name }) => name === "ns.example.com");
  assert.ok(fixed(before) !== undefined);
  assert.equal(fixed(before), fixed(after));
});

test("after a commit that moves nothing, the groups are looked through once and not for each question", () => {
  const view = new ZoneView();
  const looks = { count: 0 };
  const routed = stateAt("a", looks);
  const data = view.data(routed, 0);
  const next: State = { ...routed, groups: { ...routed.groups } };
  assert.equal(view.data(next, 0), data);
  const once = looks.count;
  for (let questions = 0; questions < 100; questions++) assert.equal(view.data(next, 0), data);
  assert.equal(looks.count, once);
});

test("a switch reads only what it moved, and the zone is what it would be if it were read whole", () => {
  const view = new ZoneView();
  const stateOf = (routed: unknown) => ({ config: CONFIG, groups: { shop: { routed } } }) as unknown as State;
  const contentOf = (data: DnsZoneData) => {
    const zone = indexData(data).zones.get("example.com");
    assert.ok(zone !== undefined && "sets" in zone);
    const { sets, exists, negativeSoa } = zone;
    return { sets, exists, negativeSoa };
  };
  const fixed = contentOf(view.data(stateOf(null), 0)).sets.get("ns.example.com");
  const seen = [{ site: "a", epoch: 1 }, { site: "b", epoch: 3 }, null].map((routed) => {
    const data = view.data(stateOf(routed), 0);
    assert.deepEqual(contentOf(data), contentOf(new ZoneView().data(stateOf(routed), 0)));
    if (routed !== null) assert.equal(contentOf(data).sets.get("ns.example.com"), fixed);
    return data;
  });
  assert.deepEqual(seen.map(addressOf), ["192.0.2.1", "192.0.2.2", undefined], "earlier snapshots stay");
});

test("a wildcard answers for the names that do not exist, and a type that the primary lacks is gone", () => {
  const config = configure(
    "    route: [{ embedded: example.com }]",
    ZONE,
    ["127.0.0.1:53"],
    [
      ["api.gtm.example.com", '"*.example.com"'],
      ["A: 192.0.2.1", 'A: 192.0.2.1, AAAA: "2001:db8::1"'],
      ["A: 192.0.2.4", "CNAME: b.example.net"],
    ],
  );
  const view = new ZoneView();
  for (const [at, site] of ["a", "b", "a"].entries()) {
    const data = view.data(
      { config, groups: { shop: { routed: { site, epoch: at + 1 } } } } as unknown as State,
      0,
    );
    const ask = (name: string, type: number): string => {
      const questions = [{ name: `${name}.example.com`, type, class: CLASS.IN }];
      const reply = answerDns(encodeMessage({ ...EMPTY_MESSAGE, questions }), data, "udp");
      const { rcode, answers } = decodeMessage(reply?.bytes ?? Buffer.alloc(12));
      return [rcode, ...answers.map((one) => `${one.name} ${showValue(one.type, one.rdata)}`)].join(" ");
    };
    const isA = site === "a";
    assert.equal(ask("X.y", TYPE.A), `0 X.y.example.com ${isA ? "192.0.2.3" : "b.example.net"}`);
    assert.equal(ask("www", TYPE.AAAA), isA ? "0 www.example.com 2001:db8::1" : "0");
    // A name that exists hides the wildcard, for its other types and for the names below it.
    assert.deepEqual([ask("ns", TYPE.TXT), ask("x.www", TYPE.A)], ["0", "3"]);
  }
});

test("a cut-off witness names the last site only while that site's agent reports a lease", () => {
  const config = configure("    fence: agent\n    route: [{ embedded: example.com }]", ZONE, [
    "127.0.0.1:53",
  ]);
  const shop = {
    routed: { site: "a", epoch: 1 },
    ticket: { status: "held", site: "a", lease: { agents: ["a"] } },
  };
  const state = { config, groups: { shop } } as unknown as State;
  const serving = new Set(["a"]);
  const view = new ZoneView((agent) => serving.has(agent));
  assert.equal(addressOf(view.data(state, CUT_OFF_MS)), "192.0.2.1");
  serving.delete("a");
  serving.add("b");
  assert.equal(replyTo(view.data(state, CUT_OFF_MS))?.rcode, RCODE.SERVFAIL);
  assert.equal(replyTo(view.data(state, CUT_OFF_MS), "ns.example.com")?.rcode, RCODE.NOERROR);
  assert.equal(addressOf(view.data(state, 0)), "192.0.2.1");
});

test("without agents, a cut-off witness answers for a group after the witnesses that have a leader", async (t) => {
  const arrivals: string[] = [];
  const ask = async (site: string, leaderContactAgeMs: number): Promise<void> => {
    const [view, state] = [new ZoneView(), stateAt(site, { count: 0 })];
    const lookup = (): DnsZoneData => view.data(state, leaderContactAgeMs);
    const server = await startDnsServer({ host: "127.0.0.1", port: 0, lookup });
    t.after(() => server.close());
    const { answers } = await queryDns(`127.0.0.1:${server.port}`, "www.example.com", "A", {
      timeoutMs: 20_000,
    });
    arrivals.push(answers[0]?.value ?? "none");
  };
  await Promise.all([ask("a", CUT_OFF_MS), ask("b", 0)]);
  assert.deepEqual(arrivals, ["192.0.2.2", "192.0.2.1"]);
});
