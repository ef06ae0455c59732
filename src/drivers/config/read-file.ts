/** Reads a configuration file as text. */
import { isUtf8 } from "node:buffer";
import { readFile, stat } from "node:fs/promises";
import { DOCUMENT_BYTES_MAX } from "../limits/files.js";
import { type ConfigProblem, TOO_LONG_REMEDY } from "./problem.js";

/** The text of a configuration file, or why there is none to read. Never rejects. */
export async function readConfigText(path: string): Promise<string | ConfigProblem> {
  let bytes: Buffer;
  try {
    const info = await stat(path);
    // Devices and pipes may never end.
    if (!info.isFile())
      return refusedFile(path, "is not a regular file", "Give the path of the configuration file.");
    if (info.size > DOCUMENT_BYTES_MAX) {
      const message = `is ${info.size} bytes long, more than ${DOCUMENT_BYTES_MAX} (1 MiB)`;
      return refusedFile(path, message, TOO_LONG_REMEDY);
    }
    bytes = await readFile(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? String(error);
    const [message, remedy] = READ_ERRORS[code] ?? [
      `cannot be read (${code})`,
      "Check path and permissions.",
    ];
    return refusedFile(path, message, remedy);
  }
  if (!isUtf8(bytes)) return refusedFile(path, "is not UTF-8", "Save it as UTF-8.");
  return bytes.toString("utf8");
}

const READ_ERRORS: Record<string, readonly [string, string]> = {
  ENOENT: ["does not exist", "Give the path of a file that is there."],
  EACCES: ["may not be read by this user", "Check its owner and mode."],
};

function refusedFile(file: string, message: string, remedy: string): ConfigProblem {
  return { code: "unreadable", file, line: 0, column: 0, path: "", message, remedy, value: null };
}
