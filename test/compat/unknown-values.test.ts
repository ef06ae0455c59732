/** The client passes unknown values through, and the command never shows them as fine. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { renderExplanation } from "../../src/cli/render/explain.js";
import type { AdminMethodName } from "../../src/protocol/admin/methods.js";
import { openRefusalCode } from "../../src/protocol/admin/open-sets.js";
import { adminMethod } from "../../src/protocol/admin/proto.js";
import { explanation, statusReport, watchMessage } from "../../src/protocol/admin/wire.js";
import { readiness } from "../../src/protocol/admin/wire-readiness.js";
import type { MessageCodec } from "../../src/protocol/protobuf/codec.js";
import { renderReadiness } from "../../src/text/readiness.js";
import { renderWatchMessage } from "../../src/text/record.js";
import { renderShortStatus } from "../../src/text/short-status.js";
import { renderStatus } from "../../src/text/status.js";
import { findingsOf } from "../../src/text/summary.js";
import { PLAIN } from "../../src/text/terminal.js";
import { EXPLANATION, STATUS } from "../witness/admin/samples.js";

const UNRECOGNIZED_WARNING = "the witness reports a state that this command does not know";

/** The answer as a client decodes it, once for each enum field, with the number 99 in that field. */
function withEachEnumUnknown<T>(name: AdminMethodName, codec: MessageCodec<T>, answer: T): T[] {
  const { responseSerialize, responseDeserialize } = adminMethod(name);
  const json = JSON.stringify(codec.encode(answer));
  const fields = [...json.matchAll(/"[A-Z]+_[A-Z_]+"/g)];
  assert.ok(fields.length > 10);
  return fields.map(({ 0: value, index }) => {
    const wire = JSON.parse(`${json.slice(0, index)}99${json.slice(index + value.length)}`);
    const decoded = codec.decode(responseDeserialize(responseSerialize(wire)));
    assert.match(JSON.stringify(decoded), /"unrecognized_99"/);
    return decoded;
  });
}

test("an unknown value anywhere in a status is a finding", () => {
  assert.ok(!renderStatus(STATUS, PLAIN).includes(UNRECOGNIZED_WARNING));
  for (const status of withEachEnumUnknown("Status", statusReport, STATUS)) {
    assert.ok(findingsOf(status).some(({ text }) => text.includes(UNRECOGNIZED_WARNING)));
    assert.ok(renderShortStatus(status, status, PLAIN).includes(UNRECOGNIZED_WARNING));
    const text = renderStatus(status, PLAIN);
    assert.ok(text.includes(UNRECOGNIZED_WARNING), text);
    assert.doesNotMatch(text, /undefined|rolled back|· +·/);
  }
});

test("a user's text that looks like an unknown value is no finding", () => {
  const json = JSON.stringify(STATUS).replace(/"(by|reason|text)":"[^"\\]*"/g, '"$1":"unrecognized_1"');
  assert.match(json, /"reason":"unrecognized_1"/);
  assert.ok(!findingsOf(JSON.parse(json)).some(({ text }) => text.includes(UNRECOGNIZED_WARNING)));
});

test("an unknown value anywhere in an explanation is rendered", () => {
  for (const answer of withEachEnumUnknown("Explain", explanation, EXPLANATION))
    assert.doesNotMatch(renderExplanation(answer, STATUS, PLAIN), /undefined|rolled back/);
});

test("an unknown readiness is not shown as ready", () => {
  assert.deepEqual(renderReadiness(readiness.decode({ state: 99, to: "b" }), PLAIN), [
    "readiness: unrecognized_99",
  ]);
});

test("an unknown event gets a line", () => {
  // An empty message in field 99.
  const event = watchMessage.decode(adminMethod("Watch").responseDeserialize(Buffer.of(0x9a, 0x06, 0)));
  assert.match(
    renderWatchMessage(event, { details: false, paint: PLAIN, nowWallMs: 0 }) ?? "",
    /unrecognized/,
  );
  assert.deepEqual(event, { kind: "unrecognized" });
});

test("an unknown code cannot carry an escape sequence to the terminal", () => {
  assert.equal(openRefusalCode.decode("\u001b[2J"), "unrecognized");
});
