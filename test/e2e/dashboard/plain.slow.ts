/**
 * Real witnesses without TLS, and no browser: who may act in the dashboard there, what its streams carry, and the
 * queries of examples/grafana against a real Prometheus that scrapes them.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { stringify } from "yaml";
import type { Frame } from "../../../src/dashboard/server/view.js";
import { DASHBOARD_STREAMS_MAX } from "../../../src/io/limits/dashboard.js";
import { freePort } from "../../support/ports.js";
import { until } from "../../support/until.js";
import { Cluster } from "../harness/cluster.js";
import { addToWitnesses } from "../harness/dashboard/scene.js";
import { WITNESSES } from "../harness/document.js";
import { ON_LOOPBACK } from "../harness/machine.js";

const GRAFANA = JSON.parse(
  readFileSync(new URL("../../../../examples/grafana/pointsman.json", import.meta.url), "utf8"),
) as {
  readonly panels: readonly {
    readonly title: string;
    readonly targets: readonly { readonly expr: string }[];
  }[];
  readonly templating: { readonly list: readonly { readonly query: string }[] };
};
const hasPrometheus = process.env["CI"] === "true" || spawnSync("prometheus", ["--version"]).status === 0;

const addresses = new Map<string, { readonly dashboard: string; readonly metrics: string }>();
let cluster: Cluster;

before(async () => {
  const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  for (const id of WITNESSES) addresses.set(id, { dashboard: await address(), metrics: await address() });
  cluster = await Cluster.start({
    machines: ON_LOOPBACK,
    embeddedDns: true,
    startWitnesses: false,
    beforeStart: async ({ configFile }) => addToWitnesses(configFile, (id) => addresses.get(id) ?? {}),
  });
  for (const id of WITNESSES) await cluster.startWitness(id, id === "w-a" ? ["--local-actions"] : []);
  for (const id of WITNESSES) await cluster.settled(id, "a");
});

after(() => cluster?.destroy());

async function ask(
  id: string,
  path: string,
  headers: Record<string, string> = {},
  body?: object,
): Promise<IncomingMessage> {
  const asked = request(`http://${addresses.get(id)?.dashboard}/api/${path}`, {
    method: body ? "POST" : "GET",
    headers,
    agent: false,
  });
  return (await once(asked.end(body && JSON.stringify(body)), "response"))[0];
}

test("without a login the dashboard is read-only, unless connection, host and origin are local and that is allowed", async () => {
  const act = async (id: string, headers: Record<string, string> = {}): Promise<number | undefined> => {
    const own = { origin: `http://${addresses.get(id)?.dashboard}`, "content-type": "application/json" };
    // If it gets through, it is refused for its epoch.
    const hold = {
      kind: "hold",
      group: "shop",
      reason: "x",
      ifEpoch: 9,
      session: { id: "a".repeat(16), sequence: 1 },
    };
    return (await ask(id, "act", { ...own, ...headers }, hold)).resume().statusCode;
  };
  assert.equal(await act("w-b"), 401);
  assert.equal(
    await act("w-a", { host: "other.example", origin: "http://other.example" }),
    401,
    "a name that resolves to loopback",
  );
  assert.equal(
    await act("w-a", { origin: "https://other.example", "sec-fetch-site": "same-origin" }),
    401,
    "a proxy on this machine",
  );
  assert.equal(await act("w-a", { "x-forwarded-for": "192.0.2.1" }), 401);
  assert.equal(await act("w-a", { origin: "http://127.0.0.1:1" }), 403, "another page on this machine");
  await until("a local action gets through", async () => (await act("w-a")) === 409);
  const { viewer } = JSON.parse((await (await ask("w-b", "state")).toArray()).join("")) as Frame;
  assert.deepEqual(viewer, { name: null, role: "viewer", canLogIn: false, canLogOut: false });
});

test("a stream brings everything once and then only what changed, and there are only so many streams", async () => {
  const streams = await Promise.all(
    Array.from({ length: DASHBOARD_STREAMS_MAX }, () => ask("w-b", "events")),
  );
  let text = "";
  streams[0]?.on("data", (chunk) => {
    text += chunk;
  });
  assert.equal((await ask("w-b", "events")).resume().statusCode, 503);
  assert.equal((await ask("w-b", "state")).resume().statusCode, 200);
  await until("nothing but the time changes", () =>
    /^event: change\ndata: \{"now":\{[^{}]*\}\}$/m.test(text),
  );
  assert.match(text, /^event: state\ndata: .*"row\/shop":/);
  for (const stream of streams) stream.destroy();
  await until(
    "the places are free again",
    async () => (await ask("w-b", "events")).destroy().statusCode === 200,
    { everyMs: 300 },
  );
});

test("every query of the Grafana dashboard gives data", {
  skip: !hasPrometheus && "prometheus is not installed",
}, async (t) => {
  const [file, address] = [join(cluster.directory, "prometheus.yaml"), `127.0.0.1:${await freePort()}`];
  const targets = [...addresses.values()].map(({ metrics }) => metrics);
  writeFileSync(
    file,
    stringify({
      scrape_configs: [{ job_name: "pointsman", scrape_interval: "1s", static_configs: [{ targets }] }],
    }),
  );
  const words = [
    `--config.file=${file}`,
    `--storage.tsdb.path=${join(cluster.directory, "tsdb")}`,
    `--web.listen-address=${address}`,
  ];
  const prometheus = spawn("prometheus", words, { stdio: "ignore" });
  const ended = once(prometheus, "exit");
  t.after(async () => {
    prometheus.kill("SIGKILL");
    await ended;
  });
  const valuesOf = async (expression: string): Promise<string[]> => {
    const query = expression
      .replaceAll("$job", "pointsman")
      .replaceAll("$group", ".+")
      .replaceAll("$__rate_interval", "1m");
    const answer = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
    const { data, error } = (await answer.json()) as {
      data?: { result: { value: [number, string] }[] };
      error?: string;
    };
    return data?.result.map(({ value }) => value[1]) ?? assert.fail(error);
  };
  const expected: Readonly<Record<string, string>> = {
    Leader: "1",
    "Witnesses that respond": "3",
    "Groups that need attention": "0",
    "Groups without a primary": "0",
    "Groups that could not fail over": "0",
    "Groups on hold": "0",
    Primary: "0,1",
    "Health of the sites": "1,1",
  };
  assert.deepEqual(
    Object.keys(expected).filter((title) => !GRAFANA.panels.some((panel) => panel.title === title)),
    [],
  );
  const variables = GRAFANA.templating.list.flatMap(
    ({ query }) => /^label_values\((.*), \w+\)$/.exec(query)?.[1] ?? [],
  );
  const queries = [
    ...GRAFANA.panels.flatMap(({ title, targets }) => targets.map(({ expr }) => [title, expr] as const)),
    ...variables.map((expr) => ["a variable", expr] as const),
  ];
  for (const [title, expr] of queries) {
    await until(
      `"${title}" has its data`,
      async () => {
        const values = (await valuesOf(expr)).sort().join();
        if (values === "" || values !== (expected[title] ?? values))
          throw new Error(`${expr} gives [${values}]`);
        return true;
      },
      { everyMs: 300 },
    );
  }
});
