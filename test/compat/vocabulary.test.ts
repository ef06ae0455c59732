/**
 * Every value that a witness can send has a nearest value that each release reads.
 *
 * released-values.json gains an entry with each release: `ADDED.length` and the values of `OPEN_SETS`. Entries never
 * change.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { Metadata } from "@grpc/grpc-js";
import "../../src/client/connection.js";
import { FIRST_VALUES } from "../../src/protocol/admin/first-values.js";
import { OPEN_SETS } from "../../src/protocol/admin/open-sets.js";
import {
  ADDED,
  type AddedValue,
  nearestValue,
  readerOf,
  VOCABULARY_KEY,
} from "../../src/protocol/admin/vocabulary.js";
import { enumName } from "../../src/protocol/protobuf/codec.js";
import { RELEASES } from "../upgrade/released.js";

const ROOT = new URL("../../../", import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, ROOT), "utf8");
const PROTO = read("proto/pointsman/v1/admin.proto").replace(/\/\/.*/g, "");
const RELEASED: Record<string, { vocabulary: number | null; sets: Record<string, string> }> = JSON.parse(
  read("test/compat/released-values.json"),
);

test("every new value names its nearest earlier value", () => {
  for (const { set, values } of OPEN_SETS) {
    const known = new Set(FIRST_VALUES[set].values);
    const isStream = FIRST_VALUES[set].fallback === null;
    for (const { value, nearest } of ADDED.filter((row) => row.set === set)) {
      assert.ok(!known.has(value), `${set} has ${value} twice`);
      assert.ok(
        isStream ? nearest === null : known.has(nearest ?? ""),
        `${nearest} cannot replace ${value} in ${set}`,
      );
      known.add(value);
    }
    for (const value of values)
      assert.ok(
        known.has(value),
        `append { set: "${set}", value: "${value}", nearest: … } to ADDED in src/protocol/admin/vocabulary.ts`,
      );
  }
});

for (const version of Object.keys(RELEASES)) {
  test(`${version} gets the values that it knows unchanged, and no others`, () => {
    const { vocabulary, sets } = RELEASED[version] ?? assert.fail(`released-values.json lacks ${version}`);
    const reader = vocabulary === null ? undefined : { vocabulary };
    for (const name of Object.keys(sets))
      assert.ok(
        OPEN_SETS.some(({ set }) => set === name),
        `${name} is gone`,
      );
    for (const { set, values } of OPEN_SETS) {
      // A witness cannot tell these two apart, and 0.2.0 keeps its codes (docs/reference/client.md).
      const from = version === "0.1.0" && set === "REFUSAL_CODE" ? RELEASED["0.2.0"]?.sets : sets;
      const known = from?.[set]?.split(" ");
      if (known === undefined) continue;
      for (const value of known) assert.equal(nearestValue(set, value, reader), value);
      for (const value of reader === undefined ? [...values, "undeclared"] : values) {
        const sent = nearestValue(set, value, reader);
        assert.ok(sent === null || known.includes(sent), `${version} cannot read ${sent} in ${set}`);
      }
    }
  });
}

test("the codecs cover every enum value and oneof case of admin.proto", () => {
  const inProto = PROTO.match(/\b[A-Z][A-Z0-9_]+(?<!_UNSPECIFIED)(?= = \d)/g);
  const inCodecs = OPEN_SETS.flatMap(({ values, prefix }) =>
    prefix === undefined ? [] : values.map((value) => enumName(value, prefix)),
  );
  assert.deepEqual(new Set(inProto), new Set(inCodecs));
  const oneofs = [...PROTO.matchAll(/oneof (\w+) \{([^}]*)/g)].map(([, name, body]) => [
    name,
    body?.match(/\w+(?= =)/g),
  ]);
  assert.deepEqual(Object.fromEntries(oneofs), {
    chunk: OPEN_SETS.find(({ set }) => set === "BACKUP_CHUNK")?.values,
    event: OPEN_SETS.find(({ set }) => set === "WATCH_EVENT")?.values,
    // This one cannot grow: 0.2.0 takes any other outcome of an exercise for success.
    outcome: ["index", "refused"],
  });
});

test("no answer uses a strict codec", () => {
  const strict = readdirSync(new URL("src/protocol/admin", ROOT))
    .filter((file) => file !== "requests.ts" && file !== "open-sets.ts")
    .flatMap(
      (file) =>
        read(`src/protocol/admin/${file}`).match(/\b(oneOf|choice|union)[(<][^)]*|\brefusalCode\b/g) ?? [],
    );
  // The request of AdoptConfig.
  assert.deepEqual(strict, ['oneOf(SOURCES, "CONFIG_SOURCE"']);
});

test("a value is replaced step by step until the client knows it", () => {
  const added: AddedValue[] = [
    { set: "AUDIT_KIND", value: "pause", nearest: "hold" },
    { set: "WATCH_EVENT", value: "tick", nearest: null },
    { set: "AUDIT_KIND", value: "freeze", nearest: "pause" },
  ];
  const sentTo = (stated: string | null) => {
    const metadata = new Metadata();
    if (stated !== null) metadata.set(VOCABULARY_KEY, stated);
    return added.map(({ set, value }) => nearestValue(set, value, readerOf(metadata), added));
  };
  for (const stated of [null, "0", "", "-1", "1e3", "many"])
    assert.deepEqual(sentTo(stated), ["hold", null, "hold"]);
  assert.deepEqual(sentTo("1"), ["pause", null, "pause"]);
  assert.deepEqual(sentTo("2"), ["pause", "tick", "pause"]);
  for (const stated of ["3", "4", "all"]) assert.deepEqual(sentTo(stated), ["pause", "tick", "freeze"]);
});
