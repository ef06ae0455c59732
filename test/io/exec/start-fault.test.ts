/**
 * Why a program cannot be started, held against what the system does with the same file.
 */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { commandAsList } from "../../../src/io/exec/command-as-list.js";
import { baseEnvironment, runCommand } from "../../../src/io/exec/run-command.js";
import { startFault } from "../../../src/io/exec/start-fault.js";
import { removeDirectory, temporaryDirectory } from "../../support/directories.js";

describe("a program", () => {
  let directory = "";
  before(() => {
    directory = temporaryDirectory("start-fault");
  });
  after(() => removeDirectory(directory));

  const write = (name: string, text: string, mode = 0o755): string => {
    const path = join(directory, name);
    writeFileSync(path, text);
    chmodSync(path, mode);
    return path;
  };
  const told = async (program: string): Promise<string> => {
    const fault = await startFault(program);
    return fault === null ? "" : `${fault.message}: ${fault.remedy}`;
  };
  const exitCode = async (program: string): Promise<number | string | null> => {
    const result = await runCommand({ command: [program], env: baseEnvironment(), timeoutMs: 20_000 });
    return result.spawnError?.code ?? result.exitCode;
  };

  const scripts: readonly (readonly [string, string, RegExp])[] = [
    ["windows", "#!/bin/sh\r\nexit 0\r\n", /Windows line ends.*sed -i/],
    ["windows-option", "#!/bin/sh -e\r\nexit 0\r\n", /Windows line ends/],
    ["windows-env", "#!/usr/bin/env sh\r\nexit 0\r\n", /Windows line ends/],
    ["removed", "#!/usr/bin/python1.5\n", /needs an interpreter.*python1\.5 does not exist/],
    ["env-removed", "#!/usr/bin/env python1.5\n", /needs an interpreter.*python1\.5 was not found in PATH/],
    ["env-arguments", "#!/usr/bin/env sh -e\n", /write #!\/usr\/bin\/env -S sh -e/],
  ];
  for (const [name, text, expected] of scripts) {
    test(`a faulty script is reported before it fails: ${JSON.stringify(text)}`, async () => {
      const path = write(name, text);
      assert.notEqual(await exitCode(path), 0, "the system runs it");
      assert.match(await told(path), expected);
    });
  }

  const good: readonly (readonly [string, string])[] = [
    ["plain", "#!/bin/sh\nexit 0\n"],
    ["blank", "#! /bin/sh -e\nexit 0\n"],
    ["env", "#!/usr/bin/env sh\nexit 0\n"],
    ["env-split", "#!/usr/bin/env -S A=b sh -e\nexit 0\n"],
    ["no-interpreter", "exit 0\n"],
    ["with a blank", "#!/bin/sh\nexit 0\n"],
  ];
  for (const [name, text] of good) {
    test(`nothing is said of one that works: ${JSON.stringify(text)} (${name})`, async () => {
      const path = write(name, text);
      assert.equal(await exitCode(path), 0);
      assert.equal(await told(path), "");
    });
  }

  test("what is absent, a directory, or not to be run says so", async () => {
    assert.match(await told(join(directory, "absent")), /absent does not exist: install it/);
    assert.match(await told("no-such-program-anywhere"), /was not found in PATH/);
    assert.match(await told(directory), /is a directory/);
    assert.match(await told(write("data", "#!/bin/sh\n", 0o644)), /may not be run by this user.*chmod 755/);
    assert.equal(await told("sh"), "");
  });

  test("one whose arguments are in its name is reported with the right list", async () => {
    assert.match(
      await told("/usr/local/bin/power-off-site --now"),
      /in one word with its arguments: write \[\/usr\/local\/bin\/power-off-site, --now\]$/,
    );
  });

  test("a program in a directory with a blank is found", async () => {
    mkdirSync(join(directory, "my tools"));
    assert.equal(await told(write("my tools/hook", "#!/bin/sh\n")), "");
  });
});

test("a command in one word is distinguished from a path with a blank, and never with a secret", () => {
  const lists: readonly (readonly [string, string | null])[] = [
    ["/bin/hook --now", "[/bin/hook, --now]"],
    ["ipmitool power off", "[ipmitool, power, off]"],
    ["curl http://x/a", '[curl, "http://x/a"]'],
    ["sh -c 'exit 0'", '[sh, -c, "exit 0"]'],
    ["/bin/hook 5 true", '[/bin/hook, "5", "true"]'],
    ["/bin/hook --token=abc", "[/bin/hook, ARGUMENT, ...]"],
    ["/opt/my tools/hook", null],
    ["/bin/hook", null],
  ];
  for (const [program, list] of lists) assert.equal(commandAsList(program), list, program);
});
