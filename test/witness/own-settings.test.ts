/** What a witness reads only when it starts: how the trial validates changes of it, and what the next start takes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "node:test";
import { parseLocalConfig } from "../../src/config/local-file.js";
import type { ClusterConfig } from "../../src/core/model/config.js";
import { EMPTY_STATE, type State } from "../../src/core/model/state.js";
import { storedConfig } from "../../src/witness/config/stored.js";
import { tryHere } from "../../src/witness/config/try-here.js";
import { itemsOf, refusalOfItems, runningRefusal } from "../../src/witness/config/validate.js";
import { continueWithout } from "../../src/witness/servers.js";
import { ANY_ROUTE, configure } from "./steps/fixture.js";

/** With that entry for w-a. */
function configWith(entry: string, more = ""): ClusterConfig {
  return configure(ANY_ROUTE, more, [], [["peer: h:1, admin: h:2", `admin: h:2, ${entry}`]]);
}

const FIRST = configWith("peer: h:1");

/** What w-a, which was started with `FIRST`, says of the change. */
async function refusalOf(
  inForce: ClusterConfig,
  next: ClusterConfig,
  despite: boolean,
  localText = "witness: w-a",
) {
  const [self] = FIRST.witnesses;
  const local = parseLocalConfig(localText, "local.yaml");
  assert.ok(self !== undefined && local.kind === "accepted");
  const state = { ...EMPTY_STATE, config: inForce };
  const findings = await tryHere(() => state, next, {
    witness: self.id,
    started: { config: FIRST, self },
    rules: {
      refresh: async () => undefined,
      forbiddenIn: () => [],
      ofSecret: () => null,
      path: "",
      local: local.config,
    },
    prober: { run: () => assert.fail("no check is new") },
  });
  return refusalOfItems(itemsOf(state, next, new Map([[self.id, findings]])), despite);
}

test("a second change does not take away what a witness that was not restarted still needs", async () => {
  const paced = (viewIntervalMs: number, viewTimeoutMs: number) => ({
    ...FIRST,
    timings: { ...FIRST.timings, viewIntervalMs, viewTimeoutMs },
  });
  const changes = [
    [configWith("peer: [h:1, h:7]"), configWith("peer: h:7")],
    [paced(10, FIRST.timings.viewTimeoutMs), paced(10, 50)],
  ] as const;
  for (const [inForce, next] of changes) {
    assert.equal(runningRefusal(inForce, next), null);
    const refusal = await refusalOf(inForce, next, true);
    assert.equal(refusal?.code, "config_conflict");
    assert.match(refusal.message, /^at w-a, .*restart it/);
    assert.equal(
      await refusalOf(next, next, false),
      null,
      "what is in force already refuses no other change",
    );
  }
});

test("the trial tries a witness's new addresses and certificates, unless its local file has others", async (t) => {
  const other = createServer().listen(0, "127.0.0.1");
  t.after(() => other.close());
  await once(other, "listening");
  const next = configWith(`peer: h:1, dashboard: 127.0.0.1:${(other.address() as AddressInfo).port}`);
  assert.match(
    (await refusalOf(FIRST, next, false))?.message ?? "",
    /^address 127.* of w-a fails .*EADDRINUSE/,
  );
  const local = "listen: { dashboard: 127.0.0.1:7403 }";
  assert.equal(await refusalOf(FIRST, next, false, local), null);
  await once(other.close(), "close");
  assert.equal(await refusalOf(FIRST, next, false), null);

  const [here, moved] = ["here", "moved"].map((name) =>
    configWith("peer: h:1", `tls: { directory: /nonexistent/${name} }`),
  );
  assert.ok(here !== undefined && moved !== undefined);
  assert.match(
    (await refusalOf(here, moved, false))?.message ?? "",
    /^the certificates in \/nonexistent\/moved fails/,
  );
  assert.equal(await refusalOf(here, moved, false, "tls: { directory: /nonexistent/own }"), null);
});

test("only an applied address that cannot be had lets the start go on", () => {
  const logged: unknown[] = [];
  const log = { error: (fields: unknown) => void logged.push(fields) };
  const error = Object.assign(new Error("cannot listen"), { code: "dashboard_listen" });
  continueWithout("dashboard", ["dashboard"], log)(error);
  assert.deepEqual(logged, [{ code: "dashboard_listen" }]);
  assert.throws(() => continueWithout("dashboard", ["metrics"], log)(error), error);
  assert.throws(() => continueWithout("dashboard", ["dashboard"], log)(new Error("a bug")), /a bug/);
});

/** The entry of w-a by which it starts on that disk. The last document was applied at 100 ms. */
function keptEntry(members: readonly object[], diskId: string, file: ClusterConfig) {
  const data = {
    ...EMPTY_STATE,
    config: FIRST,
    configSource: "cluster",
    history: [{ kind: "config", group: null, atMs: 100 }],
    members,
  };
  return storedConfig(data as unknown as State, { witness: "w-a", diskId }, file)?.config.witnesses.find(
    ({ id }) => id === "w-a",
  );
}

const VOTER = { witness: "w-a", role: "voter", peers: ["h:1"], disk: "old", inDocument: true, sinceMs: 0 };

test("while a witness is replaced under its own name, each disk starts with its own addresses", () => {
  const members = [VOTER, { ...VOTER, role: "learner", peers: ["h:7"], disk: null, sinceMs: 200 }];
  assert.deepEqual(
    ["old", "new"].map((disk) => keptEntry(members, disk, FIRST)?.peers),
    [["h:1"], ["h:7"]],
  );
});

test("a witness that joined after the last document keeps the metrics and the dashboard of its file", () => {
  const file = configWith("peer: h:1, metrics: h:8, dashboard: h:9");
  const served = (member: object) => {
    const entry = keptEntry([{ ...VOTER, ...member }], "old", file);
    return [entry?.metrics, entry?.dashboard];
  };
  assert.deepEqual(served({ sinceMs: 200 }), ["h:8", "h:9"]);
  assert.deepEqual(served({ inDocument: false }), ["h:8", "h:9"]);
  assert.deepEqual(served({ role: "learner" }), ["h:8", "h:9"]);
  assert.deepEqual(served({}), [undefined, undefined], "a document can remove them");
});
