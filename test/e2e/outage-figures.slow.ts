/**
 * With the default timings, a move's stored time without service is never shorter than a client's that connects every
 * 20 ms, and at most a second or a fifth longer.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Move } from "../../src/core/model/move.js";
import { describeOutage } from "../../src/core/model/status/move-outage.js";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { until } from "../support/until.js";
import { command } from "./harness/command.js";
import type { Section } from "./harness/document.js";
import { other } from "./harness/tickets/acts.js";
import { HOST, type HostName } from "./harness/tickets/network.js";
import { skipTickets, TicketsScene } from "./harness/tickets/scene.js";
import { clockMs } from "./harness/tickets/watched.js";

/** The client's time between two answers includes a pause between attempts at each end. */
const CLIENT_MS = 40;
const DASHBOARD = "127.0.0.1:7403";

interface Played {
  /** Default: the other site. */
  readonly endsAt?: HostName;
  readonly waitsFor?: string;
  readonly bringBack?: () => unknown;
}

describe("the stored figure", { skip: skipTickets() }, () => {
  let scene: TicketsScene;
  let directory: string;
  const setHook = (name: "drain" | "promote", seconds: number): void =>
    writeFileSync(join(directory, name), String(seconds));

  before(async () => {
    directory = temporaryDirectory("figures");
    const hook = (name: "drain" | "promote") => {
      setHook(name, 0);
      return { exec: ["/bin/sh", "-c", `exec sleep $(cat ${join(directory, name)})`], timeout: "30s" };
    };
    scene = await TicketsScene.create({
      timings: { profile: "wan" },
      probes: {},
      group: { fence: { agent: { drain: "30s", promote: "30s" } }, budget: { switches: 20, within: "1h" } },
      hooks: { drain: hook("drain"), promote: hook("promote") },
      document: (document) => {
        Object.assign((document["witnesses"] as Record<string, Section>)["w-c"] ?? {}, {
          dashboard: DASHBOARD,
        });
        return document;
      },
    });
  });
  after(async () => {
    await scene?.destroy();
    removeDirectory(directory);
  });

  async function pointsman(line: string): Promise<string> {
    const { exit, stdout, stderr } = await command([...line.split(" "), ...scene.cluster.addressWords]);
    assert.equal(exit, 0, stderr);
    return stdout;
  }
  const lastMove = async (): Promise<Move> =>
    JSON.parse(await pointsman("history shop --moves --limit 1 --json"));

  async function abortIn(hook: "drain" | "promote", at: HostName): Promise<Played> {
    setHook(hook, 20);
    await pointsman(`switchover shop --to ${other(at)}`);
    await sleep(4000);
    setHook(hook, 0);
    await pointsman("abort shop");
    return { endsAt: at, bringBack: () => pointsman("resume shop").catch(() => undefined) };
  }

  const MOVES: Record<string, (at: HostName) => Promise<Played>> = {
    "a killed service": async (at) => {
      await scene.cluster.kill(`service-${at}`);
      return { waitsFor: "detection", bringBack: () => scene.startService(at) };
    },
    "a power cut": async (at) => {
      const { cluster, network } = scene;
      network.plug(at, false);
      network.lab.isolate(HOST[at]);
      await Promise.all(["w", "agent", "service"].map((name) => cluster.kill(`${name}-${at}`)));
      const bringBack = () => {
        network.lab.heal();
        network.plug(at, true);
        scene.startService(at);
        scene.startAgent(at);
        return cluster.startWitness(`w-${at}`);
      };
      return { waitsFor: "detection", bringBack };
    },
    "a planned move with a drain hook of 20 s": async (at) => {
      setHook("drain", 20);
      await pointsman(`switchover shop --to ${other(at)} --wait`);
      setHook("drain", 0);
      return {};
    },
    "a move that is aborted in its drain hook": (at) => abortIn("drain", at),
    "a move that is aborted in its promote hook": (at) => abortIn("promote", at),
    "a failover after 30 s without a leader": async (at) => {
      const { cluster } = scene;
      await Promise.all([cluster.kill(`w-${at}`), cluster.kill("w-c")]);
      await sleep(1000);
      await cluster.kill(`service-${at}`);
      await sleep(30_000);
      await cluster.startWitness("w-c");
      const bringBack = () => {
        scene.startService(at);
        return cluster.startWitness(`w-${at}`);
      };
      return { waitsFor: "leader", bringBack };
    },
  };

  for (const [name, play] of Object.entries(MOVES))
    test(name, async (t) => {
      const at = await scene.calm();
      await scene.lead(`w-${at}`);
      await sleep(3000);
      const { epoch } = await lastMove();
      const fromMs = clockMs() - 100;
      const { endsAt = other(at), waitsFor, bringBack } = await play(at);
      await scene.served(endsAt);
      const move = await until(
        "the move is stored",
        async () => {
          const last = await lastMove().catch(() => null);
          return last !== null && last.epoch > epoch && last.status === "done" ? last : null;
        },
        { everyMs: 2000 },
      );
      await scene.served(endsAt);
      const span = { fromMs, toMs: clockMs() };
      // A pause of the client itself is no outage, if none of its attempts has failed.
      const seenMs = (await scene.unansweredMs(span)) === 0 ? 0 : scene.outageMs(span);
      await bringBack?.();
      await scene.calm();

      const outage = move.outage ?? assert.fail("there is no figure");
      const figures = `stored ${JSON.stringify(outage)}, seen ${seenMs} ms`;
      t.diagnostic(figures);
      assert.equal(move.to, endsAt);
      assert.ok(outage.upToMs >= seenMs - CLIENT_MS, figures);
      assert.ok(outage.upToMs <= seenMs + Math.max(1000, seenMs / 5), figures);
      assert.ok(waitsFor === undefined || outage.waits?.some(({ on }) => on === waitsFor), figures);
      assert.deepEqual(await lastMove(), move, "the figure stays when the old host returns");
      const url = `http://${DASHBOARD}/api/move?group=shop&move=${move.epoch}`;
      const exported = scene.network.lab.run(3, "curl", ["-sSf", url]);
      for (const text of [exported, await pointsman("history shop --moves --limit 1")])
        assert.ok(text.includes(describeOutage(outage)), text);
    });
});
