/** What the name server says as a function of the state, and what a question costs that comes after a commit. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { State } from "../../../src/core/model/state.js";
import { decodeMessage, EMPTY_MESSAGE, encodeMessage } from "../../../src/io/dns/message.js";
import { CLASS, showValue, TYPE } from "../../../src/io/dns/rdata.js";
import { answerDns } from "../../../src/witness/name-server/answer.js";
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

function addressOf(data: DnsZoneData): string | undefined {
  const questions = [{ name: "www.example.com", type: TYPE.A, class: CLASS.IN }];
  const reply = answerDns(encodeMessage({ ...EMPTY_MESSAGE, questions }), data, "udp");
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
