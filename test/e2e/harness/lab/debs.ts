/** The lab's packages. `POINTSMAN_DEB` and `POINTSMAN_OLD_DEB` name files to use instead of building them. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { removeDirectory, temporaryDirectory } from "../../../support/directories.js";
import { THIS } from "../../../upgrade/packages.js";

let deb: Buffer | undefined;

/** The .deb of this build. */
export function packagedDeb(): Buffer {
  const line = '.ci/release/deb "$0/$(npm pack --silent --ignore-scripts --pack-destination "$0")" "$0"';
  deb ??= readOrBuild(process.env["POINTSMAN_DEB"], line);
  return deb;
}

/** The .deb of the latest release. */
export function releasedDeb(): Buffer {
  return readOrBuild(process.env["POINTSMAN_OLD_DEB"], '.ci/release/old-deb "$0"');
}

/** `line` builds a package in the folder `$0`, and prints its path. */
function readOrBuild(given: string | undefined, line: string): Buffer {
  if (given !== undefined) return readFileSync(given);
  const folder = temporaryDirectory("deb");
  try {
    return readFileSync(execFileSync("sh", ["-ec", line, folder], { cwd: THIS, encoding: "utf8" }).trim());
  } finally {
    removeDirectory(folder);
  }
}
