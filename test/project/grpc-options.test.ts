/** grpc-js ignores an option that it does not know, although gRPC's documentation lists it. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";

/** The files below the folder whose names end so, as one text. */
function textOf(folder: string, ending: string): string {
  const root = new URL(`../../../${folder}/`, import.meta.url);
  return readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(ending))
    .map((file) => readFileSync(new URL(file, root), "utf8"))
    .join("\n");
}

test("grpc-js reads every option that it is given", () => {
  const library = textOf("node_modules/@grpc/grpc-js/build/src", ".js");
  const options = textOf("src", ".ts").match(/(?<=")grpc\.\w+(?=":)/g) ?? [];
  assert.ok(options.length > 0);
  assert.deepEqual(
    options.filter((option) => !library.includes(option)),
    [],
  );
});
