/** Floods of the same answer to public addresses, which somebody may have forged. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { EMPTY_MESSAGE, encodeMessage } from "../../../src/io/dns/message.js";
import { CLASS, TYPE } from "../../../src/io/dns/rdata.js";
import { ResponseRateLimit } from "../../../src/witness/name-server/rate-limit.js";

const packet = (name: string): Buffer =>
  encodeMessage({ ...EMPTY_MESSAGE, questions: [{ name, type: TYPE.A, class: CLASS.IN }] });

/** How many of 150 answers were sent, cut and dropped. */
function flood(
  rates: ResponseRateLimit,
  address: (at: number) => string,
  name: (at: number) => string,
  rcode = 0,
) {
  const count = { send: 0, cut: 0, drop: 0 };
  for (let at = 0; at < 150; at++) count[rates.classify(address(at), packet(name(at)), rcode)]++;
  return count;
}

test("the same answer to one network is limited; other names, networks and seconds are not", () => {
  let nowMs = 0;
  const rates = new ResponseRateLimit(() => nowMs);
  const limited = { send: 50, cut: 50, drop: 50 };
  const all = { send: 150, cut: 0, drop: 0 };
  const spelled = (at: number): string => (at % 2 === 0 ? "app.test" : "APP.tesT");
  assert.deepEqual(
    flood(rates, (at) => `203.0.113.${at}`, spelled),
    limited,
  );
  assert.deepEqual(
    flood(rates, (at) => `2001:db8:0:${at.toString(16)}::1`, spelled),
    limited,
  );
  assert.deepEqual(
    flood(
      rates,
      () => "203.0.113.1",
      (at) => `a${at}.test`,
    ),
    all,
  );
  assert.deepEqual(
    flood(
      rates,
      (at) => `203.0.${at}.1`,
      () => "b.test",
    ),
    all,
  );
  // Names that do not exist can be made up without end.
  assert.deepEqual(
    flood(
      rates,
      () => "203.0.113.1",
      (at) => `a${at}.test`,
      3,
    ),
    limited,
  );
  for (const own of ["127.0.0.1", "10.1.2.3", "172.31.0.1", "192.168.1.1", "::1", "fd00::1", "fe80::1%eth0"])
    assert.deepEqual(
      flood(
        rates,
        () => own,
        () => "app.test",
      ),
      all,
      own,
    );
  nowMs = 1000;
  assert.equal(rates.classify("203.0.113.1", packet("app.test"), 0), "send");
});
