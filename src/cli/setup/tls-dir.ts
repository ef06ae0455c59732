/** Where `invite` and `tls` look for the certificate authority. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { Option } from "commander";
import { usualIdentityPath } from "../../client/settings.js";
import type { AskOptions } from "../request/options.js";
import { ETC, TLS_FOLDER } from "./options.js";

export function dirOption(): Option {
  const installed = join(ETC, TLS_FOLDER);
  return new Option("--dir <folder>", "the folder with the certificate authority").default(
    !existsSync(TLS_FOLDER) && existsSync(installed) ? installed : TLS_FOLDER,
    `${TLS_FOLDER}, or else ${installed}`,
  );
}

/** Root needs no login at the local socket, but does at the other witnesses: it gets the folder's first admin's. */
export function withFolderLogin(options: AskOptions, folder: string = dirOption().defaultValue): AskOptions {
  const { address, identity, tokenFile } = options;
  if (identity || tokenFile || !address[0]?.startsWith("unix:") || existsSync(usualIdentityPath()))
    return options;
  try {
    const file = readdirSync(folder).find((name) => /^admin-.*\.pem$/.test(name));
    return file === undefined ? options : { ...options, identity: join(folder, file) };
  } catch {
    return options;
  }
}
