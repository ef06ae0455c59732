/** A configuration that cannot be read says nothing about where the server listens. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findExposures } from "../../../src/kinds/databases/exposure.js";

const failing = (code: string) =>
  findExposures(Promise.reject(Object.assign(new Error(`${code}: redis.conf`), { code })), {} as never);

test("an unreadable configuration does not pass for a narrow one", async () => {
  const [found] = await failing("EACCES");
  assert.equal(found?.fault.message, "cannot tell where the server listens: EACCES: redis.conf");
  assert.deepEqual(await failing("ENOENT"), []);
});
