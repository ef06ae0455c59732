/** Files and keys for the tests of `pointsman config check`. */
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { checkConfig } from "../../../src/cli/check/config.js";
import { changed } from "../../config/fixture.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";
import { freePort } from "../../support/ports.js";

/** With --witness the check contacts the server of each route, so that has to be on loopback. */
export const NAME_SERVER = `127.0.0.1:${await freePort()}`;

export const directory = temporaryDirectory("check");
chmodSync(directory, 0o755);
after(() => removeDirectory(directory));

export function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

/** A key as tsig-keygen prints it. */
export const block = (name: string, algorithm: string): string =>
  `key "${name}" {\n\talgorithm ${algorithm};\n\tsecret "${Buffer.alloc(32, 7).toString("base64")}";\n};\n`;

/** The errors of `config check --witness` with this key file. */
export const errorsWith = async (key: string, user = "root"): Promise<string> => {
  const path = file(
    "keyed.yaml",
    changed(["/etc/pointsman/tsig.key", key], ["10.0.0.53", NAME_SERVER], ["sites:", "tls: off\nsites:"]),
  );
  const { errors } = await checkConfig(path, { witness: "w-a", probeRtt: false, user });
  return errors.map(({ message }) => message).join("\n");
};

/** A configuration up to its groups. */
export const HEAD =
  "cluster: acme\nversion: 1\nwitnesses: { w: { peer: h:1, admin: h:2 } }\nsites: [a, b]\ngroups:\n";
