/**
 * Runs inside a witness or an agent, before the program. The log is written synchronously, so waiting in that write
 * stops the process exactly there. So does waiting before it writes to a socket or pipe, or starts a program. The files
 * TEST_BARRIER.log and TEST_BARRIER.send have a pattern each, for as long as that barrier stands.
 */
import childProcess from "node:child_process";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { Socket } from "node:net";

const LOG = `${process.env["TEST_BARRIER"]}.log`;
const SEND = `${process.env["TEST_BARRIER"]}.send`;
const { writeSync } = fs;
const { spawn } = childProcess;

function isBarred(file: string, text: unknown): boolean {
  try {
    return fs.existsSync(file) && new RegExp(fs.readFileSync(file, "utf8")).test(String(text));
  } catch {
    return false;
  }
}

function holdIfBarred(file: string, text: unknown): void {
  if (!isBarred(file, text)) return;
  fs.writeFileSync(`${file}.reached`, "");
  const nap = new Int32Array(new SharedArrayBuffer(4));
  while (isBarred(file, text)) Atomics.wait(nap, 0, 0, 2);
}

fs.writeSync = (
  ...words: [fd: number, text: string | NodeJS.ArrayBufferView, ...rest: unknown[]]
): number => {
  const written: number = Reflect.apply(writeSync, fs, words);
  const [fd, text] = words;
  if (fd === 1 || fd === 2) holdIfBarred(LOG, text);
  return written;
};

for (const method of ["write", "end"] as const) {
  const send = Socket.prototype[method];
  Socket.prototype[method] = function (this: Socket, ...words: unknown[]) {
    holdIfBarred(SEND, words[0]);
    return Reflect.apply(send, this, words);
  };
}

childProcess.spawn = ((...words: unknown[]) => {
  const [program, args] = words;
  holdIfBarred(SEND, [program, ...(Array.isArray(args) ? args : [])].join(" "));
  return Reflect.apply(spawn, childProcess, words);
}) as typeof spawn;
syncBuiltinESMExports();
