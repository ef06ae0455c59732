/** Invitations as people paste them, and what strangers and a dishonest witness send during a join. */
import assert from "node:assert/strict";
import { createPublicKey } from "node:crypto";
import fc from "fast-check";
import { CliError } from "../../src/cli/exit-codes.js";
import { openAnswer, openRequest, sealAnswer, sealRequest } from "../../src/cli/join/messages.js";
import { newToken, readToken } from "../../src/cli/join/token.js";
import { EMPTY_STATE } from "../../src/core/model/state.js";
import { newKey } from "../../src/io/tls/issue.js";
import { Logins } from "../../src/io/tls/logins.js";
import { adminMethod } from "../../src/protocol/admin/proto.js";
import { isRefusal } from "../../src/protocol/admin/requests.js";
import { invitationId, joinDelivery } from "../../src/protocol/admin/wire-join.js";
import { FieldError, type WireObject } from "../../src/protocol/protobuf/codec.js";
import { JoinRelay } from "../../src/witness/admin/join-relay.js";
import { SILENT_LOG } from "../support/silent-log.js";
import { anyBytes, anyText, damage, run, someChanges } from "./damage.js";
import { type Reader, reader, thrown } from "./reader.js";

const key = newKey();
const text = newToken(createPublicKey(key), "shop", 0);
const { secret, pass } = readToken(text);
const request = sealRequest(secret, key, { step: "certify", host: "10.2.0.5", disk: null });
const answer = sealAnswer(secret, request, { certificate: "honest" });
const invitation = { id: invitationId(pass), name: "witness/w-b", stage: "joined", key: null } as const;
const state = { ...EMPTY_STATE, access: { tokens: [], revocations: [], invitations: [invitation] } };
const relay = new JoinRelay({ state: () => state }, new Logins(null, SILENT_LOG), () => ({
  kind: "anonymous",
}));
const [join, relayJoin] = [adminMethod("Join"), adminMethod("RelayJoin")];
const { signal } = new AbortController();

/** What gRPC refuses counts as an empty message. */
function fieldsOf(read: (bytes: Buffer) => WireObject, bytes: Buffer): WireObject {
  try {
    return read(bytes);
  } catch {
    return {};
  }
}

export const readers: readonly Reader[] = [
  reader({
    name: "join: invitations",
    inputs: anyText(fc.constant(text), ["pm1_", "=", "-"]),
    call: readToken,
    refuses: thrown(CliError),
    holds: (_, given) => assert.equal(given, text),
    worst: { long: (size) => `pm1_${run("A", size)}` },
  }),
  reader({
    name: "join: calls of Join",
    inputs: anyBytes(fc.constant(join.requestSerialize({ pass, body: request }))),
    call: (bytes) => relay.join(fieldsOf(join.requestDeserialize, bytes), "127.0.0.1:1", signal),
    holds: (found, bytes) => assert.ok(isRefusal(found) || bytes.includes(pass)),
  }),
  reader({
    name: "join: calls of RelayJoin",
    inputs: anyBytes(fc.constant(relayJoin.requestSerialize({ id: invitation.id, tag: 1, body: answer }))),
    call: (bytes) => relay.relay(fieldsOf(relayJoin.requestDeserialize, bytes), signal),
  }),
  reader({
    name: "join: deliveries",
    inputs: anyBytes(fc.constant(join.responseSerialize({ ...invitation, body: answer }))),
    call: (bytes) => joinDelivery.decode(fieldsOf(join.responseDeserialize, bytes)),
    refuses: thrown(FieldError),
  }),
  reader({
    name: "join: relayed requests",
    inputs: someChanges(3),
    call: (changes) => openRequest(secret, damage(request, changes)),
    holds: (found, changes) => assert.equal(found !== null, damage(request, changes).equals(request)),
  }),
  reader({
    name: "join: relayed answers",
    inputs: someChanges(3),
    call: (changes) => openAnswer(secret, request, damage(answer, changes)),
    holds: (found, changes) => assert.equal(found !== null, damage(answer, changes).equals(answer)),
  }),
  reader({
    name: "join: hosts that an invited machine names",
    inputs: anyText(fc.constantFrom("10.2.0.5", "2001:db8::5", "b.example.com"), [":", "]", "\n", "%"]),
    call: (host) => openRequest(secret, sealRequest(secret, key, { step: "certify", host, disk: null })),
    holds: (found) => assert.match(found?.host ?? "", /^[\w.:-]*$/),
    weight: 10,
  }),
];
