/** Floods of connections, in virtual time: what is open stays within its limits, and whoever belongs there gets in. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  CONNECTIONS_WAITING_MAX,
  UNAUTHENTICATED_BYTES_MAX,
  UNAUTHENTICATED_GRACE_MS,
  UNAUTHENTICATED_MAX,
  UNAUTHENTICATED_PER_SOURCE_MAX,
  UNAUTHENTICATED_RATE,
} from "../../../src/io/limits/tcp-ports.js";
import { Admission, type Connection, type Reason } from "../../../src/io/listener/admission.js";
import { LOOPBACK } from "../../../src/io/listener/source.js";
import { scaled } from "../../support/scale.js";

const SWEEP_MS = 50;

/** A port, its connections, and a clock of its own. */
class Port {
  nowMs = 1_000_000;
  readonly admission: Admission;
  readonly connections: Client[] = [];

  constructor(more: object = {}) {
    this.admission = new Admission({ connectionsMax: 1000, authTimeoutMs: 5000, remembers: true, ...more });
  }

  connect(source: string): Client {
    const client = new Client(source, () => this.nowMs);
    this.connections.push(client);
    this.admission.arrive(client, this.nowMs);
    return client;
  }

  identified(client: Client): void {
    this.admission.identified(client, this.nowMs);
  }

  /** Lets time pass; `each` is called at every step. */
  pass(ms: number, each: () => void = () => {}): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += SWEEP_MS;
      each();
      this.admission.sweep(this.nowMs);
    }
  }

  count(state: Client["state"], source?: string): number {
    return this.connections.filter((one) => one.state === state && (source ?? one.source) === one.source)
      .length;
  }
}

class Client implements Connection {
  readonly source: string;
  bytes = 0;
  state: "waiting" | "inside" | Reason = "waiting";
  insideMs = 0;
  readonly #clock: () => number;

  constructor(source: string, clock: () => number) {
    this.source = source;
    this.#clock = clock;
  }

  admit(): void {
    this.state = "inside";
    this.insideMs = this.#clock();
  }

  close(reason: Reason): void {
    this.state = reason;
  }
}

test("one address that opens silent connections holds eight places, and nobody else waits for it", () => {
  const port = new Port();
  const flood = (): void => {
    for (let i = 0; i < 25; i++) port.connect("198.51.100.1");
  };
  port.pass(10_000, flood);
  assert.equal(port.count("inside"), UNAUTHENTICATED_PER_SOURCE_MAX);
  assert.ok(port.count("waiting") <= CONNECTIONS_WAITING_MAX);
  const agent = port.connect("192.0.2.7");
  port.pass(100, flood);
  assert.equal(agent.state, "inside");
});

test("a flood from everywhere comes in at its pace, and each has time for a handshake", () => {
  const port = new Port();
  let next = 0;
  port.pass(20_000, () => {
    for (let i = 0; i < 25; i++) port.connect(`10.${next % 250}.${(next++ / 250) | 0}.1`);
    assert.ok(port.count("inside") <= UNAUTHENTICATED_MAX);
  });
  const served = port.connections.filter(({ insideMs }) => insideMs > 0);
  assert.ok(
    served.length <= UNAUTHENTICATED_RATE.burst + 20 * UNAUTHENTICATED_RATE.perSecond + 1,
    `${served.length} came in`,
  );
  assert.ok(served.length >= 20 * UNAUTHENTICATED_RATE.perSecond - 1, `only ${served.length} came in`);
});

test("witnesses and agents that were there before come in at once, whatever flood there is", () => {
  const port = new Port();
  port.admission.reserve(new Set(["192.0.2.1"]));
  const agent = port.connect("192.0.2.2");
  port.identified(agent);
  let next = 0;
  port.pass(5000, () => {
    for (let i = 0; i < 50; i++) port.connect(`10.0.${(next / 250) | 0}.${next++ % 250}`);
  });
  for (const source of ["192.0.2.1", "192.0.2.2", LOOPBACK]) {
    const back = port.connect(source);
    assert.equal(back.state, "inside", source);
    port.pass(3000, () => void port.connect(`10.9.9.${next++ % 250}`));
    assert.equal(back.state, "inside", `${source} is not pushed out`);
  }
});

test("a site of two hundred agents behind one address is back within a second of the first", () => {
  const port = new Port();
  const agents = Array.from({ length: 200 }, () => port.connect("192.0.2.9"));
  assert.equal(port.count("inside"), UNAUTHENTICATED_PER_SOURCE_MAX);
  port.pass(1000, () => {
    for (const agent of agents) if (agent.state === "inside") port.identified(agent);
  });
  assert.equal(port.count("inside"), 200);
});

test("a thousand connections from this machine are all admitted at once", () => {
  const port = new Port({ connectionsMax: 2000 });
  for (let i = 0; i < 1000; i++) {
    const client = port.connect(LOOPBACK);
    assert.equal(client.state, "inside");
    port.identified(client);
  }
});

test("when all connections are taken, whoever has most of them loses one", () => {
  const port = new Port({ connectionsMax: 100, remembers: false });
  const alone = port.connect("192.0.2.1");
  port.identified(alone);
  port.pass(20_000, () => port.identified(port.connect("198.51.100.1")));
  assert.equal(port.count("inside"), 100);
  const late = port.connect("192.0.2.2");
  port.pass(100);
  assert.equal(late.state, "inside");
  assert.equal(alone.state, "inside");
  assert.equal(port.count("inside"), 100);
});

test("an unauthenticated connection that sends nothing, or too much, is closed", () => {
  const port = new Port();
  const silent = port.connect("192.0.2.1");
  const loud = port.connect("192.0.2.2");
  loud.bytes = UNAUTHENTICATED_BYTES_MAX + 1;
  port.pass(SWEEP_MS);
  assert.equal(loud.state, "flood");
  port.pass(5000);
  assert.equal(silent.state, "silent");
  assert.equal(port.admission.isBusy, false);
});

test("whatever comes, the limits hold, and nobody is pushed out by other addresses before its time", () => {
  const step = fc.record({
    source: fc.integer({ min: 0, max: 20 }).map((n) => (n === 0 ? LOOPBACK : `192.0.2.${n}`)),
    connections: fc.nat(30),
    proves: fc.boolean(),
    waitMs: fc.nat(20).map((n) => n * SWEEP_MS),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const port = new Port({ connectionsMax: 150 });
      for (const { source, connections, proves, waitMs } of steps) {
        for (let i = 0; i < connections; i++) {
          const client = port.connect(source);
          if (proves && client.state === "inside") port.identified(client);
        }
        port.pass(waitMs);
        assert.ok(port.count("inside") <= 150);
        assert.ok(port.count("waiting") <= CONNECTIONS_WAITING_MAX);
      }
    }),
    { numRuns: scaled(100) },
  );
  const port = new Port();
  const stays = port.connect("192.0.2.1");
  let next = 0;
  port.pass(UNAUTHENTICATED_GRACE_MS - SWEEP_MS, () => {
    for (let i = 0; i < 50; i++) port.connect(`10.0.${(next / 250) | 0}.${next++ % 250}`);
    assert.equal(stays.state, "inside");
  });
});
