/**
 * The lab's packages. Each is built once for all test files, and again when what goes into it has changed.
 * `POINTSMAN_DEB` and `POINTSMAN_OLD_DEB` name files to use instead.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { pack, THIS } from "../../../upgrade/packages.js";
import { LATEST, type Released } from "../../../upgrade/released.js";

/** Holds the newest package of each kind. `npm ci` empties it. */
const CACHE = join(THIS, "node_modules/.cache/pointsman-debs");

/** Prints the package `$0-$1.deb`. If that is missing, the other words build it in the folder that they are given. */
const PRINT_OR_BUILD = `kept=$0-$1.deb
shift
if [ ! -e "$kept" ]; then
  rm -rf "$0"-*
  mkdir "$0-unfinished"
  built=$("$@" "$0-unfinished")
  mv "$built" "$kept"
  rm -r "$0-unfinished"
fi
cat "$kept"`;

const PACK_AND_BUILD =
  '.ci/release/deb "$0/$(npm pack --ignore-scripts --silent --pack-destination "$0" | tail -n 1)" "$0"';

let deb: Buffer | undefined;

/** The .deb of this build. */
export function packagedDeb(): Buffer {
  const given = process.env["POINTSMAN_DEB"];
  deb ??= given === undefined ? debOfCheckout() : readFileSync(given);
  return deb;
}

/** The .deb of a release. */
export function releasedDeb(release: Released = LATEST): Buffer {
  const given = process.env["POINTSMAN_OLD_DEB"];
  if (given !== undefined && release === LATEST) return readFileSync(given);
  const build = ["sh", "-c", `.ci/release/old-deb "$0" ${release.version}`];
  return cached(release.version, release.commit, build);
}

function debOfCheckout(): Buffer {
  // Nobody edits the checkout of a long run, so it need not be packed to see whether it has changed.
  const commit = process.env["LONG_COMMIT"];
  if (commit !== undefined) return cached("checkout", commit, ["sh", "-ec", PACK_AND_BUILD]);
  const folder = temporaryDirectory("deb");
  try {
    // npm packs the same files into the same bytes.
    const packed = pack(THIS, folder);
    const line = 'cat "$0" package-lock.json; find .ci/release -type f | sort | xargs cat';
    const inputs = execFileSync("sh", ["-ec", line, packed], { cwd: THIS, maxBuffer: 1 << 30 });
    return cached("checkout", createHash("sha256").update(inputs).digest("hex"), [".ci/release/deb", packed]);
  } finally {
    removeDirectory(folder);
  }
}

/** One lock covers all kinds, because their builds download to the same files. */
function cached(kind: string, key: string, build: readonly string[]): Buffer {
  mkdirSync(CACHE, { recursive: true });
  const words = [CACHE, "sh", "-ec", PRINT_OR_BUILD, join(CACHE, kind), key, ...build];
  return execFileSync("flock", words, { cwd: THIS, maxBuffer: 1 << 30 });
}
