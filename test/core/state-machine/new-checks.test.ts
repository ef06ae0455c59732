/** A check that no majority ever saw pass takes no serving site down; it counts from its first success on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { evaluateSite } from "../../../src/core/health/health.js";
import type { GroupConfig } from "../../../src/core/model/config.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import type { Opinion } from "../../../src/core/model/observation.js";
import { A, B, config, group, type Log, seen, W, withPrimary } from "../model/fixture.js";

/** Site a is primary, and every member can read what this release writes. */
function primaryA(): Log {
  const log = withPrimary();
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  return log;
}

/** The document with the check `web` at another port, at every site. */
function withPort(port: number): GroupConfig {
  const before = group();
  const sites = before.sites.map((at) => ({
    ...at,
    targets: at.targets.map((target) =>
      target.id === "web"
        ? { ...target, probe: { kind: "tcp", host: "web.example", port } as const }
        : target,
    ),
  }));
  return { ...before, sites };
}

function replace(log: Log, version: number, next: GroupConfig): void {
  log.must({ kind: "configure", config: config([next], { version }), hash: `h${version}` });
}

/** These witnesses see every service of site a up, except that `web` is as `opinion` says. */
function observe(log: Log, opinion: Opinion, witnesses: readonly (typeof W)[number][]): void {
  for (const witness of witnesses)
    log.must({
      kind: "observe",
      witness,
      abstaining: false,
      observations: [seen("shop/a/web", opinion), seen("shop/a/db", "up")],
    });
}

function verdict(log: Log): string {
  const { config: document, witnesses } = log.state;
  const asked = document?.groups[0];
  assert.ok(document !== null && asked !== undefined);
  return evaluateSite(document, asked, A, witnesses, log.group).verdict;
}

test("a mistyped port takes no serving site down, and counts once it was right", () => {
  const log = primaryA();
  observe(log, "up", W);
  assert.equal(verdict(log), "up");
  replace(log, 2, withPort(8080));
  assert.deepEqual(log.group.newChecks, ["shop/a/web", "shop/b/web", "shop/c/web"]);
  observe(log, "down", W);
  assert.equal(verdict(log), "up", "it never passed");
  observe(log, "up", [W[0]]);
  assert.equal(log.group.newChecks?.includes("shop/a/web"), true, "one witness is no majority");
  observe(log, "up", [W[1]]);
  assert.deepEqual(log.group.newChecks, ["shop/b/web", "shop/c/web"]);
  observe(log, "down", W);
  assert.equal(verdict(log), "down", "it passed once, and fails now");
});

test("a check that `config apply` brings is new too", () => {
  const log = primaryA();
  log.must({ kind: "config_adopt", source: "cluster", version: 1, text: "", by: "ann", reason: "" });
  const change = { by: "ann", reason: "", text: "", summary: [] };
  log.must({ kind: "configure", config: config([withPort(8080)], { version: 2 }), hash: "h2", change });
  assert.deepEqual(log.group.newChecks, ["shop/a/web", "shop/b/web", "shop/c/web"]);
});

test("what was seen of the former address says nothing of the new one", () => {
  const log = primaryA();
  observe(log, "up", W);
  replace(log, 2, withPort(8080));
  for (const { observations } of Object.values(log.state.witnesses))
    assert.deepEqual(Object.keys(observations), ["shop/a/db"]);
});

test("a new check stays new in the next document, and one that passed stays known", () => {
  const log = primaryA();
  replace(log, 2, withPort(8080));
  observe(log, "up", W);
  replace(log, 3, { ...withPort(8080), stabilityMs: 5000 });
  assert.deepEqual(log.group.newChecks, ["shop/b/web", "shop/c/web"]);
});

test("a site that is to take over has to pass its new checks, too", () => {
  const log = primaryA();
  replace(log, 2, withPort(8080));
  const { config: document, witnesses } = log.state;
  assert.ok(document !== null);
  const standby = evaluateSite(document, withPort(8080), B, witnesses, log.group);
  assert.equal(standby.verdict, "unknown");
});

test("before every member can read it, all checks count as they did", () => {
  const log = withPrimary();
  replace(log, 2, withPort(8080));
  assert.equal(log.group.newChecks, undefined);
  observe(log, "down", W);
  assert.equal(verdict(log), "down");
});

test("the history names ten new checks of a large document, and all of them before log version 4", () => {
  const groups = (port: number): GroupConfig[] =>
    ["shop", "g1", "g2", "g3"].map((id) => ({ ...withPort(port), id }) as GroupConfig);
  const told = (version: number): string | undefined => {
    const log = withPrimary();
    log.must({ kind: "upgrade", version, nodes: log.state.members.map(({ node }) => node) });
    log.must({ kind: "configure", config: config(groups(80), { version: 2 }), hash: "h2" });
    log.must({ kind: "configure", config: config(groups(81), { version: 3 }), hash: "h3" });
    return log.state.history.at(-1)?.detail.at(-1);
  };
  assert.match(told(3) ?? "", /^new checks shop\/a\/web, .*, g3\/c\/web$/);
  assert.match(told(4) ?? "", /^new checks shop\/a\/web, .*, g3\/a\/web and 2 more$/);
});
