/** Answers the calls of the dashboard's thread. This is all the work that viewers cause in the main thread. */
import { inspect } from "node:util";
import { assert } from "../../core/base/assert.js";
import type { Work } from "../../core/base/work.js";
import {
  type AdminRequest,
  type AdminResponse,
  type Refusal,
  refuse,
  type StatusFilter,
} from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { State } from "../../core/model/state.js";
import { NO_GROUPS } from "../../core/model/status/status-filter.js";
import type { Present } from "../../core/witness/policy-input.js";
import { withDeadline } from "../../io/deadline.js";
import { countRefused } from "../../io/listener/refusals.js";
import type { StructuredLog } from "../../io/log/levels.js";
import type { Slices } from "../../io/slices.js";
import type { Logins } from "../../io/tls/logins.js";
import type { ClusterInput } from "./cluster-view.js";
import type { Call, Calls, ToWorker } from "./messages.js";
import type { Reading } from "./renderer.js";
import { dashboardSlices, type SliceTimes } from "./slices.js";
import { changesOf, type Split } from "./thread-copy.js";

/** The parts of a reading that grow with the number of groups. */
const SPLIT: Split = {
  state: {
    config: { groups: {} },
    groups: {},
    retired: {},
    history: {},
    witnesses: { "*": { observations: {}, preflights: {} } },
  },
  present: {
    heard: { "*": { unheard: {}, looks: {} } },
    liveStatus: { agents: {}, live: {}, data: {}, failingForMs: {} },
  },
};

/** After this time the page retries, with the same session. Unit: ms. */
const ANSWER_MS = 10_000;

/** The witness behind the dashboard. */
export interface WitnessParts {
  readonly host: string;
  readonly version: string;
  readonly source: {
    /** The witness's own configuration file. */
    readonly config: ClusterConfig;
    readonly state: () => State;
    readonly present: () => Present;
    readonly status: (filter: StatusFilter) => AdminResponse;
    readonly peers: () => ClusterInput["peers"];
  };
  readonly request: (request: AdminRequest, signal: AbortSignal) => Promise<AdminResponse>;
  readonly logins: Logins;
  /** Gets the length of each slice of work. */
  readonly sliceTimes: SliceTimes;
  readonly log: StructuredLog;
}

type Handlers = {
  readonly [Name in keyof Calls]: (
    ...args: Parameters<Calls[Name]>
  ) => ReturnType<Calls[Name]> | Promise<ReturnType<Calls[Name]>>;
};

/** Serves one thread: it remembers what that thread's copy holds. */
export class WitnessCalls {
  readonly #parts: WitnessParts;
  readonly #post: (message: ToWorker) => void;
  readonly #slices: Slices;
  readonly #handlers: Handlers;
  #sent: Reading | undefined;

  constructor(parts: WitnessParts, post: (message: ToWorker) => void) {
    const { logins, log, source, host } = parts;
    this.#parts = parts;
    this.#post = post;
    this.#slices = dashboardSlices(parts.sliceTimes);
    this.#handlers = {
      read: (release) => this.#slices.run(this.#read(release)),
      checkLogin: (presented, needed) => logins.check(presented, needed),
      tokenExpiry: (hash) =>
        logins.endpoint?.access().tokens.find(({ sha256 }) => sha256 === hash)?.expiresWallMs ?? 0,
      addresses: () =>
        [...source.config.witnesses, ...(source.state().config?.witnesses ?? [])]
          .flatMap(({ peers, admin, metrics = [], dashboard = [] }) =>
            peers.concat(admin, metrics, dashboard),
          )
          .concat(host),
      request: (request) => this.#request(request),
      countRefused: (connections) => countRefused("dashboard", connections),
      log: (level, fields, message) => log[level](fields, message),
    };
  }

  /** Queues the call, and later posts its result or its error. */
  take<Name extends keyof Calls>({ id, name, args }: Call<Name>): void {
    const reply = (result: unknown): void => this.#post({ kind: "result", id, result });
    this.#slices
      .call(() => {
        const result = this.#handlers[name](...args);
        if (!(result instanceof Promise)) return reply(result);
        return result.then((value) => this.#slices.call(() => reply(value)));
      })
      .catch((error: unknown) => this.#post({ kind: "error", id, error: inspect(error) }));
  }

  *#read(release: string): Work<Refusal | null> {
    const { source, version } = this.#parts;
    const answer = source.status(NO_GROUPS);
    if (answer.kind === "refused") return answer;
    assert(answer.kind === "status", "a status is the answer to a request for one");
    // For the first viewer this code is not compiled yet, so each part may take a whole slice.
    yield;
    const peers = source.peers();
    yield;
    // No page shows these, and they can be large.
    const { access: _a, configVersions: _c, notifications: _n, ...state } = source.state();
    const present = source.present();
    const { witnesses, timings } = state.config ?? source.config;
    const recordIndex = state.history.at(-1)?.index ?? 0;
    const reading: Reading = {
      state: { ...state, sessions: [] },
      present,
      cluster: { status: answer.status, config: { witnesses, timings }, peers, version },
      now: { wallMs: Date.now(), clusterMs: present.nowMs, recordIndex, release },
    };
    const changes = changesOf(this.#sent, reading, SPLIT);
    // If this reading fails halfway, the next one sends everything.
    this.#sent = undefined;
    yield;
    for (const change of changes) {
      this.#post({ kind: "change", change });
      yield;
    }
    this.#sent = reading;
    return null;
  }

  async #request(request: AdminRequest): Promise<AdminResponse> {
    const givenUp = new AbortController();
    const response = await withDeadline(this.#parts.request(request, givenUp.signal), ANSWER_MS, null);
    if (response !== null) return response;
    givenUp.abort();
    return refuse("unknown_outcome", "the cluster gave no answer in time");
  }
}
