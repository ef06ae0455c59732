/**
 * Real HAProxy, moved by the actuator, seen by clients that connect through it.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, type TestContext, test } from "node:test";
import type { StepName, StepOutcome } from "../../../../src/core/model/state.js";
import { type Haproxy, type HaproxyOptions, skipHaproxy, startHaproxy } from "../../../support/haproxy.js";
import { until } from "../../../support/until.js";
import {
  actuatorOf,
  CLOSED_ADDRESS,
  configureRoutes,
  type OrderOptions,
  order,
  restingGroup,
} from "../../../witness/steps/fixture.js";

interface Service {
  readonly address: string;
  stop(): void;
}

/** A service that says its name to whoever connects, and then holds the line. */
async function service(context: TestContext, name: string): Promise<Service> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.write(name);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const stop = (): void => {
    for (const socket of sockets) socket.destroy();
    server.close();
  };
  context.after(stop);
  return { address: `127.0.0.1:${port}`, stop };
}

/** HAProxy in front of one service a site. */
async function balancer(context: TestContext, options: Partial<HaproxyOptions> = {}): Promise<Haproxy> {
  const [a, b] = [await service(context, "a"), await service(context, "b")];
  const servers = { a1: a.address, b1: b.address };
  const haproxy = await startHaproxy({ servers, ...options });
  context.after(() => haproxy.close());
  return haproxy;
}

/** Who answers a client; "" when nobody does. The line is held open when `hold` is given. */
function visit(haproxy: Haproxy, hold: Socket[] | null = null): Promise<string> {
  const [host, port] = haproxy.front.split(":");
  return new Promise((resolve) => {
    const socket = connect({ host: host ?? "", port: Number(port) });
    socket.on("error", () => resolve(""));
    socket.on("close", () => resolve(""));
    socket.on("data", (data) => {
      resolve(data.toString());
      if (hold === null) socket.destroy();
      else hold.push(socket);
    });
  });
}

const ROUTE = (sockets: readonly string[], more = ""): string =>
  `[{ haproxy: { socket: [${sockets.join(", ")}], backend: shop, servers: { a: a1, b: b1 }${more} } }]`;

/** Runs one step of a plan to site b (or to a) in that epoch. */
function step(
  context: TestContext,
  route: string,
  name: StepName,
  options: OrderOptions & { readonly verifyTimeout?: string } = {},
): Promise<StepOutcome> {
  const config = configureRoutes(route, options.verifyTimeout);
  return actuatorOf(context, config).actuator.run(order(config, name, options));
}

