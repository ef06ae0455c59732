/**
 * The API under `api/`: the state, its changes as server-sent events, plans, records, actions and logins. Requests that
 * the admin API also has are parsed and handled the same way.
 */
import { readFile } from "node:fs/promises";
import type { IncomingMessage, ServerResponse } from "node:http";
import { type AdminRequest, type Refusal, refuse } from "../../core/model/admin.js";
import { isSafeToRetry, type RefusalCode } from "../../core/model/code.js";
import {
  DASHBOARD_BODY_BYTES,
  DASHBOARD_STREAMS_MAX,
  DASHBOARD_UNREAD_BYTES_MAX,
} from "../../io/limits/dashboard.js";
import { BoundedBytes } from "../../io/net/bounded-bytes.js";
import { historyAnswer } from "../../protocol/admin/history.js";
import { type CoreMethodName, readRequest } from "../../protocol/admin/methods.js";
import { historyQuery, isRefusal, readQuery } from "../../protocol/admin/requests.js";
import type { WireObject } from "../../protocol/protobuf/codec.js";
import { type Access, refusalOfOrigin } from "./access.js";
import type { Feed } from "./feed.js";
import type { AskWitness } from "./messages.js";
import type { Topic } from "./renderer.js";
import type { Act, Refused, Viewer } from "./view.js";

const PACKAGE = new URL("../../../../", import.meta.url);
const JSON_TYPE = "application/json; charset=utf-8";
/** The body of a request must arrive within this time. Unit: ms. */
const BODY_MS = 10_000;

const METHODS: ReadonlyMap<unknown, CoreMethodName> = new Map<Act["kind"], CoreMethodName>([
  ["switchover", "Switchover"],
  ["approve", "Approve"],
  ["reject", "Reject"],
  ["hold", "Hold"],
  ["resume", "Resume"],
  ["abort", "Abort"],
]);

const STATUS: Partial<Record<RefusalCode, number>> = {
  invalid: 400,
  no_identity: 401,
  tls_required: 401,
  not_allowed: 403,
};

export interface ApiParts {
  readonly ask: AskWitness;
  readonly feed: Feed;
  readonly access: Access;
}

interface Call {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly query: URLSearchParams;
}

export class Api {
  readonly #parts: ApiParts;
  /** How many are open. */
  streams = 0;

  constructor(parts: ApiParts) {
    this.#parts = parts;
  }

