/**
 * An agent whose host changes its gate too slowly for its lease, and never fails at it: the site is heard, serves
 * nobody, and is left for the other one. Real witnesses, agents and nftables; `nft` is behind a wrapper that waits.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { scratchDirectory } from "../support/directories.js";
import { other } from "./harness/tickets/acts.js";
import type { HostName } from "./harness/tickets/network.js";
import { type SceneOptions, skipTickets, withTickets } from "./harness/tickets/scene.js";
import { TEST_OPTIONS } from "./harness/tickets/timings.js";
import { clockMs } from "./harness/tickets/watched.js";

/** The leases of the profiles; elections as calm as the other tests of agents have them. */
const PLAYED = [
  { profile: "fast", seconds: "0.6", leaseMs: 1000, renewEvery: "150ms" },
  { profile: "wan", seconds: "1.6", leaseMs: 3000, renewEvery: "500ms" },
] as const;

/** Passes on each change `seconds` late where the file `slow-HOST` is, by the name of the agent that started it. */
function wrapper(directory: string, seconds: string): string {
  const nft = execFileSync("/bin/sh", ["-c", "command -v nft"], { encoding: "utf8" }).trim();
  return `#!/bin/sh
[ "$1" = -i ] || exec ${nft} "$@"
host=$(tr '\\0' '\\n' </proc/$PPID/cmdline | sed -n 's/.*agent-\\([ab]\\)\\.yaml$/\\1/p')
while IFS= read -r line; do
  case $line in
    describe* | list*) ;;
    *) [ ! -e "${directory}/slow-$host" ] || sleep ${seconds} ;;
  esac
  printf '%s\\n' "$line"
done | ${nft} -i
`;
}

for (const { profile, seconds, leaseMs, renewEvery } of PLAYED)
  test(`a site whose gate takes ${seconds} s to change is left, profile: ${profile}`, {
    skip: skipTickets(),
  }, async (t) => {
    const directory = scratchDirectory(t, "slow");
    writeFileSync(join(directory, "nft"), wrapper(directory, seconds));
    chmodSync(join(directory, "nft"), 0o755);
    const setup: SceneOptions = {
      ...TEST_OPTIONS,
      timings: { ...TEST_OPTIONS.timings, tick: undefined, profile, lease: `${leaseMs}ms`, renewEvery },
      environment: { PATH: `${directory}:${process.env["PATH"]}` },
      group: {},
      hooks: {},
    };
    await withTickets(setup, async (scene) => {
      const at: HostName = await scene.calm();
      // Only a site that has served for two leases is left for this.
      await scene.served(at, clockMs() + 2 * leaseMs + 2000);
      const before = await scene.history();
      const fromMs = clockMs();
      writeFileSync(join(directory, `slow-${at}`), "");
      await scene.served(other(at), fromMs);
      assert.equal(scene.overlapMs({ fromMs, toMs: clockMs() }), 0, "two hosts served at once");
      const decision = (await scene.history()).slice(before.length).find(({ kind }) => kind === "decision");
      assert.match(
        decision?.detail.join("\n") ?? "",
        /agent \w+ is reporting, but lets no traffic in although its site is primary/,
      );
    });
  });
