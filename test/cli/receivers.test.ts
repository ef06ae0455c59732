/** `notify add` and `config allow`, as far as they need no cluster. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { needsOf, renderNeeds } from "../../src/cli/config/needs.js";
import { receiverOf } from "../../src/cli/config/receivers.js";
import { LOCAL_FILE } from "../../src/cli/setup/options.js";
import { Allowance } from "../../src/io/allow/allowance.js";
import { usesIn } from "../../src/io/allow/uses.js";
import { WEBHOOK_FORMATS } from "../../src/kinds/notifiers/webhook/spec.js";
import { accept, GOOD } from "../config/fixture.js";
import { folder } from "./setup-fixture.js";

const OPTIONS = { name: "team", replace: false, by: "anna" };

test("each chat and pager needs the same one command on every witness that forbids its secret", () => {
  const allowance = new Allowance(null, usesIn(accept(GOOD).config), LOCAL_FILE);
  for (const kind of WEBHOOK_FORMATS.filter((format) => format !== "json")) {
    const team = receiverOf(kind, kind === "telegram" ? ["-100123"] : [], OPTIONS);
    const document = `${GOOD}notify: ${JSON.stringify({ team })}\n`;
    const results = usesIn(accept(document).config)
      .filter((use) => use.kind === "secret")
      .filter((use) => allowance.refusalOf(use) !== null)
      .flatMap(({ place }) =>
        ["w-a", "w-c"].map((witness) => ({
          witness,
          outcome: "forbidden" as const,
          text: "",
          secrets: [place],
        })),
      );
    assert.match(
      renderNeeds(needsOf(document, { items: [{ subject: "", blocks: true, results }] })),
      /^On w-a and w-c, as root:\n {2}pointsman config allow \/etc\/pointsman\/team\.(url|key --to https:\S+)\nThat/,
    );
  }
});

test("a secret on the command line is refused, and not repeated", () => {
  for (const [kind, word] of [
    ["slack", "https://chat.example.test/hush"],
    ["pagerduty", "hush"],
    ["telegram", "123:hush"],
    ["webhook", "https://example.test/in?sig=hush"],
    ["webhook", "https://me:hush@example.test/in"],
    ["webhook", "https://example.test/hush/T0A1/B0B2/x9Yk3LmN8pQr2StU5vWx7Zab"],
    ["webhook", "https://example.test/hush/56e485f0-1444-4ce7-9e9f-8deaf6ef00ba"],
  ] as const) {
    assert.throws(() => receiverOf(kind, [word], OPTIONS), /^CliError(?!.*hush)/);
    assert.throws(() => receiverOf("slack", [], { ...OPTIONS, secretFile: word }), /^CliError(?!.*hush)/);
  }
});

test("config allow lists a secret once, and never leaves a local file that the witness would refuse", async (t) => {
  const { at, run, read } = folder(t);
  writeFileSync(at("key"), "kept");
  const allow = `config allow ${at("key")} --local local.yaml --to`;
  await run(`${allow} https://example.test`);
  const first = read("local.yaml");
  assert.match(
    first,
    /^allow:\n {2}secrets:\n {4}- \{ secretFile: .*key, to: \[ https:\/\/example.test \] \}\n$/,
  );
  await run(`${allow} https://example.test/`);
  assert.match(await run(`${allow} https://example.test/path`, 78), /not a destination/);
  assert.deepEqual([read("local.yaml"), read("key")], [first, "kept"]);
  for (const before of [
    "# empty\n",
    "allow: { programs: /hooks }\n",
    "allow: { secrets: { secretEnv: KEY } }\n",
  ]) {
    writeFileSync(at("local.yaml"), before);
    await run(`${allow} mail.example.test:587`);
    assert.match(read("local.yaml"), /(empty|hooks|KEY).*:587/s);
  }
});
