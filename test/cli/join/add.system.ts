/** `pointsman add` at a real witness on loopback. The hosts' side needs systemd: see test/e2e/add-leave.slow.ts. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { settingsOf } from "../../../src/cli/config/documents.js";
import { witnessesOutOfReach } from "../../../src/cli/config/verify-probe.js";
import type { AgentOffer } from "../../../src/cli/join/messages.js";
import { epoch } from "../../../src/core/base/ids.js";
import { findGroup } from "../../../src/core/model/config.js";
import { call, run } from "../command.js";
import { firstWitness, printed, refused, succeeded } from "./fixture.js";

const [A, B] = ["127.0.0.1", "127.0.0.2"];

async function listen(t: TestContext, hosts: string[], answer = (socket: Socket): unknown => socket.end()) {
  let port = 0;
  for (const host of hosts) {
    const server = createServer((socket) => answer(socket.on("error", () => undefined))).listen(port, host);
    await once(server, "listening");
    t.after(() => server.close());
    port = (server.address() as { port: number }).port;
  }
  return port;
}

/** `shop` is fenced by the agents web-a and web-b, on the hosts A and B. */
async function cluster(t: TestContext) {
  const shopPort = await listen(t, [A, B]);
  const lab = await firstWitness(
    () => `  wiki:
    mode: observe
    fence: agent
    sites:
      a: { agents: web-a, targets: { web: { tcp: "${A}:${shopPort}" } } } # the old one
      b: { agents: web-b, targets: { web: { tcp: "${B}:${shopPort}" } } }
`,
  );
  const line = (words: string): string[] =>
    `add ${words} --dir ${lab.at("ca")} -a ${lab.at("a/data/admin.sock")}`.split(" ");
  const shown = async (): Promise<string> => succeeded(await lab.ask("config", "show"));
  /** Runs it until its first invitation, and withdraws that. */
  const offered = async (words: string) => {
    const command = call(line(words));
    const joiner = await lab.joiner("host", await printed(command, /pm1_\S+/));
    const offer = (await joiner.ask("offer")) as AgentOffer;
    command.interrupt();
    return { offer, ended: await command.done };
  };
  return { ...lab, wikiPort: shopPort, line, shown, offered };
}

const answers = (port: number, more = "--name api --units none"): string =>
  `127.0.0.50/8 --sites a,b --serving ${A} --standby ${B} --check ${port} ${more}`;

test("add refuses what cannot work, names the remedy, and changes nothing", async (t) => {
  const { line, shown, wikiPort, client } = await cluster(t);
  const port = await listen(t, [A, B]);
  const before = await shown();
  for (const [words, pattern] of [
    [answers(port).replace("/8", "/33"), /with its prefix/],
    [answers(port).replace("/8", "/8/8"), /with its prefix/],
    [answers(port).replace("a,b", "a,x"), /no site x, only a and b/],
    [answers(port).replace("a,b", "b,a"), /127.0.0.1 is at site a, not b/],
    [answers(port, "--name wiki --units none"), /--name <group> is "wiki".*already/],
    [answers(port, "--name api --units /srv/api"), /--units.*is a path/],
    [answers(port, "--name api --units none --agents web-a"), /--agents does not match/],
    [answers(port, "--name api --units none --agents web-b,web-a"), /Agent web-b is at another site/],
    [answers(port, "--name api --loss none"), /--loss is "none", but the check finds no database/],
    [answers(await listen(t, [A])), /Site b fails the check.*--despite-checks/],
    [answers(wikiPort), new RegExp(`shares port ${wikiPort} of ${A} with wiki`)],
  ] as const)
    refused(await run(line(words)), pattern);
  assert.equal(await shown(), before);
  assert.equal((await client.status()).groups.length, 2);
});

