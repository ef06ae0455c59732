/** How log versions are derived from a command, raised, and applied. log-ledger.test.ts checks that none is missing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch, logIndex, nodeId, siteId } from "../../../src/core/base/ids.js";
import type { Command } from "../../../src/core/model/log/command.js";
import { decodeEnvelopes, encodeEnvelope } from "../../../src/core/model/log/command-codec.js";
import { LOG_VERSION, releaseWith, THIS_RELEASE } from "../../../src/core/model/log/log-version.js";
import { config, decideCommand, group, LEADER, type Log, started } from "./fixture.js";

test("a command needs the highest version of all that it holds", () => {
  const { versionOf, logVersion } = releaseWith([
    ["hold", "decide.steps[]=drain"],
    [
      "decide.approves",
      "configure.config.groups[].failback:automatic",
      "configure.config.groups[].budget.switches",
    ],
  ]);
  const decide = {
    kind: "decide",
    group: "shop",
    epoch: 1,
    plan: "initial",
    from: null,
    to: siteId("a"),
    steps: ["fence"],
    reason: "",
    evidence: [],
    by: "ann",
  } as unknown as Extract<Command, { kind: "decide" }>;
  const document = (...groups: Parameters<typeof group>): Command => ({
    kind: "configure",
    config: config([group(), group(...groups)]),
    hash: "",
  });
  assert.equal(logVersion, 2);
  const cases: [Command, number][] = [
    [{ kind: "resume", group: "shop", by: "ann" }, 0],
    [{ kind: "hold", group: "shop", by: "ann", reason: "" }, 1],
    [decide, 0],
    [{ ...decide, steps: ["fence", "drain"] }, 1],
    [{ ...decide, approves: logIndex(7) }, 2],
    [document({ failback: { kind: "manual" } }), 0],
    [document({ failback: { kind: "automatic", afterMs: 1 } }), 2],
    [document({ budget: { switches: 1, withinMs: 1 } }), 2],
    [{ kind: "upgrade", version: 9, nodes: [] }, 9],
  ];
  for (const [command, version] of cases) assert.equal(versionOf(command), version, JSON.stringify(command));
});

test("a damaged entry whose words are no text is assigned a log version all the same", () => {
  for (const code of [{ toString: null }, [{ toString: null }]])
    assert.equal(THIS_RELEASE.versionOf({ kind: "refuse", code, message: "" } as unknown as Command), 0);
});

test("several exit codes of a probe need a member that can read them, and a single one never does", () => {
  const versionWith = (also: { readonly alsoExpectExit?: readonly number[] }): number => {
    const probe = { kind: "exec", command: ["/bin/check"], expectExit: 0, ...also } as const;
    const { sites } = group();
    const probed = sites.map((at) => ({ ...at, targets: at.targets.map((one) => ({ ...one, probe })) }));
    const command: Command = { kind: "configure", config: config([group({ sites: probed })]), hash: "" };
    const entry = encodeEnvelope({ atMs: 0, wallMs: 0, leader: LEADER, request: null, command });
    const version = THIS_RELEASE.versionOf(command);
    assert.equal("error" in decodeEnvelopes(entry, { ...THIS_RELEASE, logVersion: 0 }), version > 0);
    return version;
  };
  assert.equal(versionWith({}), 0);
  assert.equal(versionWith({ alsoExpectExit: [1] }), 2);
});

test("an entry of a release to come is refused by name, and one that this release may write is read", () => {
  const entry = (version: number): Uint8Array =>
    encodeEnvelope({
      atMs: 0,
      wallMs: 0,
      leader: LEADER,
      request: null,
      command: { kind: "upgrade", version, nodes: [] },
    });
  const coming = decodeEnvelopes(entry(LOG_VERSION + 1));
  assert.ok("error" in coming && /upgrade is of a newer release/.test(coming.error));
  assert.ok(!("error" in decodeEnvelopes(entry(LOG_VERSION))));
  const older = decodeEnvelopes(entry(LOG_VERSION), { ...THIS_RELEASE, logVersion: 0 });
  assert.ok("error" in older && /upgrade is of a newer release/.test(older.error));
});

/** Members 1, 2 and 3 can read that version. */
function upgrade(log: Log, version: number): void {
  log.must({ kind: "upgrade", version, nodes: [1, 2, 3].map(nodeId) });
}

/** The last epoch of a group that was removed from the document and came back. */
function epochAfterReturn(log: Log, id: string): number {
  const document = (version: number, ids: readonly string[]): Command => {
    const groups = ids.map((one) => group({ id: one }));
    return { kind: "configure", config: config(groups, { version }), hash: `h${version}` };
  };
  log.must(document(2, ["shop", id]));
  log.must(decideCommand({ group: id }));
  log.must({ kind: "close", group: id, epoch: epoch(1), status: "failed", reason: "", hold: null });
  log.must(document(3, ["shop"]));
  log.must(document(4, ["shop", id]));
  return log.state.groups[id]?.lastEpoch ?? -1;
}

test("a group named like a property of every object keeps its epochs, once every member knows how", () => {
  const [before, after] = [started(), started()];
  upgrade(after, 1);
  assert.equal(epochAfterReturn(after, "constructor"), 1);
  assert.equal(epochAfterReturn(started(), "other"), 1);
  // The first release begins anew: as long as one may read the log, all do.
  assert.equal(epochAfterReturn(before, "constructor"), 0);
});

test("the log version only grows, and not past a member that was not asked", () => {
  const log = started();
  const early = log.push({ kind: "upgrade", version: 1, nodes: [1, 2].map(nodeId) });
  assert.equal(early.reason, "w-c (node 3) has not told that it can read log version 1");
  upgrade(log, 1);
  assert.equal(log.state.logVersion, 1);
  assert.equal(log.push({ kind: "upgrade", version: 1, nodes: [1, 2, 3].map(nodeId) }).accepted, false);
});

test("people are told from when on no member can go back, unless none ever ran an older release", () => {
  const [founded, upgraded] = [started(), started()];
  upgraded.must(decideCommand());
  for (const log of [founded, upgraded]) upgrade(log, 1);
  const isTold = ({ state }: Log): boolean =>
    state.history.some(({ message }) => /no member can go back/.test(message));
  assert.deepEqual([founded, upgraded].map(isTold), [false, true]);
});