  /** `route`: such as "GET state". Resolves when the answer has ended; false: there is no such route. */
  async answer(route: string, call: Call): Promise<boolean> {
    const handle = new Map<string, (call: Call) => Promise<Refusal | null>>([
      ["GET state", (one) => this.#read(one, this.#state)],
      ["GET events", (one) => this.#read(one, this.#events)],
      ["GET plan", (one) => this.#read(one, this.#plan)],
      ["GET history", (one) => this.#read(one, this.#history)],
      ["GET move", (one) => this.#read(one, this.#move)],
      ["GET manual", (one) => this.#read(one, this.#manual)],
      ["POST act", (one) => this.#write(one, this.#act)],
      ["POST session", (one) => this.#write(one, this.#logIn)],
      ["DELETE session", (one) => this.#write(one, this.#logOut)],
    ]).get(route);
    if (handle === undefined) return false;
    const refusal = await handle(call);
    if (refusal !== null) sendRefusal(call.response, refusal);
    return true;
  }

  async #read(
    call: Call,
    then: (call: Call, viewer: Viewer) => Promise<Refusal | null>,
  ): Promise<Refusal | null> {
    const viewer = await this.#parts.access.viewerOf(call.request, "viewer");
    return "kind" in viewer ? viewer : then.call(this, call, viewer);
  }

  async #write(
    call: Call,
    then: (call: Call, body: WireObject) => Promise<Refusal | null>,
  ): Promise<Refusal | null> {
    const refusal = refusalOfOrigin(call.request);
    if (refusal !== null) return refusal;
    const body = await bodyOf(call.request);
    return typeof body === "string" ? refuse("invalid", body) : then.call(this, call, body);
  }

  async #state({ response, query }: Call, viewer: Viewer): Promise<null> {
    const round = await this.#parts.feed.round();
    response.setHeader("content-type", JSON_TYPE);
    response.write(`{"viewer":${JSON.stringify(viewer)},${this.#detail(query)}`);
    response.write(round.whole);
    response.end("}");
    return null;
  }

  async #events({ request, response, query }: Call, viewer: Viewer): Promise<Refusal | null> {
    const { feed, access } = this.#parts;
    if (this.streams >= DASHBOARD_STREAMS_MAX)
      return refuse("busy", `${DASHBOARD_STREAMS_MAX} pages get live updates already; ask api/state instead`);
    this.streams++;
    response.setHeader("content-type", "text/event-stream; charset=utf-8");
    response.setHeader("x-accel-buffering", "no");
    try {
      let sent = { number: 0, detail: "" };
      for (;;) {
        const round = await feed.round(sent.number);
        const detail = this.#detail(query);
        if (request.socket.destroyed || response.writableLength > DASHBOARD_UNREAD_BYTES_MAX) break;
        // Its session may have ended, or its token.
        const current = await access.viewerOf(request, "viewer");
        if ("kind" in current || current.name !== viewer.name) break;
        const isNext = sent.number > 0 && round.number === sent.number + 1;
        const frame = isNext
          ? [`event: change\ndata: {${detail === sent.detail ? "" : detail}`, round.changes]
          : [`event: state\ndata: {"viewer":${JSON.stringify(viewer)},${detail}`, round.whole];
        for (const piece of [...frame, "}\n\n"]) response.write(piece);
        sent = { number: round.number, detail };
      }
    } finally {
      this.streams--;
    }
    response.destroy();
    return null;
  }

  /** The member `detail` of a frame, with a comma; empty when no group is asked for. */
  #detail(query: URLSearchParams): string {
    const topic = topicOf(query);
    return topic === null ? "" : `"detail":${this.#parts.feed.detail(topic)},`;
  }

  #plan({ response, query }: Call): Promise<Refusal | null> {
    return this.#pass(response, readRequest("Plan", Object.fromEntries(query)));
  }

  async #history({ request, response, query }: Call): Promise<Refusal | null> {
    const read = readQuery(historyQuery, Object.fromEntries(query));
    if (isRefusal(read)) return read;
    const { records, ...rest } = historyAnswer(await this.#parts.feed.history(), read);
    response.setHeader("content-type", JSON_TYPE);
    response.write(`${JSON.stringify(rest).slice(0, -1)},"records":[`);
    // Up to 64 MB: it is written as fast as it is read.
    for (const [at, record] of records.entries()) {
      if (request.socket.destroyed) return null;
      if (!response.write((at === 0 ? "" : ",") + JSON.stringify(record))) await drained(response);
    }
    response.end("]}");
    return null;
  }

  async #move({ response, query }: Call): Promise<Refusal | null> {
    const topic = topicOf(query);
    if (topic?.epoch == null) return refuse("invalid", "give group and move, such as ?group=shop&move=18");
    const move = await this.#parts.feed.move(topic);
    if ("refusal" in move) return refuse("invalid", move.refusal);
    response.setHeader("content-type", "text/markdown; charset=utf-8");
    response.setHeader("content-disposition", `attachment; filename="${topic.group}-move-${topic.epoch}.md"`);
    response.end(move.markdown);
    return null;
  }

  /** A page of the installed manual, to which advice refers. */
  async #manual({ response, query }: Call): Promise<Refusal | null> {
    const path = query.get("page") ?? "";
    const isPage = /^docs(\/[a-z\d-]+)+\.md$/.test(path);
    const text = isPage ? await readFile(new URL(path, PACKAGE)).catch(() => null) : null;
    if (text === null)
      return refuse("invalid", "page is not in the manual: give one such as docs/start/install.md");
    response.setHeader("content-type", "text/plain; charset=utf-8").end(text);
    return null;
  }

  async #act({ request, response }: Call, body: WireObject): Promise<Refusal | null> {
    const viewer = await this.#parts.access.viewerOf(request, "operator");
    if ("kind" in viewer) return viewer;
    const method = METHODS.get(body["kind"]);
    if (method === undefined)
      return refuse("invalid", `kind is not one of ${[...METHODS.keys()].join(", ")}`);
    const missing = [
      "ifEpoch",
      "session",
      ...(method === "Approve" || method === "Reject" ? ["to"] : []),
      ...(method === "Approve" || method === "Resume" ? ["ifIndex"] : []),
    ].find((field) => body[field] == null);
    if (missing !== undefined)
      return refuse(
        "invalid",
        `${missing} is missing: an action must include the state that its sender saw, and a session that identifies it`,
      );
    const read = readRequest(method, { ...body, by: viewer.name });
    if (read.kind === "switchover" && read.despiteChecks === true && read.reason === "")
      return refuse("invalid", "reason is empty: say why the group moves although checks fail");
    return this.#pass(response, read);
  }

