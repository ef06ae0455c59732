/** Invitations and reports of fenced ports cross releases, and an upgrade fences nothing new. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { scratchDirectory } from "../support/directories.js";
import { skipWithoutNetns } from "../support/netns.js";
import { Segment } from "../support/segment.js";
import { until } from "../support/until.js";
import { commandIn, THIS } from "./packages.js";
import { installReleased, RELEASES, skipWithoutHistory } from "./released.js";

const OLD = RELEASES["0.5.0"];
const OPTIONS = { skip: skipWithoutNetns() || skipWithoutHistory(OLD), timeout: 600_000 };

/** Host 1 has the witness of the package at `cluster`. Host 2 has a service behind a proxy, and joins with `agent`. */
async function joined(t: TestContext, cluster: string, agent: string) {
  const segment = Segment.create(2);
  t.after(() => segment.destroy());
  const folder = scratchDirectory(t, "ports");
  const start = (host: number, root: string, line: string) => {
    const words = [commandIn(root), ...line.split(" ")];
    const child = segment.spawn(host, process.execPath, words, {
      cwd: folder,
      stdio: ["ignore", "pipe", "pipe"],
    });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream?.on("data", (text: Buffer) => {
        output += text;
      });
    const ended = once(child, "close");
    const succeeds = async (): Promise<string> => ((await ended)[0] === 0 ? output : assert.fail(output));
    const prints = (pattern: RegExp): Promise<string> =>
      until(`${line} prints ${pattern}`, () => pattern.exec(output)?.[0] ?? assert.fail(output));
    return { child, succeeds, prints };
  };
  const serve = (port: number): unknown =>
    segment.spawn(2, process.execPath, ["-e", `net.createServer((one) => one.destroy()).listen(${port})`]);
  for (const port of [8080, 80]) serve(port);
  await until("both listen", () => segment.run(2, "ss", ["-Hltn"]).match(/LISTEN/g)?.length === 2);
  writeFileSync(
    join(folder, "pointsman.yaml"),
    `cluster: shop
version: 1
tls: { directory: ${folder}/tls }
witnesses: { w: { peer: "10.77.0.1:7400", admin: "10.77.0.1:7401" } }
sites: [a, b]
groups:
  shop:
    mode: observe
    fence: agent
    sites:
      a: { targets: { web: { tcp: "10.77.0.2:8080" } } }
      b: { targets: { web: { tcp: "10.77.0.1:8080" } } }
`,
  );
  await start(1, cluster, "tls init pointsman.yaml --dir ca").succeeds();
  cpSync(join(folder, "ca/w"), join(folder, "tls"), { recursive: true });
  start(1, cluster, `run --config pointsman.yaml --witness w --data ${folder}/data`);
  const ask = (line: string) => start(1, cluster, `${line} -a ${folder}/data/admin.sock`);
  await until("the witness observes", async () => /served by a/.test(await ask("status").succeeds()));
  if (cluster !== THIS) await ask("config adopt").succeeds();
  const invitation = await ask("invite agent --site a --dir ca").prints(/join \S+ pm1_\S+(?=\s)/);
  const joining = start(2, agent, `${invitation} --out host`);
  await joining.prints(/Now run this/);
  start(2, agent, "agent --config host/agent.yaml --pid-file agent.pid");
  await joining.succeeds();
  const file = (): string => readFileSync(join(folder, "host/agent.yaml"), "utf8");
  const shows = (pattern: RegExp): Promise<unknown> =>
    until(
      "the status says so",
      async () => {
        assert.match(await ask("status --json").succeeds(), pattern);
        return true;
      },
      { everyMs: 1000 },
    );
  return { segment, start, file, shows };
}

test(
  "a host joins a cluster of 0.5.0 with its whole fence, and that witness reads its reports",
  OPTIONS,
  async (t) => {
    const { segment, file, shows } = await joined(t, installReleased(OLD).root, THIS);
    const { tcp, assumed } = parse(file()).groups.shop.ports;
    assert.deepEqual([tcp, assumed], [[8080], [80, 443, "443/udp"]]);
    assert.match(segment.run(2, "nft", ["list ruleset"]), /udp dport 443/);
    await shows(/"agent": ?"a"/);
  },
);

test(
  "a host that 0.5.0 has set up keeps its fence after the upgrade, and reports the open port",
  OPTIONS,
  async (t) => {
    const { segment, start, file, shows } = await joined(t, THIS, installReleased(OLD).root);
    const before = file();
    assert.deepEqual(parse(before).groups.shop.ports, { tcp: [8080], allow: ["witnesses"], refuse: "reset" });
    const check = await start(2, THIS, "agent check --config host/agent.yaml").succeeds();
    assert.match(check, /listens on port 80, /);
    const successor = start(2, THIS, "agent reload --config host/agent.yaml --pid-file agent.pid");
    assert.equal((await once(successor.child, "exit"))[0], 0);
    await shows(/listens on port 80, .*write `tcp: \[80, 8080\]`/);
    assert.equal(file(), before);
    assert.doesNotMatch(segment.run(2, "nft", ["list ruleset"]), /dport (\{ )?80\b/);
  },
);
