/** An empty working directory for the tests of `pointsman init` and `pointsman tls`. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { removeDirectory, temporaryDirectory } from "../support/directories.js";
import { run as runCommand, start } from "./command.js";

/** Contacts nothing. */
export const FILES =
  "--cluster shop --admin anna --despite-checks --witnesses 10.1.0.5,2001:db8::5,cloud.example.net";
export const SITES = "--serving 10.1.0.10 --standby 10.2.0.10";
export const FOR_ADDRESS = `init 10.50.0.10/24 ${FILES} ${SITES} --check 8080`;
export const FOR_NAME = `init www.example.com ${FILES} ${SITES} --check 8080 --name-server 10.0.0.53`;
/** Needs no DNS key. */
export const FOR_OWN_ZONE = FOR_NAME.replace("10.0.0.53", "witnesses");

/** Moves this process into an empty folder until the test ends. */
export function folder(t: TestContext) {
  const previous = process.cwd();
  const cwd = temporaryDirectory("setup");
  process.chdir(cwd);
  t.after(() => {
    process.chdir(previous);
    removeDirectory(cwd);
  });
  const at = (path: string): string => join(cwd, path);
  /** A command that reads its standard input needs `input`, and is spawned. */
  const run = async (line: string, exit = 0, input?: string): Promise<string> => {
    const args = line.split(" ");
    const ended = await (input === undefined ? runCommand(args) : start(args, {}, input).done);
    assert.equal(ended.exit, exit, ended.stderr);
    return exit === 0 ? ended.stdout : ended.stderr;
  };
  return { at, run, read: (path: string): string => readFileSync(at(path), "utf8") };
}
