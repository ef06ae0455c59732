/** What people and programs send to the admin port, and what a witness, or whoever answers in its stead, sends back. */
import assert from "node:assert/strict";
import fc from "fast-check";
import {
  type AdminMethodName,
  CORE_METHOD_NAMES,
  type CoreMethodName,
  readRequest,
} from "../../src/protocol/admin/methods.js";
import { adminMethod } from "../../src/protocol/admin/proto.js";
import { historyQuery, readQuery, watchQuery } from "../../src/protocol/admin/requests.js";
import {
  backupChunk,
  explanation,
  historyPage,
  statusReport,
  watchMessage,
} from "../../src/protocol/admin/wire.js";
import { membersReport } from "../../src/protocol/admin/wire-members.js";
import { type Codec, FieldError, type WireObject } from "../../src/protocol/protobuf/codec.js";
import { EXPLANATION, MEMBERS_REPORT, record, STATUS } from "../witness/admin/samples.js";
import { anyBytes, anyText, run } from "./damage.js";
import { reader } from "./reader.js";

const QUERIES: readonly AdminMethodName[] = ["History", "Watch"];

const name = anyText(fc.constantFrom("shop", "lyon", "w3"), ["-", ".", "\u202e"]);
const address = anyText(fc.constantFrom("10.1.0.5:7400", "[2001:db8::5]:7400", "w-a.example.com:7400"), [
  ":",
  "[",
  "]",
  "0",
  "::",
]);
const place = fc.option(fc.constantFrom("0", "7", "9007199254740991", "9223372036854775807", "-1"), {
  nil: undefined,
});
/** Every field that a request may have; each method takes its own. */
const wire = fc.record(
  {
    group: name,
    to: name,
    witness: name,
    successor: name,
    site: name,
    by: anyText(fc.constant("ann")),
    reason: anyText(fc.constant("maintenance of the line")),
    peers: fc.array(address, { maxLength: 3 }),
    admin: address,
    dns: address,
    name: anyText(fc.constantFrom("ci", "operator/anna"), ["/"]),
    role: fc.constantFrom("viewer", "admin"),
    sha256: fc.constant("0".repeat(64)),
    id: fc.constant("0".repeat(64)),
    stage: fc.constantFrom("open", "used", "other"),
    host: name,
    metrics: address,
    untilWallMs: place,
    force: fc.boolean(),
    filter: fc.record({
      groups: fc.array(anyText(fc.constant("shop-*"), ["*", "?"]), { maxLength: 3 }),
      site: name,
    }),
    sinceIndex: place,
    sinceSeq: place,
    limit: fc.nat(3000),
    session: fc.record({ id: fc.stringMatching(/^[a-z-]{10,20}$/), sequence: place }),
  },
  { requiredKeys: ["group", "to", "witness", "by"] },
);
const request = fc
  .tuple(fc.constantFrom<AdminMethodName>(...CORE_METHOD_NAMES, ...QUERIES), wire)
  .chain(([method, fields]) =>
    fc.record({
      method: fc.constant(method),
      bytes: anyBytes(fc.constant(adminMethod(method).requestSerialize(fields))),
    }),
  );

/** What the service makes of the bytes of a request; null: gRPC refuses them before we see anything. */
function judge({
  method,
  bytes,
}: {
  readonly method: AdminMethodName;
  readonly bytes: Buffer;
}): object | null {
  let fields: WireObject;
  try {
    fields = adminMethod(method).requestDeserialize(bytes);
  } catch {
    return null;
  }
  if (method === "History") return readQuery(historyQuery, fields);
  return method === "Watch" ? readQuery(watchQuery, fields) : readRequest(method as CoreMethodName, fields);
}

/** What may stand in the log and on the screens of all operators. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]|\p{Cs}/u;

/** The answers by the method that gives them, with a codec and what an honest witness says. */
const ANSWERS: readonly (readonly [AdminMethodName, Codec<unknown>, readonly unknown[]])[] = [
  ["Status", statusReport, [STATUS]],
  ["Members", membersReport, [MEMBERS_REPORT]],
  ["Explain", explanation, [EXPLANATION]],
  [
    "History",
    historyPage,
    [{ records: [record(1, 0), record(2, 0, null)], more: false, truncatedBeforeIndex: null }],
  ],
  ["Watch", watchMessage, [{ kind: "audit", record: record(1, 0) }]],
  ["Backup", backupChunk, [{ kind: "part", data: Buffer.from("part"), crc: 1 }]],
] as never;
const answer = fc.constantFrom(...ANSWERS).chain(([method, codec, samples]) =>
  fc.record({
    method: fc.constant(method),
    bytes: anyBytes(
      fc
        .constantFrom(...samples)
        .map((value) => adminMethod(method).responseSerialize(codec.encode(value) as WireObject)),
    ),
  }),
);

/** As a client reads them; null: gRPC refuses them. */
function readAnswer({
  method,
  bytes,
}: {
  readonly method: AdminMethodName;
  readonly bytes: Buffer;
}): unknown {
  let fields: WireObject;
  try {
    fields = adminMethod(method).responseDeserialize(bytes);
  } catch {
    return null;
  }
  const codec = ANSWERS.find(([one]) => one === method)?.[1];
  return codec?.decode(fields);
}

export const readers = [
  reader({
    name: "admin requests",
    inputs: request,
    call: judge,
    holds: (found) => {
      // Wherever a text of a request goes, a person reads it on a terminal.
      JSON.stringify(found, (_, value: unknown) => {
        assert.ok(
          typeof value !== "string" || !UNPRINTABLE.test(value),
          `unprintable: ${JSON.stringify(value)}`,
        );
        return value;
      });
    },
    worst: {
      "a long name": (size) => ({
        method: "Hold" as const,
        bytes: adminMethod("Hold").requestSerialize({ group: run("a", size) }),
      }),
      "blanks as a reason": (size) => ({
        method: "Hold" as const,
        bytes: adminMethod("Hold").requestSerialize({ group: "g", by: "a", reason: run(" ", size) }),
      }),
      "empty addresses": (size) => ({
        method: "AddMember" as const,
        bytes: Buffer.from(run("\x1a\0", size), "latin1"),
      }),
      "empty sessions": (size) => ({
        method: "Hold" as const,
        bytes: Buffer.from(run("\x2a\0", size), "latin1"),
      }),
    },
  }),
  reader({
    name: "admin answers",
    inputs: answer,
    call: readAnswer,
    refuses: (error) => error instanceof FieldError,
  }),
];
