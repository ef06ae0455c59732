/** What a witness allows a replicated configuration to run and to send, and that nothing gets past it. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseLocalConfig } from "../../../src/config/local-file.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import { entryPaths } from "../../../src/core/model/log/command-shape.js";
import { EMPTY_STATE, type State } from "../../../src/core/model/state.js";
import { Allowance } from "../../../src/io/allow/allowance.js";
import { installGuard } from "../../../src/io/allow/guard.js";
import { COMMAND_KEYS, usesIn } from "../../../src/io/allow/uses.js";
import type { Log } from "../../../src/io/log/log.js";
import { resolveSecret } from "../../../src/io/secrets/secret.js";
import { createProber } from "../../../src/kinds/checks/prober.js";
import { runHookProgram } from "../../../src/kinds/hook.js";
import { LocalFile, LocalRules } from "../../../src/witness/config/local.js";
import { config, group } from "../../core/model/fixture.js";
import { scratchDirectory } from "../../support/directories.js";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
const KEY = { kind: "file", path: "/etc/key" } as const;

function allowanceOf(text: string, own: object = {}): (part: object) => (string | null)[] {
  const read = parseLocalConfig(text, "local.yaml");
  assert.ok(read.kind === "accepted", JSON.stringify(read));
  const allowance = new Allowance(read.config.allow, usesIn(own), "local.yaml");
  return (part) => usesIn(part).map((use) => allowance.refusalOf(use));
}

test("a program is allowed in or below a listed directory, and nowhere else", () => {
  const judge = allowanceOf("allow: { programs: /opt/hooks/ }");
  const isAllowed = (program: string): boolean => judge({ command: [program, "-x"] })[0] === null;
  assert.deepEqual(["/opt/hooks/a", "/opt/hooks/sub/a", "/opt//hooks/./a"].map(isAllowed), [
    true,
    true,
    true,
  ]);
  for (const program of [
    "/opt/hooks-old/a",
    "/opt/hooks/../../bin/sh",
    "/opt/hooks/link/../a",
    "a",
    "./a",
    "/bin/sh",
  ])
    assert.equal(isAllowed(program), false, program);
});

test("a command of the witness's own file is allowed as it stands there, and not with other arguments", () => {
  const judge = allowanceOf("witness: w-a", { command: ["sh", "-c", "true"] });
  assert.deepEqual(judge({ command: ["sh", "-c", "true"] }), [null]);
  assert.match(
    judge({ command: ["sh", "-c", "true"], rehearse: ["sh", "-c", "id"] })[1] ?? "",
    /not allowed/,
  );
});

test("a secret goes only where it is listed", () => {
  const judge = allowanceOf(
    "allow: { secrets: [{ secretFile: /etc/key, to: [10.0.0.53, https://API.example.com/, mail.example.com:587] }] }",
  );
  const cases: [object, boolean][] = [
    [{ kind: "rfc2136", servers: ["10.0.0.53:53"], key: { secret: KEY } }, true],
    [{ kind: "rfc2136", servers: ["10.0.0.53:53", "10.0.0.54:53"], key: { secret: KEY } }, false],
    [{ kind: "webhook", url: "https://api.example.com:443/move", secret: KEY }, true],
    [{ kind: "webhook", url: "http://api.example.com/move", secret: KEY }, false],
    [{ kind: "webhook", url: "https://api.example.com@other.example/", secret: KEY }, false],
    [{ kind: "webhook", url: "https://api.example.com/", secret: { kind: "env", name: "OTHER" } }, false],
    [{ kind: "webhook", url: null, secret: KEY }, true],
    [{ kind: "webhook", url: null, sign: { kind: "file", path: "/etc/other" } }, false],
    [{ kind: "webhook", url: null, secret: { kind: "file", path: "/etc/other" } }, false],
    [{ kind: "mail", host: "mail.example.com", port: 587, login: { secret: KEY } }, true],
    [{ kind: "mail", host: "mail.example.com", port: 25, login: { secret: KEY } }, false],
    [{ kind: "route53", url: "https://api.example.com", key: null }, false],
    [{ kind: "something new", secret: KEY }, false],
  ];
  for (const [part, isAllowed] of cases)
    assert.deepEqual(
      judge(part).map((refusal) => refusal === null),
      [isAllowed],
      JSON.stringify(part),
    );
});

test("every key of the configuration that could hold a program or a secret is known", () => {
  const paths = entryPaths()
    .map(({ path }) => path)
    .filter((path) => path.startsWith("configure.config."));
  const holders = paths.flatMap((path) => /:(\w+)\.(?:\w+\.)?(?:secret|sign):file$/.exec(path)?.[1] ?? []);
  assert.equal(
    holders.length,
    paths.filter((path) => path.endsWith(":file")).length,
    "a secret in a new place",
  );
  for (const kind of holders) {
    const [use] = usesIn({ kind, servers: [], url: "https://example.com", host: "a", port: 1, secret: KEY });
    assert.doesNotMatch(
      JSON.stringify(use),
      /unknown/,
      `where does ${kind} send its secret? Give its spec \`destinations\``,
    );
  }
  // The document takes a program only through the schema `command`, and builds it under one of these keys.
  const schemas = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" })
    .filter((file) => /^config\/(?!agent-)|^kinds\/.*config\.ts$/.test(file))
    .map((file) => readFileSync(join(ROOT, "src", file), "utf8"));
  const written = schemas.flatMap((text) => [
    ...text.matchAll(
      /(\w+): (?:(?:describe|optional)\(\s*)?command(?=[,.\s])(?!\.(?:slice|join|map|length))/g,
    ),
  ]);
  assert.deepEqual(
    [...new Set(written.map(([, key]) => key))].sort(),
    ["command", "exec", "read", "rehearse"],
    "a new key takes a program: add the key under which it is built to COMMAND_KEYS in io/allow/uses.ts",
  );
  for (const key of COMMAND_KEYS)
    assert.ok(
      paths.some((path) => path.endsWith(`.${key}`)),
      key,
    );
});

test("programs are started, and secrets read, only where the guard stands", () => {
  const sources = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" }).filter(
    (file) => file.endsWith(".ts") && !/^(cli|client)\//.test(file),
  );
  const having = (pattern: RegExp): string[] =>
    sources.filter((file) => pattern.test(readFileSync(join(ROOT, "src", file), "utf8"))).sort();
  assert.deepEqual(having(/"node:child_process"/), [
    // The programs of a database come from the agent's own file, here and below.
    "agent/database-guard.ts",
    // It starts only `ip monitor`, with fixed arguments.
    "agent/host/addresses/address-watch.ts",
    // These two start only a shell with a fixed script.
    "agent/host/backstop/guard.ts",
    "agent/host/nftables/table-watch.ts",
    // It starts only this program.
    "agent/reload.ts",
    "config/load-in-child.ts",
    "config/service-user.ts",
    "io/exec/kept-process.ts",
    "io/exec/run-command.ts",
    "kinds/databases/postgresql/session.ts",
  ]);
  assert.deepEqual(having(/configured: (?:null|.*\? null)/), [
    // It runs only `ip`, to list its policies.
    "agent/host/backstop/backstop.ts",
    "agent/host/systemd/systemctl.ts",
    "agent/host/tools.ts",
    // It starts only this program's own helper.
    "agent/leave/as-root.ts",
    // It runs only `nginx` and `ipvsadm`, with what the agent's own file names, and lists nginx's sockets.
    "kinds/balancers/tools.ts",
    // It runs only `ping`, with an address.
    "kinds/checks/icmp/driver.ts",
    "kinds/databases/programs.ts",
    "kinds/hook.ts",
  ]);
});

test("what was applied while a witness was down is not run there, until its lists allow it", async (t) => {
  const directory = scratchDirectory(t, "allow");
  t.after(() => installGuard(null));
  const [program, mark, key] = [join(directory, "hook"), join(directory, "ran"), join(directory, "key")];
  writeFileSync(program, `#!/bin/sh\ntouch ${mark}\n`, { mode: 0o755 });
  writeFileSync(key, "0123456789");
  const secret = { kind: "file", path: key } as const;
  const route = [{ kind: "webhook", url: "https://api.example.com/", secret, timeoutMs: 1000 }] as const;
  const applied: ClusterConfig = config([group({ route })]);
  const state: State = { ...EMPTY_STATE, config: applied };
  const file = new LocalFile(join(directory, "local.yaml"), true);
  const logged: string[] = [];
  const log = {
    info: () => undefined,
    error: (_: object, text: string) => logged.push(text),
  } as unknown as Log;
  const rules = new LocalRules(file, { allow: null }, null, () => state, log);
  installGuard(rules);

  const prober = createProber();
  const hook = { command: [program], timeoutMs: 20_000 };
  const call = {
    facts: {},
    environment: {},
    whose: "w-a",
    deadlineMs: 20_000,
    signal: new AbortController().signal,
  };
  const probed = await prober.run({ kind: "exec", command: [program], expectExit: 0 }, 20_000);
  assert.deepEqual([probed.kind, /is not allowed/.test(probed.text)], ["failed", true], probed.text);
  const outcome = await runHookProgram(hook, call);
  assert.deepEqual(
    [outcome.code, /is not allowed/.test(outcome.message)],
    ["hook_not_started", true],
    outcome.message,
  );
  await assert.rejects(resolveSecret(secret, {}, "text"), /may not be sent to https:\/\/api\.example\.com/);
  assert.equal(existsSync(mark), false);
  assert.equal((await runHookProgram(hook, { ...call, isAgentHook: true })).kind, "done");

  writeFileSync(
    file.path,
    `allow: { programs: ${directory}, secrets: [{ secretFile: ${key}, to: "https://api.example.com" }] }`,
  );
  await rules.refresh();
  assert.equal((await runHookProgram(hook, call)).kind, "done");
  await resolveSecret(secret, {}, "text");
  await assert.rejects(resolveSecret({ ...secret }, {}, "text"), /not known where/);

  writeFileSync(file.path, "allow: { programs: relative }");
  await rules.refresh();
  assert.match(logged.join(), /local\.yaml:1:\d+: allow\.programs/);
  assert.equal((await runHookProgram(hook, call)).kind, "done", "the old lists stay");
});

test("the local files in the manual and the examples are accepted", () => {
  const manual = /```yaml\n([^`]*)```/.exec(readFileSync(join(ROOT, "docs/operate/changes.md"), "utf8"))?.[1];
  const playbook = /content: \|\n([\s\S]*?)\n\n/.exec(
    readFileSync(join(ROOT, "examples/ansible/playbook.yml"), "utf8"),
  )?.[1];
  for (const text of [manual, playbook])
    assert.equal(parseLocalConfig(text ?? "?", "local.yaml").kind, "accepted", text);
});

test("the machine's AWS credentials are used only where they are listed", () => {
  const route = { kind: "route53", url: null, key: null };
  assert.match(allowanceOf("witness: w-a")(route)[0] ?? "", /awsCredentials: true/);
  assert.deepEqual(allowanceOf("witness: w-a", route)(route), [null]);
  const judge = allowanceOf(
    "allow: { secrets: [{ awsCredentials: true, to: https://route53.amazonaws.com }] }",
  );
  assert.deepEqual(judge(route), [null]);
  assert.match(judge({ ...route, url: "https://api.example.com" })[0] ?? "", /may not be sent/);
});
