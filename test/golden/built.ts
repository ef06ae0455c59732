/** What the golden inputs build to, in key order. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";

export function goldenFile(name: string): URL {
  return new URL(`../../../test/golden/${name}`, import.meta.url);
}

/** One line for each group, receiver, balancer and other section. */
export function builtLines(): string[] {
  const read = (name: string): string => readFileSync(goldenFile(name), "utf8");
  const results = [
    parseConfig(read("every-kind.yaml"), "every-kind.yaml"),
    parseAgentConfig(read("every-balancer.yaml"), "every-balancer.yaml"),
  ];
  return results.flatMap((result) => {
    assert.ok(result.kind === "accepted", JSON.stringify(result));
    return Object.entries(result.config).flatMap(([key, value]) =>
      [value].flat().map((item) => `${key} ${JSON.stringify(item)}`),
    );
  });
}