test("an interrupted add leaves an observed group that cannot be enabled, and continues when repeated", async (t) => {
  const { ask, shown, offered } = await cluster(t);
  const port = await listen(t, [A, B]);
  const { offer, ended } = await offered(answers(port, "--name api --units api-worker,api.timer"));
  refused(ended, /To continue: pointsman add 127.0.0.50\/8/);
  const text = await shown();
  assert.match(text, /# the old one/);
  const { mode, fence, sites } = parse(text).groups.api;
  assert.deepEqual([mode, fence], ["observe", { agent: { requests: "2s", stop: "30s" } }]);
  assert.deepEqual(sites.b, {
    agents: "web-b",
    targets: { service: { tcp: `${B}:${port}`, confirm: "3s" } },
  });
  // A released `join` reads only the first part, and must find nothing to guard there.
  const managed = { address: "127.0.0.50/8", tcp: [], udp: [], units: ["api-worker.service", "api.timer"] };
  assert.deepEqual(offer.groups[0], { group: "api", address: null, tcp: [], udp: [], hosts: [A], managed });
  assert.equal(offer.name, "web-a");
  refused(await ask("enable", "api", "--yes"), /agent web-a of site a does not report/);

  const again = await offered("127.0.0.50/8");
  assert.deepEqual(again.offer.groups[0]?.managed, { ...managed, units: [] });
  assert.equal(await shown(), text);
});

test("a database is added without its standby, and only with --loss", async (t) => {
  const { line, shown, offered } = await cluster(t);
  const [here, there] = ["127.0.0.3", "127.0.0.4"];
  // PostgreSQL's answer to a request for TLS.
  const port = await listen(t, [here], (socket) => socket.once("data", () => socket.end("N")));
  const words = `127.0.0.51/8 --sites b,a --serving ${here} --standby ${there} --check ${port} --name db --agents db-b,db-a`;
  const { offer } = await offered(`${words} --loss none`);
  assert.deepEqual([offer.name, offer.site], ["db-b", "b"]);
  assert.deepEqual(offer.groups[0]?.managed?.database, {
    hosts: { b: `${here}:${port}`, a: `${there}:${port}` },
    serving: "b",
    loss: "none",
  });
  assert.deepEqual(parse(await shown()).groups.db.data, { loss: "none" });

  const other = words.replace(".51", ".52").replace("name db", "name db2 --units none --despite-checks");
  refused(await run(line(other)), /--loss is missing.*nothing would promote.*--stateless/);
  await offered(`${other.replace(" --agents db-b,db-a", "")} --stateless`);
  assert.equal(parse(await shown()).groups.db2.data, undefined);
});

test("a move to a virtual address is verified there, if that answers", async (t) => {
  const { shown, offered, client } = await cluster(t);
  await offered(answers(await listen(t, [A, B]), "--name new --units none").replace(".50", ".51"));
  assert.equal(parse(await shown()).groups.new.verify, undefined);

  const port = await listen(t, [A, B]);
  const address = createServer((socket) => socket.on("error", () => undefined).end());
  await once(address.listen(port, "127.0.0.50"), "listening");
  t.after(() => address.close());
  await offered(answers(port));
  assert.deepEqual(parse(await shown()).groups.api.verify, { probe: { tcp: `127.0.0.50:${port}` } });
  const outOfReach = async () => {
    const group = findGroup(settingsOf(await client.getConfig({ withDocument: true })), "api");
    return witnessesOutOfReach(client, group ?? assert.fail(), "test");
  };
  assert.deepEqual(await outOfReach(), []);
  address.close();
  assert.deepEqual(await outOfReach(), ["w-a"]);
});

test("a repeated add refuses what it would ignore, and a group that is leaving", async (t) => {
  const { line, offered, client } = await cluster(t);
  await offered(answers(await listen(t, [A, B])));
  refused(await run(line("127.0.0.50/8 --units worker --expires 1s")), /without --units.*leave api/);
  refused(await run(line("127.0.0.50/8 --loss none --expires 1s")), /without --loss.*leave api/);
  const groups = [{ group: "api", epoch: epoch(0) }];
  await client.write({ kind: "leave", groups, off: ["web-a", "web-b"], by: "anna" });
  refused(await run(line("127.0.0.50/8")), /api is leaving Pointsman: finish `pointsman leave api`/);
});

test("after everything has left, a host keeps its agent's name", async (t) => {
  const { ask, at, line, inviteLine, joinLine, offered } = await cluster(t);
  succeeded(await ask("leave", "--all", "--yes"));
  refused(await run(inviteLine("agent", "--site", "a")), /has no group: `pointsman add`/);
  const [here, there] = ["127.0.0.3", "127.0.0.4"];
  const port = await listen(t, [A, B, here, there]);
  assert.equal((await offered(answers(port))).offer.name, "web-a");

  const adding = call(
    line(
      `127.0.0.51/8 --sites a,b --serving ${here} --standby ${there} --check ${port} --name db --units none --agents db-a,db-b`,
    ),
  );
  mkdirSync(at("old"));
  writeFileSync(at("old/agent.yaml"), "cluster: shop\nsite: a\nagent: old-a\n");
  const joined = await run(joinLine("old", await printed(adding, /pm1_\S+/), here));
  adding.interrupt();
  await adding.done;
  refused(joined, /belongs to agent old-a.*`pointsman leave db`.*old-a in --agents/);
});
