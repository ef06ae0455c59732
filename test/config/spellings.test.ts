/**
 * What people type and their tools save: accepted if it has one meaning, else refused once, with the cause.
 */

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { describe, test } from "node:test";
import { fileURLToPath } from "node:url";
import { parse, stringify } from "yaml";
import { parseAgentConfig } from "../../src/config/agent-file.js";
import { parseConfig } from "../../src/config/config.js";
import { formatProblem } from "../../src/schema/problem.js";
import { accept, changed, GOOD, logVersionFor, refuse, withOneFence } from "./fixture.js";

const NBSP = "\u00a0";
const URL_A = '"http://10.1.0.10/health"';
const inGroup = (lines: string): string => `${GOOD}    ${lines}\n`;
const inTarget = (keys: string): string => changed(["interval: 5s", keys]);
const withUrl = (url: string): string => changed([URL_A, url]);
const withBody = (body: string): string => withUrl(`{ url: ${URL_A}, expectBody: { ${body} } }`);
const withAdmin = (address: string): string => changed(["admin: 10.2.0.5:7401", `admin: ${address}`]);
const withName = (name: string): string => GOOD.replaceAll("www.example.com", name);
const withRoute = (route: string): string => `${GOOD}      - ${route}\n`;
const haproxy = (socket: string): string =>
  withRoute(`haproxy: { socket: "${socket}", backend: shop, servers: { a: a1, b: b1 } }`);
const route53 = (id: string): string => withRoute(`route53: { zone: example.com, hostedZoneId: ${id} }`);
/** The group's sites as a list whose items begin so. */
const sitesListed = (item: (site: string) => string): string =>
  GOOD.replace(/^ {6}([ab]):$/gm, (_, site: string) => item(site));

describe("another spelling gives the same configuration", () => {
  const durations = [
    ["1m30s", "90s"],
    ["1 min 30 sec", "90s"],
    ["30 Seconds", "30s"],
    [".5s", "500ms"],
    ["1w", "7d"],
  ];
  const manyTargets = (interval: (at: number) => string): string =>
    changed([
      "          db:",
      `${Array.from({ length: 110 }, (_, at) => `          t-${at}: { tcp: h:${at + 1}, interval: ${interval(at)} }\n`).join("")}          db:`,
    ]);
  const rows: (readonly [name: string, typed: string, usual: string])[] = [
    ...durations.map(
      ([typed, usual]) => [`${typed}`, inGroup(`holdDown: ${typed}`), inGroup(`holdDown: ${usual}`)] as const,
    ),
    ["a number in quotes", changed(["version: 1", 'version: "1"']), GOOD],
    [
      "all that a template quotes",
      inTarget('required: "False", fall: "3", falseAlarm: "1e-7"'),
      inTarget("required: false, fall: 3, falseAlarm: 1e-7"),
    ],
    ["a word with a capital", inGroup("mode: Approve"), inGroup("mode: approve")],
    ["a no-break space after a colon", changed(["cluster: ", `cluster:${NBSP}`]), GOOD],
    ["a no-break space after a value", changed(["acme", `acme${NBSP}`]), GOOD],
    ["no-break spaces in one indentation", changed(["    route:", `  ${NBSP}${NBSP}route:`]), GOOD],
    ["a space without width", changed(["sites: [a", "\u200bsites: [a\u200b"]), GOOD],
    ["a host with its final dot", withAdmin("W-b.example.com.:7401"), withAdmin("w-b.example.com:7401")],
    ["a host in another script", withAdmin("wa.München.example:1"), withAdmin("wa.xn--mnchen-3ya.example:1")],
    ["records of a name with capitals and a dot", withName("WWW.example.com."), GOOD],
    [
      "records of a name in another script",
      withName("пример.example.com"),
      withName("xn--e1afmkfd.example.com"),
    ],
    ["a zone with its final dot", changed(["    gtm.example.com:", "    gtm.example.com.:"]), GOOD],
    ["sites as a list with names", sitesListed((site) => `      - name: ${site}`), GOOD],
    ["sites as a list of mappings", sitesListed((site) => `    - ${site}:`), GOOD],
    ["one anchor used 109 times", manyTargets((at) => (at === 0 ? "&i 5s" : "*i")), manyTargets(() => "5s")],
    ["a zone's id as aws prints it", route53("/hostedzone/Z01"), route53("Z01")],
    ["a socket as in haproxy.cfg", haproxy("ipv4@10.1.0.7:9999"), haproxy("10.1.0.7:9999")],
    ["one of IPv6", haproxy("ipv6@2001:db8::7:9999"), haproxy("[2001:db8::7]:9999")],
    ["one announcement", inGroup("announce: { exec: [/bin/x] }"), inGroup("announce: [{ exec: [/bin/x] }]")],
    [
      "one URL to announce to",
      inGroup("announce: https://h/"),
      inGroup("announce: [{ webhook: https://h/ }]"),
    ],
    [
      "one route",
      GOOD.replace(/route:[\s\S]*(?=\n {4}fence:)/, "route: { webhook: https://h/ }"),
      GOOD.replace(/route:[\s\S]*(?=\n {4}fence:)/, "route: [{ webhook: https://h/ }]"),
    ],
  ];
  for (const [name, typed, usual] of rows)
    test(name, () => {
      assert.notEqual(typed, usual);
      assert.deepEqual(accept(typed).config, accept(usual).config);
    });

  test("but in quotes a no-break space stays what it is", () => {
    const text = withBody(`contains: "all${NBSP}good"`).replace("cluster: ", `cluster:${NBSP}`);
    assert.ok(JSON.stringify(accept(text).config).includes(`all${NBSP}good`));
  });
});

