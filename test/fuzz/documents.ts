/**
 * What operators write: documents, agents' files, scenarios, secrets and command lines; and what a witness logs of all
 * that.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { isIP } from "node:net";
import { Writable } from "node:stream";
import { fileURLToPath } from "node:url";
import { InvalidArgumentError } from "commander";
import fc from "fast-check";
import type { z } from "zod";
import { documentOf, SMALL_CLUSTER } from "../../sim/document.js";
import { parsePlan } from "../../sim/fault-plan.js";
import { parseScenario, ScenarioError } from "../../sim/rehearsal/scenario.js";
import { GateRules } from "../../src/agent/host/nftables/gate-rules.js";
import {
  parseAddresses,
  parseDuration,
  parseName,
  parsePlace,
  parseText,
} from "../../src/cli/request/options.js";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { ipv6Hex } from "../../src/core/base/ipv6.js";
import { atOnce } from "../../src/core/base/work.js";
import { CONFIG_BYTES_MAX } from "../../src/io/limits/files.js";
import { createLog, type Log } from "../../src/io/log/log.js";
import { protectSecret, redact, sanitize } from "../../src/io/log/redact.js";
import { metricsText } from "../../src/io/metrics-text.js";
import { formatHostPort, readHostPort } from "../../src/io/net/host-port.js";
import { resolveSecret, SecretError } from "../../src/io/secrets/secret.js";
import { parseJsonPath } from "../../src/kinds/checks/http/json-path.js";
import { parseAddress } from "../../src/protocol/transport/address.js";
import { formatProblem } from "../../src/schema/problem.js";
import {
  clockDrift,
  contactName,
  dnsKey,
  dnsName,
  duration,
  formatDuration,
  httpUrl,
  id,
  probability,
} from "../../src/schema/values.js";
import { printable } from "../../src/text/terminal.js";
import { GOOD } from "../config/fixture.js";
import { anyText, damagedText, nested, run } from "./damage.js";
import { reader, thrown } from "./reader.js";

const root = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const file = (path: string): string => readFileSync(root(path), "utf8");

/** A document is read in a process of its own, with a witness waiting for it at its start. Unit: ms. */
const DOCUMENT_MS = 3000;
const YAML_WORDS = [
  "  ",
  ": ",
  "- ",
  "{ ",
  " }",
  "[",
  "]",
  "#",
  "&x ",
  "*x",
  "!t ",
  "|",
  ">",
  "~",
  "? ",
  "<<: ",
  "5s",
  "0",
  "w-a",
  "shop",
  "secret: x",
  "constructor: ",
  "__proto__: ",
];

/** Documents that are hard to read. */
const worstYaml = {
  "lists in each other": (size: number) => nested(size),
  "mappings in each other": (size: number) => nested(size, "{a: ", "}"),
  "unknown keys": (size: number) => Array.from({ length: size / 12 }, (_, i) => `key${i}: 1`).join("\n"),
  "unknown keys of a group": (size: number) =>
    `groups:\n  g:\n${Array.from({ length: size / 16 }, (_, i) => `    key${i}: 1`).join("\n")}`,
  aliases: (size: number) => `a: &a [1]\nb: [${run("*a,", size)}]`,
  "one long number": (size: number) => `probes: { falseAlarm: "${run("1", size)}x" }`,
  "blank lines": (size: number) => run("\n", size),
  "one long text": (size: number) => `cluster: "${run("a", size)}"`,
  comments: (size: number) => run("#\n", size),
  "an open quote": (size: number) => `a: "${run("\\", size)}`,
};

interface Problem {
  readonly line: number;
  readonly message: string;
  readonly remedy: string;
}

/** Each finding has its place in the text, and says what would be right. */
function areFindings(errors: readonly (Problem & Parameters<typeof formatProblem>[0])[], text: string): void {
  assert.ok(errors.length > 0);
  const lines = text.split(text.includes("\n") ? "\n" : /[\r\u2028]/).length;
  for (const error of errors) {
    assert.ok(error.line >= 0 && error.line <= lines, `line ${error.line} of ${lines}`);
    assert.ok(
      error.message !== "" && error.remedy !== "" && !error.message.includes("Invalid input"),
      error.message,
    );
    assert.ok(formatProblem(error).length < 1000, formatProblem(error));
    assert.doesNotMatch(error.remedy, /native code/);
  }
}

