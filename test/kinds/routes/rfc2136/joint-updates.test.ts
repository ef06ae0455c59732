/** Updates of several groups in one message, over a channel without a server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeMessage } from "../../../../src/io/dns/message.js";
import { awaitReply, type Channel } from "../../../../src/io/dns-client/channel.js";
import { parseEndpoint } from "../../../../src/io/dns-client/endpoint.js";
import { Deadline } from "../../../../src/io/net/deadline.js";
import { JointUpdates } from "../../../../src/kinds/routes/rfc2136/joint-updates.js";
import { key, swap } from "./joint-updates.fixture.js";

test("a cancel ends the exchange of the joint update, so no further copy of it is sent", async () => {
  const server = parseEndpoint("127.0.0.1:9");
  const [cancelled, others] = [new AbortController(), new AbortController()];
  let isEnded: boolean | undefined;
  // It has no socket, and never answers.
  const channel: Channel = {
    server,
    nextId: () => 1,
    close: () => {},
    exchange: (request, deadline, signal) =>
      awaitReply(
        deadline,
        signal,
        server,
        () => true,
        () => {
          if (new Set(decodeMessage(request).authorities.map(({ name }) => name)).size > 1)
            setImmediate(() => {
              cancelled.abort();
              isEnded = signal.aborted;
              others.abort();
            });
          return () => {};
        },
      ),
  };
  const joint = new JointUpdates();
  const context = { channel, key, wallClockMs: Date.now, deadline: Deadline.in(10_000) };
  await Promise.allSettled(
    [others, others, cancelled].map(({ signal }, at) =>
      joint.send(swap(`s${at}`, null, "1"), { ...context, signal }),
    ),
  );
  assert.equal(isEnded, true);
});
