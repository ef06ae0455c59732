/** Answers are decoded so that a later release can add values; requests are decoded strictly. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { AdminClient } from "../../src/index.js";
import { ENUM_NAMES } from "../../src/protocol/admin/open-sets.js";
import { startNewerWitness } from "./newer-witness.js";

const ROOT = new URL("../../../", import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");

test("the codecs cover every enum value of admin.proto", () => {
  const proto = read("proto/pointsman/v1/admin.proto").replace(/\/\/.*/g, "");
  assert.deepEqual(new Set(proto.match(/\b[A-Z][A-Z0-9_]+(?<!_UNSPECIFIED)(?= = \d)/g)), ENUM_NAMES);
});

test("no answer uses a strict codec", () => {
  const strict = readdirSync(new URL("src/protocol/admin", ROOT))
    .filter((file) => file !== "requests.ts" && file !== "open-sets.ts")
    .flatMap(
      (file) =>
        read(`src/protocol/admin/${file}`).match(/\b(oneOf|choice|union)[(<][^)]*|\brefusalCode\b/g) ?? [],
    );
  assert.deepEqual(strict, []);
});

test("AdminClient passes an unknown role and code through", async (t) => {
  const { port } = await startNewerWitness(t);
  const client = new AdminClient({ address: port, identity: "none", timeoutMs: 60_000 });
  assert.equal((await client.listAccess()).tokens[0]?.role, "future_role");
  await assert.rejects(client.members(), { code: "future_code", kind: "unknown" });
});
