/** A receiver on loopback, fed by the real state machine and the real drivers, in the log's own time. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { readNotify } from "../../../src/config/notify.js";
import { refuse } from "../../../src/core/model/admin.js";
import type { ClusterConfig } from "../../../src/core/model/config.js";
import { LOG_VERSION } from "../../../src/core/model/log/log-version.js";
import { claimableAtMs, type ReceiverConfig } from "../../../src/core/model/notify.js";
import type { Finding } from "../../../src/schema/problem.js";
import { Notifications } from "../../../src/witness/notifications.js";
import { config, type Log, W, withPrimary } from "../../core/model/fixture.js";
import { scratchDirectory } from "../../support/directories.js";
import { SILENT_LOG } from "../../support/silent-log.js";

export interface Request<Body> {
  readonly url: URL;
  readonly body: Body;
}

export interface Answer {
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
}

export interface Scene<Body> {
  readonly log: Log;
  readonly receiver: ReceiverConfig;
  readonly sender: Notifications;
  answer: (request: Request<Body>) => Answer;
  /** Lets time pass, makes each attempt when it is due, and returns the requests since the last call. */
  pass(ms: number): Promise<Request<Body>[]>;
}

export function secretFileOf(t: TestContext, content: string): string {
  const directory = scratchDirectory(t, "receiver");
  writeFileSync(join(directory, "secret"), content, { mode: 0o600 });
  return join(directory, "secret");
}

export function senderAt(witness: string): Notifications {
  return new Notifications(witness, SILENT_LOG as unknown as ConstructorParameters<typeof Notifications>[1]);
}

/** `sectionOf`: the receiver as it is written in a file, given the server's URL. */
export async function sceneOf<Body>(
  t: TestContext,
  sectionOf: (url: string) => object,
  document: ClusterConfig = config(),
): Promise<Scene<Body>> {
  const requests: Request<Body>[] = [];
  const server = createServer((incoming, response) => {
    void text(incoming).then((json) => {
      const request = { url: new URL(incoming.url ?? "", url), body: JSON.parse(json) };
      requests.push(request);
      const { status = 200, headers, body } = scene.answer(request);
      response.writeHead(status, headers).end(JSON.stringify(body));
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => void server.close());
  const url: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const findings: Finding[] = [];
  const [receiver = assert.fail(JSON.stringify(findings))] = readNotify(
    { ops: { timeout: "60s", ...sectionOf(url) } },
    [],
    findings,
  );
  const log = withPrimary({ ...document, notify: [receiver] });
  log.must({ kind: "upgrade", version: LOG_VERSION, nodes: log.state.members.map(({ node }) => node) });
  const sender = senderAt(W[0]);
  const pass = async (ms: number): Promise<Request<Body>[]> => {
    const untilMs = log.nowMs + ms;
    for (;;) {
      const outbox = log.state.notifications?.outboxes[0];
      const atMs = outbox === undefined ? null : claimableAtMs(outbox, receiver, W.length);
      if (outbox === undefined || atMs === null || atMs > untilMs) break;
      const claim = { receiver: "ops", claims: outbox.claims, by: W[0], incarnation: 1, askedAtMonoMs: 0 };
      log.must({ kind: "notify_claim", ...claim }, Math.max(0, atMs - log.nowMs));
      const message = log.state.notifications?.outboxes[0]?.message;
      if (message == null) continue;
      const key = { receiver: "ops", index: message.index, attempt: message.attempts };
      const result = await sender.send(
        {
          kind: "notify",
          key,
          cluster: "prod",
          receiver,
          message,
          notices: message.notices,
        },
        () => refuse("not_ready", "no status"),
      );
      log.must({ kind: "notify_result", ...result }, 0);
    }
    log.nowMs = untilMs;
    return requests.splice(0);
  };
  const scene: Scene<Body> = { log, receiver, sender, answer: () => ({}), pass };
  return scene;
}