describe("HAProxy", { concurrency: true, skip: skipHaproxy() }, () => {
  test("sends clients to the new site at every instance, and cuts what is open to the old one", async (context) => {
    const [one, two] = await Promise.all([balancer(context), balancer(context)]);
    const route = ROUTE([one.socket, two.path]);
    assert.equal(await visit(one), "", "nobody is chosen before");
    const first = await step(context, route, "route", { to: "a", epoch: 6 });
    assert.equal(first.kind, "done", first.message);
    const held: Socket[] = [];
    assert.deepEqual([await visit(one, held), await visit(two)], ["a", "a"]);
    const [old] = held;
    assert.ok(old !== undefined);
    const cut = once(old, "close");
    const outcome = await step(context, route, "route");
    assert.equal(outcome.kind, "done", outcome.message);
    assert.match(outcome.detail, new RegExp(`${one.socket}: done.*\n.*${two.path}: done`));
    await cut;
    assert.deepEqual([await visit(one), await visit(two)], ["b", "b"]);
    assert.match(await one.command("get var proc.pointsman_shop"), /epoch=7 site=b group=shop/);
  });

  test("a backend may have its frontend's name", async (context) => {
    const haproxy = await balancer(context, { backend: "front" });
    const route = ROUTE([haproxy.socket]).replace("backend: shop", "backend: front");
    for (const name of ["route", "verify"] as const) {
      const outcome = await step(context, route, name);
      assert.equal(outcome.kind, "done", outcome.message);
    }
    assert.equal(await visit(haproxy), "b");
  });

  test("an order from the past changes nothing", async (context) => {
    const haproxy = await balancer(context);
    const route = ROUTE([haproxy.socket]);
    await step(context, route, "route", { to: "a", epoch: 8 });
    for (const name of ["route", "verify", "drain"] as const) {
      const late = await step(context, ROUTE([haproxy.socket], ", drain: 1s"), name, { kind: "switchover" });
      assert.deepEqual([late.kind, late.code, late.retriable], ["failed", "stale_epoch", false], name);
    }
    assert.equal(await visit(haproxy), "a");
  });

  test("a backend that another group moved is left alone", async (context) => {
    const haproxy = await balancer(context);
    await haproxy.command(
      "experimental-mode on; set var proc.pointsman_shop str(epoch=3\\ site=b\\ group=other)",
    );
    const outcome = await step(context, ROUTE([haproxy.socket]), "route");
    assert.deepEqual([outcome.kind, outcome.code], ["failed", "foreign_change"], outcome.message);
    assert.equal(await visit(haproxy), "");
  });

  test("a restart, which forgets the switch, is noticed by verify and made good", async (context) => {
    const haproxy = await balancer(context, { serverWords: "" });
    const route = ROUTE([haproxy.socket]);
    assert.equal((await step(context, route, "route")).kind, "done");
    await haproxy.restart();
    const status = await haproxy.command("show stat shop 4 -1");
    assert.doesNotMatch(status, /MAINT/, "both sites serve: it has forgotten");
    const outcome = await step(context, route, "verify");
    assert.equal(outcome.kind, "done", outcome.message);
    assert.deepEqual([await visit(haproxy), await visit(haproxy), await visit(haproxy)], ["b", "b", "b"]);
  });

  test("between the switches a restart is made good; what a person changed, and a newer epoch, are left", async (context) => {
    const haproxy = await balancer(context);
    const config = configureRoutes(ROUTE([haproxy.socket]));
    const { actuator, lines } = actuatorOf(context, config);
    assert.equal((await actuator.run(order(config, "route"))).kind, "done");
    const rest = restingGroup(order(config, "announce").plan);
    const repeats = () => lines.filter(({ fields }) => fields["code"] === "route_repeated").length;
    await haproxy.command("set server shop/b1 state maint");
    await actuator.reconcile([rest]);
    assert.equal(await visit(haproxy), "", "a person took it out");
    assert.equal(repeats(), 0);
    await haproxy.restart();
    const moving = { ...rest, plan: order(config, "route").plan };
    await actuator.reconcile([moving]);
    assert.equal(await visit(haproxy), "", "a group that moves is left to its plan");
    await actuator.reconcile([rest], () => false);
    assert.equal(await visit(haproxy), "", "and so is one that began to move while it waited for its turn");
    await actuator.reconcile([rest]);
    assert.equal(await visit(haproxy), "b");
    assert.equal(repeats(), 1);
    await actuator.run(order(config, "route", { to: "a", epoch: 8 }));
    await actuator.reconcile([rest]);
    assert.equal(await visit(haproxy), "a", "a leader from the past repeats nothing");
    assert.equal(repeats(), 1);
  });

  test("verify waits for a living server of the new site, and names what it sees when there is none", async (context) => {
    const haproxy = await balancer(context, { serverWords: "check inter 100ms rise 1 disabled" });
    const good = await step(context, ROUTE([haproxy.socket]), "verify");
    assert.equal(good.kind, "done", good.message);
    const servers = { a1: CLOSED_ADDRESS, b1: CLOSED_ADDRESS };
    const dead = await balancer(context, {
      servers,
      serverWords: "check inter 100ms fall 1 rise 1 disabled",
    });
    const outcome = await step(context, ROUTE([dead.socket]), "verify", { verifyTimeout: "5s" });
    assert.deepEqual([outcome.kind, outcome.code], ["failed", "haproxy_not_ready"], outcome.message);
    assert.match(outcome.message, /b1 DOWN/);
  });

  for (const fall of [1, 3])
    test(`verify wants a check that passed after the switch, not the one of a former time (fall ${fall})`, async (context) => {
      const [a, b] = [await service(context, "a"), await service(context, "b")];
      const haproxy = await startHaproxy({
        servers: { a1: a.address, b1: b.address },
        serverWords: `check inter 1s fall ${fall} disabled`,
      });
      context.after(() => haproxy.close());
      const route = ROUTE([haproxy.socket]);
      const move = async (to: "a" | "b", epoch: number): Promise<StepOutcome> => {
        assert.equal((await step(context, route, "route", { to, epoch })).kind, "done");
        return step(context, route, "verify", { to, epoch, verifyTimeout: "6s" });
      };
      assert.equal((await move("b", 1)).kind, "done");
      assert.equal((await move("a", 2)).kind, "done");
      b.stop();
      const outcome = await move("b", 3);
      assert.deepEqual([outcome.kind, outcome.code], ["failed", "haproxy_not_ready"], outcome.message);
    });

  test("a server that has no address in DNS does not hold up the switch", async (context) => {
    const [a, b] = [await service(context, "a"), await service(context, "b")];
    const unknown = "resolvers nobody init-addr none";
    const haproxy = await startHaproxy({
      sections: ["resolvers nobody", `  nameserver none ${CLOSED_ADDRESS}`],
      servers: {
        a1: a.address,
        a2: `a2.example.test:80 ${unknown}`,
        b1: b.address,
        b2: `b2.example.test:80 ${unknown}`,
      },
    });
    context.after(() => haproxy.close());
    const route = `[{ haproxy: { socket: ${haproxy.socket}, backend: shop, servers: { a: [a1, a2], b: [b1, b2] } } }]`;
    await until("a server is in MAINT (resolution)", async () =>
      (await haproxy.command("show stat shop 4 -1")).includes("MAINT (resolution)"),
    );
    for (const name of ["route", "verify"] as const) {
      const outcome = await step(context, route, name);
      assert.equal(outcome.kind, "done", outcome.message);
    }
    assert.equal(await visit(haproxy), "b");
    const states = (await haproxy.command("show servers state shop")).split("\n").slice(2);
    const isOut = states.map((line) => (Number(line.split(" ")[6]) & 1) === 1);
    assert.deepEqual(isOut, [true, true, false, false], "a2 stays out when its address is found");
  });

  test("a drain lets nobody new in and ends when the last session has gone", async (context) => {
    const haproxy = await balancer(context);
    const route = ROUTE([haproxy.socket], ", drain: 1m");
    await step(context, route, "route", { to: "a", epoch: 6 });
    const held: Socket[] = [];
    await visit(haproxy, held);
    const drained = step(context, route, "drain", { kind: "switchover", deadlineMs: 70_000 });
    await until("a server is in DRAIN", async () =>
      (await haproxy.command("show stat shop 4 -1")).includes("DRAIN"),
    );
    assert.equal(await visit(haproxy), "", "nobody new");
    assert.equal(await Promise.race([drained, "still waits"]), "still waits");
    for (const socket of held) socket.destroy();
    const outcome = await drained;
    assert.equal(outcome.kind, "done");
    assert.match(outcome.message, /0 sessions are left/);
  });

  test("a drain gives up waiting when its time is over, or few enough are left", async (context) => {
    const haproxy = await balancer(context);
    await step(context, ROUTE([haproxy.socket]), "route", { to: "a", epoch: 6 });
    const held: Socket[] = [];
    await visit(haproxy, held);
    const options = { kind: "switchover" } as const;
    const over = await step(context, ROUTE([haproxy.socket], ", drain: 500ms"), "drain", options);
    assert.match(over.message, /draining timed out: 1 sessions are left/);
    const few = ", drain: { timeout: 1m, sessions: 1 }";
    const outcome = await step(context, ROUTE([haproxy.socket], few), "drain", options);
    assert.match(outcome.message, /drained: 1 sessions are left/);
  });

  test("one that died with its site is passed over by a failover and named, not by a planned move", async (context) => {
    const [haproxy, dead] = await Promise.all([balancer(context), balancer(context)]);
    await dead.stop();
    const route = ROUTE([haproxy.socket, dead.socket], ", timeout: 5s");
    const outcome = await step(context, route, "route");
    assert.equal(outcome.kind, "done", outcome.message);
    assert.match(outcome.message, new RegExp(`no answer from ${dead.socket}, so the switch went on without`));
    const planned = await step(context, route, "route", { kind: "switchover" });
    assert.deepEqual(
      [planned.kind, planned.code, planned.retriable],
      ["failed", "haproxy_unreachable", true],
    );
    const alone = await step(context, ROUTE([dead.socket], ", timeout: 1s"), "route");
    assert.equal(alone.kind, "failed", "nobody was told");
  });

  test("names that haproxy.cfg has not, and a socket without rights, are reported with the remedy", async (context) => {
    const [haproxy, weak] = await Promise.all([balancer(context), balancer(context, { level: "user" })]);
    const config = `[{ haproxy: { socket: ${haproxy.socket}, backend: shop, servers: { a: a1, b: b9 } } }]`;
    const unknown = await step(context, config, "route");
    assert.deepEqual([unknown.code, unknown.retriable], ["haproxy_no_server", false]);
    assert.match(unknown.message, /b9 \(it has: a1, b1\)/);
    const refused = await step(context, ROUTE([weak.socket]), "route");
    assert.deepEqual([refused.code, refused.retriable], ["haproxy_refused", false]);
    assert.match(refused.message, /level admin/);
  });
});