describe("a mistake is reported once, at its line, with its cause", () => {
  const rows: (readonly [text: string, line: number, says: RegExp])[] = [
    [`$ cat pointsman.yaml\n# the cluster\n${GOOD}`, 1, /text before the document/],
    [`\`\`\`yaml\n${GOOD}\`\`\`\n`, 1, /belongs to a chat or a README/],
    [`[10:32] Anna: here it is\n${GOOD}`, 1, /text before the document/],
    [GOOD.replaceAll("\n", ";;\n"), 1, /as a spreadsheet saves them/],
    [GOOD.replace(/^ +/gm, ""), 1, /the indentation was lost/],
    [`# the cluster ${GOOD.replaceAll("\n", " ")}`, 1, /the line breaks were lost/],
    [withUrl("&quot;http://h/&quot;"), 20, /HTML entities/],
    [withUrl("“http://h/”"), 20, /typographic quotes/],
    [withUrl("<http://h/>"), 20, /a link, as if copied from a chat/],
    [GOOD.replace(/^/gm, "> "), 1, /as in a quoted email/],
    [
      changed(["version: 1", "<<<<<<< HEAD\nversion: 1\n=======\nversion: 2\n>>>>>>> main"]),
      2,
      /merge conflict/,
    ],
    [withUrl("http://[2001:db8::5]/health"), 20, /Put the URL in quotes/],
    [withUrl("http://{{ host }}/health"), 20, /template variable/],
    [changed(["acme", "{{ .Values.cluster }}"]), 1, /template variable/],
    [withAdmin(`"$\{HOST}:7401"`), 5, /template variable/],
    [changed(["secretFile", "secret_file"]), 36, /Did you mean `secretFile`/],
    [changed(["secretFile: /etc/pointsman/tsig.key", "secretEnv: $KEY"]), 36, /without \$/],
    [changed(["[a, b]", "[a, b"]), 7, /the bracket \[ is not closed/],
    [changed(["[a, b]", "a, b"]), 7, /several values in one.*\[a, b\]/],
    [changed(["cluster: ", "cluster:"]), 1, /space after the colon/],
    [changed(["timings: { profile: wan }", "timings:wan"]), 8, /space after the colon/],
    [changed(["profile: wan", "profile:wan"]), 8, /space after the colon/],
    [changed(["      b:", "      1:"]), 25, /Names begin with a letter/],
    [withBody('matches: "\\d+ ok"'), 20, /Use single quotes/],
    [`${GOOD}holdDown: 2m\n`, 39, /belongs: groups\.NAME\.holdDown/],
    [inGroup("promote: { exec: [curl, -H, X-Site: b] }"), 38, /item 3 has a colon.*in quotes/],
    [inGroup("promote: { exec: [psql, -p, 5432] }"), 38, /item 3 is read as a number.*in quotes/],
    [withAdmin("10.2.0.05:7401"), 5, /leading zero.*Write 10\.2\.0\.5:7401/],
    [withAdmin(`"10.2.0.5:7401${NBSP}"`), 5, /no-break space \(U\+00A0\)/],
    [changed(["www.example.com", "*.example.com"]), 23, /a wildcard is not in quotes/],
    [changed(["version: 1", 'version: "010"']), 2, /is not a whole number/],
    [inTarget('interval: "5"'), 21, /write 5s or 5ms/],
    ...["1:30", "1,5s", "PT10S", "30s1m", "1m30"].map(
      (word) => [inTarget(`interval: "${word}"`), 21, /is not a duration/] as const,
    ),
    [sitesListed((site) => `      - site: ${site}`).replace("- site: b", "- name: b"), 18, /- name: a/],
    [sitesListed(() => "      - name: a"), 25, /appears twice/],
    // The place is found although the path is not what stands in the text.
    [
      sitesListed((site) => `      - name: ${site}`).replace("tcp:", "fall: 0, tcp:"),
      28,
      /sites\.b\.targets\.api\.fall: .*found 0/,
    ],
    [withName("WWW.example.com.").replace("A: 10.2.0.10", "A: x"), 30, /not a valid A record/],
  ];
  for (const [text, line, says] of rows)
    test(`${says.source} (line ${line})`, () => {
      const errors = refuse(text);
      const shown = errors.map(formatProblem).join("\n");
      assert.deepEqual(
        errors.map((error) => error.line),
        [line],
        shown,
      );
      assert.match(shown, says);
    });
});

describe("what was taken in silence for something else: a check refuses it, a start warns and reads it as before", () => {
  const rows: (readonly [text: string, line: number, says: RegExp, kept: string])[] = [
    [withUrl('"http://10.1.0.010/"'), 20, /would go to 10\.1\.0\.8.*Write 10\.1\.0\.10\./, "10.1.0.010"],
    [withUrl('"http://10.1.10/"'), 20, /is read as 10\.1\.0\.10/, "//10.1.10/"],
    [withUrl('"http://$HOST/"'), 20, /template variable/, "$HOST"],
    [withBody("matches: /ok/"), 20, /without the slashes/, '"/ok/"'],
    [withBody("json: checks.0.state, equals: up"), 20, /Write 'checks\[0\]\.state'/, "checks.0.state"],
    [withBody("json: /checks/0, equals: up"), 20, /Write 'checks\[0\]'/, "/checks/0"],
    [withBody("contains: “ok”"), 20, /typographic quotes/, "“ok”"],
    [changed(["/bin/check, ", "/bin/check, –H, "]), 21, /item 2 begins with a typographic dash/, "–H"],
    [changed(["/bin/check, ", `/bin/check,${NBSP}`]), 21, /no-break space/, `"${NBSP}10.1.0.10"`],
    [`%YAML 1.1\n---\n${changed(["version: 1", "version: 010"])}`, 1, /YAML 1\.1/, '"version":8'],
    [
      withRoute('powerdns: { zone: example.com, url: "https://h/api/v1/", secretEnv: K }'),
      38,
      /without \/api\/v1/,
      '"https://h/api/v1"',
    ],
  ];
  for (const [text, line, says, kept] of rows)
    test(says.source, () => {
      const errors = refuse(text);
      assert.deepEqual(
        errors.map((error) => error.line),
        [line],
      );
      assert.match(errors.map(formatProblem).join(), says);
      const started = parseConfig(withOneFence(text), "test.yaml", "start");
      assert.ok(started.kind === "accepted", JSON.stringify(started));
      assert.ok(JSON.stringify(started.config).includes(kept));
      assert.equal(started.warnings.find(({ message }) => message === errors[0]?.message)?.line, line);
    });

  test("an interface with its parent, as `ip link` shows it", () => {
    const text =
      "cluster: c\nsite: a\nwitnesses: { w: h:1 }\ngroups: { g: { addresses: { address: 10.5.0.9/24, interface: eth1.7@eth1 } } }\n";
    assert.match(JSON.stringify(parseAgentConfig(text, "f")), /"refused".*Write eth1\.7\./);
    assert.match(JSON.stringify(parseAgentConfig(text, "f", "start")), /"accepted".*Write eth1\.7\./);
  });

  test("each has a spelling for who means it", () => {
    for (const body of ["matches: '[/]ok/'", `json: 'checks["0"]', equals: up`, 'contains: "“ok”"'])
      accept(withBody(body));
    accept(withUrl('"http://h/odata/$metadata"'));
  });
});

test("one mistake in hundreds of places is reported a few times, and hides no other", () => {
  const names = Array.from({ length: 200 }, (_, at) => `          T${at}: { tcp: h:1 }\n`).join("");
  const errors = refuse(`${changed(["          db:", `${names}          db:`])}tls: { mode: x }\n`);
  assert.deepEqual(
    errors.slice(4).map(({ path }) => path),
    ["groups.shop.sites.a.targets.T4", "tls.mode", ""],
  );
  assert.equal(errors.at(-1)?.message, "195 more problems follow from here on");
});

test("a secret that is given as the file, as a key or as any value is not shown", () => {
  for (const secret of [
    "dGhpcy1pcy1hLW1hZGUtdXAta2V5LW9mLTMyYnl0ZXM=",
    "AbCdEf0123456789_made_up",
    "9f86d081884c7d659a2feaa0c55ad015",
  ]) {
    const texts = [
      secret,
      `TOKEN=${secret}\nOTHER=1\n`,
      `key "k" {\n\talgorithm hmac-sha256;\n\tsecret "${secret}";\n};\n`,
      `${secret}: 1\n${secret}: 2\n`,
      changed(["name: pointsman.", `name: pointsman., ${secret}`]),
      changed(["name: pointsman.", `name: pointsman., algorithm: ${secret}`]),
      changed(["secretFile: /etc/pointsman/tsig.key", `secretEnv: ${secret}`]),
      GOOD.replace(/key: .*/, `key: ${secret}`),
    ];
    for (const text of texts) assert.ok(!JSON.stringify(refuse(text)).includes(secret.slice(0, 10)), text);
  }
});

test("wildcards, and types that only some sites have, wait for log version 5", () => {
  const needs = (text: string): number => logVersionFor(accept(`${text}tls: off\n`).config);
  const noIpv6 = changed([', AAAA: "2001:db8::11"', ""]);
  const fixed = changed(["records: { ns1", 'records: { "*.gtm.example.com": { A: 10.1.0.5 }, ns1']);
  assert.deepEqual([GOOD, withName('"*.apps.example.com"'), noIpv6, fixed].map(needs), [0, 5, 5, 5]);
  assert.deepEqual(accept(noIpv6).config.groups[0]?.sites[1]?.records.at(-1), {
    name: "api.gtm.example.com",
    type: "AAAA",
    values: [],
    isAbsent: true,
  });
});

describe("the examples, saved again", () => {
  const directory = fileURLToPath(new URL("../../../examples/", import.meta.url));
  const files = readdirSync(directory, { recursive: true, encoding: "utf8" }).filter((name) =>
    /(^|\/)(pointsman|topology|agent-\w+)\.yaml$/.test(name),
  );
  const same: Readonly<Record<string, (text: string) => string>> = {
    "by Notepad": (text) => `\ufeff${text.replaceAll("\n", "\r\n")}`,
    "with the line ends of Mac OS 9": (text) => text.replaceAll("\n", "\r"),
    "converted twice, with Ctrl-Z": (text) => `${text.replaceAll("\n", "\r\r\n")}\u001a`,
    "from a web page": (text) => text.replace(/^ +|(?<=:) /gm, (blanks) => NBSP.repeat(blanks.length)),
    "with blanks at the ends of lines": (text) => text.replaceAll("\n", " \t\n"),
    "indented as a whole": (text) => text.replace(/^/gm, "    "),
    "as JSON": (text) => JSON.stringify(parse(text), null, "\t"),
    "with every value in quotes": (text) =>
      stringify(parse(text, { schema: "failsafe" }), { defaultStringType: "QUOTE_DOUBLE" }),
  };
  test("are there", () => assert.ok(files.length >= 7, files.join()));
  for (const file of files)
    test(`${file} means the same`, () => {
      const read = (text: string): unknown => {
        const result = /agent-/.test(file) ? parseAgentConfig(text, file) : parseConfig(text, file);
        assert.ok(result.kind === "accepted", JSON.stringify(result));
        return result.config;
      };
      const text = readFileSync(directory + file, "utf8");
      const usual = read(text);
      for (const [name, save] of Object.entries(same)) assert.deepEqual(read(save(text)), usual, name);
    });
});
