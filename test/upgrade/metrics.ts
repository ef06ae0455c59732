/** Metrics, as dashboards and alerts depend on them: names, types and labels. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { readIdentityFile } from "../../src/io/tls/credentials.js";
import type { Cluster } from "../e2e/harness/cluster.js";
import { lacking } from "./contract.js";

export const METRICS_PORT = 7402;

/** The names of a build's metrics. They are read from its code, because a scrape omits metrics without samples. */
export function metricNames(root: string): string[] {
  const folder = join(root, "dist/src");
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => /metrics.*\.js$/.test(file))
    .flatMap(
      (file) =>
        readFileSync(join(folder, file), "utf8").match(
          /(?<=(?<!refuse)\("|"pointsman_)\w+(?=",\s+(help: )?["`])/g,
        ) ?? [],
    );
}

/** Scrapes the leader, which exports the most, over TLS. */
export async function scrape(cluster: Cluster): Promise<string> {
  const { adminHost } = cluster.place(await cluster.leader()).machine;
  const { pem } = await readIdentityFile(cluster.identityFile);
  const request = get(`https://${adminHost}:${METRICS_PORT}/metrics`, { ...pem, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  assert.equal(response.statusCode, 200);
  return text(response);
}

/** Every metric that is in both scrapes has kept its type and its labels. */
export function expectMetrics(before: string, now: string): void {
  const types = (page: string): string[] =>
    [...page.matchAll(/^(# TYPE \w+ ).*/gm)]
      .filter(([, start = ""]) => now.includes(start))
      .map(([line]) => line);
  assert.ok(types(before).length > 40, "the metrics were read");
  assert.deepEqual(lacking(types(before), types(now)), []);
  const sampled = new Set(now.match(/^\w+/gm));
  const labels = (page: string): string[] =>
    [...page.matchAll(/^(\w+)\{(.*)\}/gm)]
      .filter(([, name = ""]) => sampled.has(name))
      .flatMap(([, name, pairs = ""]) =>
        (pairs.match(/\w+(?==")/g) ?? []).map((label) => `${name}{${label}}`),
      );
  assert.deepEqual(lacking(labels(before), labels(now)), []);
}
