/** Where `invite` and `tls` look for the certificate authority. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { Option } from "commander";
import { ETC, TLS_FOLDER } from "./options.js";

export function dirOption(): Option {
  const installed = join(ETC, TLS_FOLDER);
  return new Option("--dir <folder>", "the folder with the certificate authority").default(
    !existsSync(TLS_FOLDER) && existsSync(installed) ? installed : TLS_FOLDER,
    `${TLS_FOLDER}, or else ${installed}`,
  );
}
