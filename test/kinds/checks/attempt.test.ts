/**
 * What is thrown while a target's answer is handled ends that attempt, and the process knows nothing of it.
 */
import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { describe, test } from "node:test";
import type { ProbeResult } from "../../../src/core/model/observation.js";
import { type Attempt, attempt } from "../../../src/kinds/checks/attempt.js";

function run(start: (self: Attempt) => void | Promise<void>): Promise<ProbeResult> {
  const { signal } = new AbortController();
  return attempt({ where: "10.1.0.10:80", timeoutMs: 60_000, signal, stage: () => "nothing" }, start);
}

const broken = (text: string) => ({ kind: "failed", text: `cannot probe 10.1.0.10:80: ${text}` });

describe("whatever is thrown", () => {
  const emitter = new EventEmitter();
  const fail = (): never => {
    throw new RangeError("Maximum call stack size exceeded");
  };
  const places: Readonly<Record<string, (self: Attempt) => void | Promise<void>>> = {
    "at the start": fail,
    "after something was waited for": async () => {
      await Promise.resolve();
      fail();
    },
    "in an event": (self) => {
      self.on(emitter, "answer", fail);
      setImmediate(() => emitter.emit("answer"));
    },
    "by the judge of the answer": (self) => {
      self.end(Promise.reject(new RangeError("Maximum call stack size exceeded")));
    },
  };
  for (const [place, start] of Object.entries(places)) {
    test(`${place} ends the attempt and names the target`, async () => {
      assert.deepEqual(await run(start), broken("Maximum call stack size exceeded"));
    });
  }

  test("by what tears an attempt down changes nothing", async () => {
    const good = { kind: "ok", rttMs: 1, text: "it answered" } as const;
    const result = await run((self) => {
      self.onEnd(fail);
      self.end(good);
    });
    assert.deepEqual(result, good);
  });
});

test("no probe listens past its attempt", () => {
  const room = new URL("../../../../src/kinds/checks/", import.meta.url);
  for (const file of readdirSync(room, { recursive: true, encoding: "utf8" })) {
    if (!file.endsWith(".ts") || file === "attempt.ts") continue;
    const found = readFileSync(new URL(file, room), "utf8").match(
      /^.*(?<!\bself)\.(on|once|addListener)\(.*$/m,
    );
    assert.equal(found?.[0], undefined, `${file} must use the attempt's own \`on\``);
  }
});
