/** The `prometheus` check against a real server with many series, tight limits, or a lost store. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Daemon } from "../../support/daemon.js";
import { freePort } from "../../support/ports.js";
import { skipWithout } from "../../support/programs.js";
import { awaitBlind, awaitEnd, expectEnd } from "./kinds.fixture.js";

const skip = skipWithout("prometheus", "promtool");

interface Setup {
  /** The values of each series, one a minute; the last is a minute old. */
  readonly series?: Readonly<Record<string, readonly number[]>>;
  readonly config?: string;
  readonly flags?: readonly string[];
}

/** Returns what writes a check for that server. */
async function start(
  t: TestContext,
  { series = {}, config = "", flags = [] }: Setup,
): Promise<(query: string, limit: string) => string> {
  const server = new Daemon(t, "prometheus");
  const address = `127.0.0.1:${await freePort()}`;
  const now = Math.floor(Date.now() / 1000);
  const samples = Object.entries(series).flatMap(([name, values]) =>
    values.map((value, at) => `${name} ${value} ${now - 60 * (values.length - at)}\n`),
  );
  writeFileSync(join(server.directory, "past"), `${samples.join("")}# EOF\n`);
  execFileSync("promtool", ["tsdb", "create-blocks-from", "openmetrics", "past", "data"], {
    cwd: server.directory,
  });
  writeFileSync(join(server.directory, "p.yaml"), config);
  server.start([
    "--config.file=p.yaml",
    "--storage.tsdb.path=data",
    `--web.listen-address=${address}`,
    ...flags,
  ]);
  const ask = (query: string, limit: string): string =>
    `prometheus: { url: "http://${address}", query: '${query}', ${limit} }`;
  await awaitEnd(ask("0", "above: 1"), "ok", /is 0/);
  return ask;
}

const steady = (value: number, minutes = 12): number[] => Array<number>(minutes).fill(value);

/** So many healthy series, and one that is not. */
function pods(name: string, count: number): Record<string, number[]> {
  return Object.fromEntries(
    Array.from({ length: count + 1 }, (_, at) => [
      `${name}{pod="${at}"}`,
      steady(at === count ? 0.9 : 0.0123456789),
    ]),
  );
}

test("stored series", { skip }, async (t) => {
  const ask = await start(t, {
    series: {
      ...pods("some", 80),
      ...pods("many", 1500),
      'turns{pod="1"}': [...steady(1, 11), 0],
      'turns{pod="2"}': [...steady(0, 10), 1, 1],
      'ready{app="shop"}': steady(5),
      ended: [...steady(0, 10), 9, 9],
    },
  });
  for (const name of ["some", "many"])
    await t.test(`one of ${name} series beyond the limit is a verdict`, async () => {
      const query = `(${name} >= 0) or on() vector(0) # a comment`;
      await expectEnd(
        ask(query, "above: 0.05, for: 1m"),
        "definite",
        /is 0\.9, above 0\.05 for at least 60 s/,
      );
      await expectEnd(ask(query, "above: 1, below: 0.5, for: 1s"), "definite", /below 0\.5 for at least 1 s/);
      await expectEnd(ask(query, "above: 0.05, below: -1e-7, for: 1h"), "ok", /not yet/);
      await expectEnd(ask(query, "above: 1"), "ok", /is 0\.0123457 to 0\.9$/);
    });
  await t.test("series that take turns beyond the limit do not add up", () =>
    expectEnd(ask("turns", "above: 0.5, for: 10m"), "ok", /not yet/),
  );
  await t.test("a series that ends and its default value do not collide", () =>
    expectEnd(ask("(ended < 9) or on() vector(0)", "below: 1, for: 10m"), "definite", /at least/),
  );
  await t.test("a default value that is always added is pointed out", async () => {
    await expectEnd(ask("ready or vector(0)", "below: 1"), "definite", /write `or on\(\) vector\(0\)`/);
    await expectEnd(ask("ready or on() vector(0)", "below: 1"), "ok", /is 5$/);
  });
});

test("a server that would refuse to look back is reported while all is well", { skip }, async (t) => {
  const ask = await start(t, { series: pods("some", 80), flags: ["--query.max-samples=500"] });
  await awaitBlind(ask("some", "above: 1, for: 1m"), /too many samples.*recording rule/);
});

test("a lost remote store gives no verdict", { skip }, async (t) => {
  const config = `remote_read: [{ url: "http://127.0.0.1:${await freePort()}/read", read_recent: true }]`;
  const ask = await start(t, { config });
  for (const limit of ["below: 1", "above: 1"])
    await expectEnd(ask("sum(ready) or on() vector(0)", limit), "failed", /part of the data.*remote_read/);
});
