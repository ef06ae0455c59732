/**
 * Runs inside a witness or an agent, before the program. The log is written synchronously, so waiting in that write
 * stops the process exactly there. The file TEST_BARRIER has the line's pattern, for as long as the barrier stands.
 */
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";

const FILE = process.env["TEST_BARRIER"] ?? "";
const { writeSync } = fs;

function isBarred(line: string): boolean {
  try {
    return new RegExp(fs.readFileSync(FILE, "utf8")).test(line);
  } catch {
    return false;
  }
}

function hold(line: string): void {
  fs.writeFileSync(`${FILE}.reached`, "");
  const nap = new Int32Array(new SharedArrayBuffer(4));
  while (isBarred(line)) Atomics.wait(nap, 0, 0, 2);
}

fs.writeSync = (
  ...words: [fd: number, text: string | NodeJS.ArrayBufferView, ...rest: unknown[]]
): number => {
  const written: number = Reflect.apply(writeSync, fs, words);
  const [fd, text] = words;
  if ((fd === 1 || fd === 2) && isBarred(String(text))) hold(String(text));
  return written;
};
syncBuiltinESMExports();
