/**
 * Files that released builds wrote, stored in `samples/`, open whole in this one: equal identity, log, state and
 * epochs.
 */

import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { scratchDirectory } from "../support/directories.js";
import { SAMPLE_PARTS } from "./contents.js";
import { THIS } from "./packages.js";
import { RELEASES, samplesOf } from "./released.js";
import { withoutTexts } from "./without-texts.js";

const TAR_BLOCK = 512;

/** Unpacks a .tgz of directories and files with short names. `npm test` cannot rely on the tar program. */
function unpack(archive: string, directory: string): void {
  let rest = gunzipSync(readFileSync(archive));
  const field = (from: number, to: number): string => rest.toString("utf8", from, to).split("\0")[0] ?? "";
  for (let name = field(0, 100); name !== ""; name = field(0, 100)) {
    const size = Number.parseInt(field(124, 136), 8);
    if (name.endsWith("/")) mkdirSync(join(directory, name), { recursive: true });
    else writeFileSync(join(directory, name), rest.subarray(TAR_BLOCK, TAR_BLOCK + size));
    rest = rest.subarray(TAR_BLOCK * (1 + Math.ceil(size / TAR_BLOCK)));
  }
}

/** Only a witness's `state` is derived by this build. What is on disk is compared with its texts. */
function comparable(contents: unknown): unknown {
  const { state, diskId } = contents as { state?: unknown; diskId?: unknown };
  return diskId === undefined ? contents : { ...(contents as object), state: withoutTexts(state) };
}

for (const release of Object.values(RELEASES)) {
  test(`the files that ${release.version} wrote open whole`, async (t) => {
    assert.ok(existsSync(samplesOf(release)), "the release has no samples: npm run golden -- samples");
    const directory = scratchDirectory(t, "samples");
    unpack(samplesOf(release), directory);
    const contents = Object.entries(
      JSON.parse(readFileSync(join(directory, "contents.json"), "utf8")) as object,
    );
    assert.ok(contents.length >= 4);
    for (const [part, expected] of contents) {
      const { path, read } = SAMPLE_PARTS[part as keyof typeof SAMPLE_PARTS];
      assert.deepEqual(comparable(await read(THIS, join(directory, path))), comparable(expected));
      // Opening may rewrite files.
      assert.deepEqual(comparable(await read(THIS, join(directory, path))), comparable(expected));
    }
  });
}