  async #pass(response: ServerResponse, request: AdminRequest | Refusal): Promise<Refusal | null> {
    if (isRefusal(request)) return request;
    const answer = await this.#parts.ask("request", request);
    if (isRefusal(answer)) return answer;
    response.setHeader("content-type", JSON_TYPE).end(JSON.stringify(answer));
    return null;
  }

  async #logIn({ request, response }: Call, body: WireObject): Promise<Refusal | null> {
    const viewer = await this.#parts.access.logIn(request, response, body["token"]);
    if ("kind" in viewer) return viewer;
    response.setHeader("content-type", JSON_TYPE).end(JSON.stringify(viewer));
    return null;
  }

  async #logOut({ request, response }: Call): Promise<null> {
    this.#parts.access.logOut(request, response);
    response.setHeader("content-type", JSON_TYPE).end("{}");
    return null;
  }
}

export function sendRefusal(response: ServerResponse, { code, message }: Refusal): void {
  if (response.headersSent) return void response.destroy();
  const isPassing = isSafeToRetry(code);
  response.statusCode = STATUS[code] ?? (isPassing || code === "unknown_outcome" ? 503 : 409);
  const refused: Refused = { kind: "refused", code, message, isPassing };
  response.setHeader("content-type", JSON_TYPE).end(JSON.stringify(refused));
}

function topicOf(query: URLSearchParams): Topic | null {
  const [group, move] = [query.get("group"), query.get("move")];
  if (group === null) return null;
  return {
    group: group.slice(0, 100),
    epoch: move === null ? null : /^\d{1,15}$/.test(move) ? Number(move) : 0,
  };
}

/** Also resolves when the client disconnects. A pipelined response gets no event for that, but its request does. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const go = (): void => {
      response.off("drain", go).req.off("close", go);
      setImmediate(resolve);
    };
    response.on("drain", go).req.on("close", go);
  });
}

/** Resolves with the body, or with a string that says what is wrong with it. */
function bodyOf(request: IncomingMessage): Promise<WireObject | string> {
  return new Promise((resolve) => {
    const body = new BoundedBytes(DASHBOARD_BODY_BYTES);
    const timer = setTimeout(() => request.destroy(), BODY_MS).unref();
    request.on("data", (chunk: Buffer) => {
      if (!body.add(chunk)) resolve(`the body is longer than ${DASHBOARD_BODY_BYTES} bytes`);
    });
    request.on("error", () => {});
    request.on("close", () => {
      clearTimeout(timer);
      resolve("the body is not complete");
    });
    request.on("end", () => {
      try {
        const value: unknown = JSON.parse(body.bytes.toString());
        resolve(
          typeof value === "object" && value !== null
            ? (value as WireObject)
            : "the body is not a JSON object",
        );
      } catch {
        resolve("the body is not JSON");
      }
    });
  });
}