/** What the kernel would refuse, or understand as something else, in the rules that are made of an agent's file. */
function areRules(groups: ConstructorParameters<typeof GateRules>[1]): void {
  const rules = new GateRules("pointsman-c-a", groups, { egress: true, time: true }).build(1);
  // The kernel lets an interface be called `;eth1` or `a{b`, and between quotes nftables reads it as a name.
  for (const [, inside = ""] of rules.matchAll(/"([^"\n]*)"/g)) assert.match(inside, /^[^\s"\\]*$/);
  assert.ok((rules.match(/"/g)?.length ?? 0) % 2 === 0 && !rules.includes("%"), "a text that ends a rule");
  const unquoted = rules.replace(/"[^"\n]*"/g, (name) => name.replace(/[{},]/g, "_"));
  for (const [, elements = ""] of unquoted.matchAll(/\{ ([^{}]*) \}/g)) {
    const taken: { readonly kind: string; readonly from: number; readonly to: number }[] = [];
    for (const element of elements.split(", ")) {
      const [, kind = element, from = "0", to = from] =
        /^(tcp \. |udp \. )(\d+)(?:-(\d+))?$/.exec(element) ?? [];
      const [first, last] = [Number(from), Number(to)];
      assert.ok(
        !taken.some((one) => one.kind === kind && one.from <= last && first <= one.to),
        `twice: ${element}`,
      );
      taken.push({ kind, from: first, to: last });
    }
  }
  const owners = groups.flatMap(({ addresses }) =>
    addresses.map(({ address }) => (isIP(address) === 6 ? ipv6Hex(address) : address)),
  );
  assert.equal(new Set(owners).size, owners.length, "one address, two tickets");
}

/** Each of these once passed for a file that means something, and the host refused what came of it. */
const odd = [
  "g1: { ports: { tcp: [8000-8099, 8050] } }",
  'g1: { ports: { tcp: 443, allow: "fe80::1%eth0" } }',
  "g1: { addresses: { address: 192.0.2.10/24, interface: 'a\"b' } }",
  'g1: { addresses: { address: "2001:db8::1/64", interface: eth0 } }\n  g2: { addresses: { address: "2001:db8:0::1/64", interface: eth0 } }',
].map((groups) => `cluster: acme\nsite: a\nwitnesses: { w-a: 10.1.0.5:7400 }\ngroups:\n  ${groups}\n`);

const agentFiles = [
  ...odd,
  ...readdirSync(root("examples/agents"))
    .filter((name) => name.endsWith(".yaml"))
    .map((name) => file(`examples/agents/${name}`)),
  `cluster: acme
site: a
witnesses: { w-a: 10.1.0.5:7400 }
groups:
  g1: { addresses: { address: "2001:db8::1/64", interface: eth0 }, ports: { tcp: [443, 8000-8099], allow: "fe80::1" } }
  g2: { addresses: { address: 192.0.2.10/24, interface: eth0 }, ports: { udp: 53, refuse: reset } }
`,
];

/** A leaf of the document on its own: the value, or undefined for one that it refuses. */
function leafOf<T>(schema: z.ZodType<T, unknown>) {
  return (value: unknown): T | undefined => {
    const result = schema.safeParse(value);
    return result.success ? result.data : undefined;
  };
}

const address = fc.oneof(
  fc.tuple(fc.ipV4(), fc.nat(70_000)).map(([ip, port]) => `${ip}:${port}`),
  fc.tuple(fc.ipV6(), fc.nat(70_000)).map(([ip, port]) => `[${ip}]:${port}`),
  fc.constant("w-a.example.com:7400"),
);

/** The one spelling of an address; null: it is none. */
function spelling(text: string): string | null {
  const found = readHostPort(text);
  return typeof found === "string" ? null : formatHostPort(found);
}

/** The lines that a log has written. */
const lines: string[] = [];
const sink = new Writable({
  write(chunk: Buffer, _, done) {
    lines.push(String(chunk));
    done();
  },
});
const logs: Partial<Record<"json" | "pretty", Log>> = {};

interface Entry {
  readonly format: "json" | "pretty";
  readonly fields: object;
  readonly message: string;
}

/** What comes out of the log for one entry. */
function write({ format, fields, message }: Entry): string {
  logs[format] ??= createLog({ witness: "w-a", level: "info", format, output: sink });
  lines.length = 0;
  logs[format].info(fields, message);
  return lines.join("");
}

const readDuration = leafOf(duration());
const readUrl = leafOf(httpUrl);

/** The readers of options, by what they read. */
const OPTIONS = { parseDuration, parseName, parseText, parsePlace, parseAddresses };

const SECRET = "correct horse battery staple";
protectSecret(SECRET);
const simText = anyText(
  fc.constantFrom(
    "at 10s isolate a # comment\nat 12s oneway w-b w-c\nat 20s kill shop/a/api\nexpect primary b within 15s\n",
    "at 1m loss 30% a b\nat 2m delay 200ms\nat 3m heal\nhook promote takes 20s\nswitchover shop b\nend\n",
  ),
  [
    "at",
    "isolate",
    "cut",
    "kill",
    "expect",
    "stays",
    "a",
    "b",
    "w-a",
    "shop",
    "99999999999999h",
    "1e9s",
    "30%",
    "end",
    "\n",
  ],
);
const plans = readdirSync(root("sim/regressions")).map((name) => file(`sim/regressions/${name}`));

export const readers = [
  reader({
    name: "documents",
    inputs: damagedText(fc.constantFrom(GOOD, file("examples/three-sites/pointsman.yaml")), YAML_WORDS),
    call: (text) => parseConfig(text, "f"),
    holds: (result, text) => {
      if (result.kind === "refused") areFindings(result.errors, text);
    },
    worst: worstYaml,
    limit: CONFIG_BYTES_MAX,
    withinMs: DOCUMENT_MS,
  }),
  reader({
    name: "agents' files",
    inputs: damagedText(fc.constantFrom(...agentFiles), [
      ...YAML_WORDS,
      "2001:db8:0::1/64",
      "192.0.2.0/24",
      "%eth0",
      "443",
      "8050",
      "eth0",
      '"',
    ]),
    call: (text) => parseAgentConfig(text, "f"),
    holds: (result, text) => {
      if (result.kind === "refused") areFindings(result.errors, text);
      else areRules(result.config.groups);
    },
    worst: worstYaml,
    limit: CONFIG_BYTES_MAX,
    withinMs: DOCUMENT_MS,
  }),
  reader({
    name: "durations",
    inputs: anyText(fc.constantFrom("2s", "500ms", "1.5h", "30 d"), [
      "ms",
      "s",
      "m",
      "h",
      "d",
      ".",
      "0",
      " ",
    ]),
    call: readDuration,
    holds: (ms) => {
      if (ms !== undefined) assert.equal(readDuration(formatDuration(ms)), ms);
    },
    worst: { digits: (size) => run("1", size), blanks: (size) => `1${run(" ", size)}s` },
  }),
  reader({
    name: "probabilities and shares",
    inputs: anyText(fc.constantFrom("0.01%", "1e-6", "1%"), ["%", "e-", ".", "0", " "]),
    call: (text) => [leafOf(probability)(text), leafOf(clockDrift)(text)],
    holds: ([chance, drift]) => {
      assert.ok(chance === undefined || (chance > 0 && chance <= 0.5));
      assert.ok(drift === undefined || (drift >= 0.001 && drift <= 0.1));
    },
    worst: { digits: (size) => `${run("1", size)}x`, points: (size) => run("1.", size) },
  }),
  reader({
    name: "host:port",
    inputs: anyText(address, [":", "[", "]", "::", "0", "%eth0", ".", "0:0", ":65536", "::ffff:192.0.2.1"]),
    call: spelling,
    holds: (shown) => {
      if (shown === null) return;
      assert.equal(spelling(shown), shown);
      parseAddress(shown, "peer");
    },
    worst: {
      colons: (size) => run(":", size),
      letters: (size) => run("a", size),
      labels: (size) => run("a.", size),
    },
  }),
  reader({
    name: "names of sites, hosts and mailboxes",
    inputs: anyText(fc.constantFrom("site-a", "www.example.com", "host.master@example.com"), [
      ".",
      "-",
      "@",
      "_",
      "\\",
    ]),
    call: (text) => [
      leafOf(id)(text),
      leafOf(dnsName)(text),
      leafOf(dnsKey)(text),
      leafOf(contactName)(text),
    ],
    holds: ([name, host, key]) => {
      if (name !== undefined) assert.match(name, /^[a-z][a-z0-9-]{0,62}$/);
      if (host !== undefined) assert.equal(leafOf(dnsKey)(host), host);
      if (key !== undefined) assert.equal(key, host);
    },
    worst: {
      letters: (size) => run("a", size),
      labels: (size) => run("a.", size),
      signs: (size) => run("@", size),
    },
  }),
  reader({
    name: "URLs",
    inputs: anyText(fc.constantFrom("http://10.1.0.10/health", "https://h.example:8443/x?a=b"), [
      "\n",
      "\t",
      "user:pass@",
      "?token=x",
      "//",
      "#",
      "%0a",
    ]),
    call: readUrl,
    holds: (url) => {
      if (url === undefined) return;
      const { protocol, username, password } = new URL(url);
      assert.match(protocol, /^https?:$/);
      assert.equal(username + password, "", "a document is shown to everybody");
    },
    worst: {
      "a long path": (size) => `http://h/${run("a", size)}`,
      parameters: (size) => `http://h/?${run("a&", size)}`,
    },
  }),
  reader({
    name: "secrets",
    inputs: fc.record({
      value: anyText(fc.constantFrom("c2VjcmV0IG9mIGEgdHNpZyBrZXk=", "token-of-an-api"), [
        "=",
        "+",
        "/",
        " ",
        "\n",
        "AAAA",
      ]),
      form: fc.constantFrom("base64", "text"),
    }),
    call: ({ value, form }) => resolveSecret({ kind: "env", name: "S" }, { S: value }, form),
    refuses: thrown(SecretError),
    holds: ({ bytes }, { form }) => assert.ok(bytes.length >= (form === "text" ? 8 : 16)),
  }),
  reader({
    name: "JSON paths",
    inputs: anyText(fc.constantFrom("$.checks[0].status", 'checks["odd.name"].up', "$"), [
      ".",
      "[",
      "]",
      "[0]",
      '"',
      "'",
      "$",
    ]),
    call: parseJsonPath,
    worst: {
      points: (size) => run(".a", size),
      brackets: (size) => run("[0]", size),
      quotes: (size) => `["${run("a", size)}`,
    },
  }),
  reader({
    name: "scenarios",
    inputs: simText,
    call: (text) => parseScenario(text, documentOf(SMALL_CLUSTER)),
    refuses: thrown(ScenarioError),
    holds: (happenings) => {
      // Each hour of a scenario takes seconds: whoever writes years has mistyped.
      for (const { atMs } of happenings) assert.ok(atMs <= 31 * 86_400_000, `a scenario of ${atMs} ms`);
    },
    worst: {
      lines: (size) => run("heal\n", size),
      words: (size) => run("a ", size),
      blanks: (size) => run(" ", size),
      digits: (size) => `at ${run("1", size)}`,
    },
    limit: CONFIG_BYTES_MAX,
    withinMs: DOCUMENT_MS,
  }),
  reader({
    name: "replay files",
    inputs: damagedText(fc.constantFrom(...plans), [
      "null",
      "{}",
      "[]",
      "0",
      '""',
      '"cluster": {}',
      "1e999",
      "-1",
    ]),
    call: (text) => {
      try {
        return parsePlan(text);
      } catch (error) {
        // Whatever is wrong is said in a sentence.
        assert.ok(
          error instanceof Error && !(error instanceof TypeError) && error.message !== "",
          String(error),
        );
        return null;
      }
    },
    holds: (plan) => {
      if (plan !== null) documentOf(plan.cluster);
    },
  }),
  reader({
    name: "labels of metrics",
    inputs: fc.record({
      name: fc.constant("n"),
      value: anyText(fc.constant("shop"), ["\\", '"', "\n", "\\n", "}", ","]),
    }),
    call: ({ name, value }) =>
      atOnce(
        metricsText([
          { name, help: value, type: "gauge", samples: [{ labels: { group: value }, value: 1 }] },
        ]),
      ),
    holds: (text, { value }) => {
      const written = text.split("\n");
      assert.equal(written.length, 4);
      const [, label = ""] = /^n\{group="((?:[^"\\]|\\.)*)"\} 1$/u.exec(written[2] ?? "") ?? [];
      assert.equal(
        label.replace(/\\(.)/g, (_, sign: string) => (sign === "n" ? "\n" : sign)),
        value,
      );
    },
  }),
  reader({
    name: "fields and messages of the log",
    inputs: fc.record({
      format: fc.constantFrom("json", "pretty"),
      fields: fc.dictionary(
        fc.oneof(fc.constantFrom("err", "level", "time", "msg", "group", "witness", "password"), fc.string()),
        fc.anything({ withBigInt: true, withDate: true, withMap: true, withTypedArray: true, maxDepth: 3 }),
        { maxKeys: 4 },
      ),
      message: anyText(fc.constant("leader of term 4"), ["\n", "\r", "\u001b[2J", "%s", "%o", "{}"]),
    }) as fc.Arbitrary<Entry>,
    call: write,
    holds: (text, { format }) => {
      // For people, an error has lines of its own, which are indented: no text can pass for another entry.
      assert.match(
        text,
        format === "json" ? /^[^\n]+\n$/ : /^\S[^\n]*\n(?: [^\n]*\n|\n)*$/,
        "it passes for several entries",
      );
      if (format === "json") assert.equal(typeof JSON.parse(text), "object");
    },
  }),
  reader({
    name: "redaction",
    inputs: fc.record({
      value: fc.anything({
        withBigInt: true,
        withDate: true,
        withMap: true,
        withObjectString: true,
        maxDepth: 4,
      }),
      line: damagedText(fc.constantFrom(`a ${SECRET} b`, "https://user:hunter2@h/", "Bearer abcdefghijkl"), [
        SECRET,
        "://",
        "@",
      ]),
    }),
    call: ({ value, line }) => ({ copy: sanitize(value), clean: redact(line) }),
    holds: ({ copy, clean }) => {
      JSON.stringify(copy);
      assert.ok(!clean.includes(SECRET));
    },
    worst: {
      slashes: (size) => ({ value: null, line: run("://", size) }),
      "a long word": (size) => ({ value: null, line: `://${run("a", size)}` }),
      bearers: (size) => ({ value: null, line: run("Bearer ", size) }),
      blanks: (size) => ({ value: null, line: `Bearer${run(" ", size)}` }),
    },
  }),
  reader({
    name: "options of commands",
    inputs: fc.record({
      option: fc.constantFrom(...(Object.keys(OPTIONS) as (keyof typeof OPTIONS)[])),
      text: anyText(fc.constantFrom("500ms", "shop", "4711.2", "10.1.0.5:7401,[::1]:7401"), [
        "ms",
        "#",
        ".",
        ",",
        ":",
        "[",
        "]",
      ]),
    }),
    call: ({ option, text }): unknown => OPTIONS[option](text),
    refuses: thrown(InvalidArgumentError),
  }),
  reader({
    name: "texts of others on a terminal",
    inputs: anyText(fc.constant("exit 1: no such table"), ["\u001b[2J", "\r\n", "\u202e", " "]),
    call: (text) => printable({ text, list: [text] }),
    holds: ({ text }) => assert.doesNotMatch(text, /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/u),
    worst: {
      blanks: (size) => run(" ", size),
      "line ends": (size) => run("\n", size),
      "both by turns": (size) => run(" \n", size),
    },
  }),
];
