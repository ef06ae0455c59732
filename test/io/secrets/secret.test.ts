/**
 * Secrets: fetched from files and environment, refused when mangled, and never shown.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { resolveSecret, SecretError } from "../../../src/io/secrets/secret.js";
import { DATABASE_CONFIGS } from "../../../src/kinds/databases/configs.js";
import { passwordCautions } from "../../../src/kinds/databases/password.js";
import type { SecretRef } from "../../../src/kinds/spec.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";

const bytes = Buffer.from("0123456789abcdef0123456789abcdef");
const secret = bytes.toString("base64");

describe("a secret", () => {
  let directory = "";
  before(async () => {
    directory = temporaryDirectory("secret");
  });
  after(() => removeDirectory(directory));

  const inFile = async (content: string | Buffer, mode = 0o600): Promise<SecretRef> => {
    const path = join(directory, "key");
    await writeFile(path, content);
    await chmod(path, mode);
    return { kind: "file", path };
  };

  const refusal = async (ref: SecretRef, env: NodeJS.ProcessEnv = {}): Promise<SecretError> => {
    try {
      await resolveSecret(ref, env);
    } catch (error) {
      assert.ok(error instanceof SecretError);
      assert.equal(error.cause, undefined);
      return error;
    }
    assert.fail("the secret was accepted");
  };

  test("a password keeps its spaces, but not what a Windows editor adds", async () => {
    const found = await resolveSecret(await inFile("\uFEFF open sesame \r\n"), {}, "password");
    assert.equal(found.bytes.toString(), " open sesame ");
  });

  test("blank lines around a password are ignored, but a second line and UTF-16 are refused", async () => {
    const read = async (content: string | Buffer) => resolveSecret(await inFile(content), {}, "password");
    for (const text of ["sä m=e\n\n", "sä m=e\r\n \r\n", "\uFEFF\nsä m=e\r"]) {
      const { bytes, doubt } = await read(text);
      assert.deepEqual([bytes.toString(), doubt], ["sä m=e", null]);
    }
    await assert.rejects(read("open\n\nsesame\n"), /one line/);
    await assert.rejects(read("\n\n"), /one line/);
    await assert.rejects(read(Buffer.from("sesame\n", "utf16le")), /UTF-16/);
  });

  test("a password that looks like a mistake keeps its value, and a database's caution does not show it", async () => {
    const { schema, build } = DATABASE_CONFIGS.mariadb;
    const hosts = { a: "127.0.0.1:1", b: "127.0.0.1:2" };
    const config = build(schema.parse({ data: directory, hosts, secretFile: join(directory, "key") }));
    for (const [text, reason] of [
      ["sesame ", /a space/],
      [" ", /a space/],
      ['"sesame"', /quotes/],
      ["DB_PASSWORD=sesame", /NAME=/],
      ["password = sesame", /name of a setting/],
      [`\${SESAME}`, /template/],
      ["sesameä", /not UTF-8/],
    ] as const) {
      const found = await resolveSecret(await inFile(Buffer.from(`${text}\n`, "latin1")), {}, "password");
      assert.equal(found.bytes.toString(), text.replace("ä", "\uFFFD"));
      const [caution] = await passwordCautions(config);
      assert.equal(caution?.code, "database_caution");
      assert.match(caution.message, reason);
      assert.doesNotMatch(caution.message, /sesame/i);
    }
  });

  test("comes from a file, with or without a line end, and from the environment", async () => {
    assert.deepEqual((await resolveSecret(await inFile(secret))).bytes, bytes);
    assert.deepEqual((await resolveSecret(await inFile(`${secret}\n`))).bytes, bytes);
    assert.deepEqual((await resolveSecret({ kind: "env", name: "K" }, { K: ` ${secret} ` })).bytes, bytes);
  });

  test("is found in the whole output of tsig-keygen, and nowhere else in a text", async () => {
    const block = `key "pointsman" {\n\talgorithm hmac-sha256;\n\tsecret "${secret}";\n};\n`;
    assert.deepEqual((await resolveSecret(await inFile(block))).bytes, bytes);
    for (const wrong of [
      `${block}${block}`,
      `# old\n${block}`,
      `secret "${secret}";`,
      block.replace(secret, ""),
    ])
      assert.equal((await refusal(await inFile(wrong))).code, "secret_malformed", wrong);
  });

  test("is found in what other tools print, in quotes, and in lines that were broken", async () => {
    const printed = [
      `"${secret}"`,
      `"${secret}";\r\n`,
      `# hmac-sha256:k:${secret}\nkey:\n  - id: k\n    algorithm: hmac-sha256\n    secret: ${secret}\n`,
      `Create new TSIG key k hmac-sha256 ${secret}\n`,
      `k. hmac-sha256. ${secret}\n`,
      `hmac-sha256:k:${secret}`,
    ];
    for (const text of printed)
      assert.deepEqual((await resolveSecret(await inFile(text))).bytes, bytes, text);
    const long = Buffer.concat([bytes, bytes]);
    assert.deepEqual(
      (await resolveSecret(await inFile(long.toString("base64").replace(/.{64}/, "$&\n")))).bytes,
      long,
    );
  });

  test("that is a token is refused by a check in quotes, with a name before it, or as a template variable", async () => {
    const token = (text: string) => resolveSecret({ kind: "env", name: "K" }, { K: text }, "text");
    for (const text of ["made-up-token==\n", "made-up-token=="])
      assert.equal(String((await token(text)).bytes), "made-up-token==");
    for (const [text, says] of [
      ["CLOUDFLARE_API_TOKEN=made-up-token", /without NAME=$/],
      ['"made-up-token"\n', /has quotes around it/],
      ["Bearer made-up-token", /the token alone$/],
      ["<API_TOKEN>", /template variable/],
      ["$(vault read token)", /template variable/],
      ["{% include token %}", /template variable/],
      ["m\0a\0d\0e\0", /UTF-16/],
    ] as const)
      await assert.rejects(
        token(text),
        ({ message }: Error) => says.test(message) && !message.includes("made-up"),
      );
  });

  test("that is a token and looks like a mistake is used as it is by a running witness", async () => {
    const odd = [
      "API_KEY=made-up",
      "TOKEN=made-up",
      '"made-up"',
      "'made-up'",
      "<made-up>",
      "$MADE_UP_KEY",
      "{{made-up}}",
    ];
    for (const text of odd)
      for (const ref of [await inFile(`${text}\n`), { kind: "env", name: "K" } as const]) {
        const used = await resolveSecret(ref, { K: text }, "text", "start");
        assert.equal(String(used.bytes), text);
        assert.match(used.doubt ?? "", /is used as it is, although it /);
        assert.doesNotMatch(used.doubt ?? "", /made.up/i);
      }
    assert.equal((await resolveSecret(await inFile("made-up-token"), {}, "text", "start")).doubt, null);
    await assert.rejects(
      resolveSecret(await inFile("Bearer made-up"), {}, "text", "start"),
      /the token alone$/,
    );
  });

  test("is found in a block of BIND whatever the key's name", async () => {
    for (const name of ["k", '"k"', '""', '"a\\"b"'])
      assert.deepEqual(
        (await resolveSecret(await inFile(`key ${name} { secret "${secret}"; };`))).bytes,
        bytes,
        name,
      );
  });

  test("in a file that everybody may read is given, with a warning", async () => {
    assert.equal((await resolveSecret(await inFile(secret, 0o640))).warning, null);
    const { warning } = await resolveSecret(await inFile(secret, 0o644));
    assert.match(warning ?? "", /chmod 600/);
    assert.ok(!warning?.includes(secret));
  });

  test("that is no base64 is refused instead of silently shortened, and never repeated", async () => {
    const wrong = [
      "not base64 at all!",
      `${secret.slice(0, -1)}*`,
      `key ${secret}`,
      "",
      "====",
      `${secret}x`,
    ];
    for (const content of wrong) {
      const error = await refusal(await inFile(content));
      assert.equal(error.code, "secret_malformed", content);
      assert.ok(content === "" || !error.message.includes(content), error.message);
    }
    const error = await refusal({ kind: "env", name: "K" }, { K: "hunter2!" });
    assert.equal(error.code, "secret_malformed");
    assert.ok(!`${error.stack}`.includes("hunter2"));
  });

  test("of less than 16 bytes is refused", async () => {
    assert.equal((await refusal(await inFile("aGVsbG8="))).code, "secret_malformed");
  });

  test("that is not there is refused with the place and the remedy", async () => {
    const error = await refusal({ kind: "file", path: join(directory, "absent") });
    assert.equal(error.code, "secret_unreadable");
    assert.match(error.message, /absent.*ENOENT/);
    assert.equal((await refusal({ kind: "env", name: "K" })).code, "secret_missing");
    assert.equal((await refusal({ kind: "file", path: directory })).code, "secret_unreadable");
    assert.equal((await refusal(await inFile("A".repeat(5000)))).code, "secret_malformed");
  });

  test("in a FIFO that nobody writes to is refused and does not hang", async () => {
    const path = join(directory, "fifo");
    execFileSync("mkfifo", [path]);
    assert.equal((await refusal({ kind: "file", path })).code, "secret_unreadable");
  });
});
