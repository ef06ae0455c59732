/**
 * The runtime API of one HAProxy: text over a socket, one connection a line, the server closes when it has answered.
 *
 * All that one call asks for goes as one line of commands, so it arrives whole or not at all, and its last commands
 * show the resulting state. HAProxy has no codes: success is an empty line, anything else is a complaint in words.
 *
 * A process variable carries the mark of whoever changed the backend last (`get var proc.pointsman_BACKEND`). HAProxy
 * forgets it at a restart together with the servers' states, which is how a restart is noticed.
 */
import { isIP, type Socket } from "node:net";
import { parseEndpoint } from "../../../io/dns-client/endpoint.js";
import { type Budget, ProviderError } from "../../../io/http/error.js";
import { dropSocket } from "../../../io/http/socket.js";
import { HAPROXY_BYTES_MAX, HAPROXY_LINES_MAX } from "../../../io/limits/providers.js";
import { oneLine } from "../../../io/log/printable.js";
import { BoundedBytes } from "../../../io/net/bounded-bytes.js";
import { Deadline } from "../../../io/net/deadline.js";
import { dial } from "../../../io/net/dial.js";
import type { HostPort } from "../../../io/net/host-port.js";

/** A server of a backend. */
export interface HaproxyServer {
  /** What the runtime API or haproxy.cfg ordered. What HAProxy concluded by itself appears in `status` alone. */
  readonly ordered: "ready" | "drain" | "maint";
  /**
   * `UP`, `DOWN`, `MAINT`, `DRAIN`, `no check`, and what HAProxy adds to them: `UP 1/3` while not every check of late
   * has passed, `MAINT (resolution)` without an address in DNS.
   */
  readonly status: string;
  /** Since then it has been up, or down. Unit: s. */
  readonly statusAgeS: number;
  /** What its last health check found, such as `L7OK`; empty without checks, `INI` before the first. */
  readonly check: string;
  /** Number of failed checks that make it DOWN; 0 without checks. */
  readonly fall: number;
  /** Sessions at this moment. */
  readonly sessions: number;
  /** Time since it last got a session; infinite if it never did. Unit: s. */
  readonly idleS: number;
  /** With weight 0, it gets no new clients. */
  readonly hasWeight: boolean;
  readonly isBackup: boolean;
  /** "backend/server" whose state it follows, or empty. */
  readonly tracked: string;
  /** Null: it has no fixed IP address and port. */
  readonly address: HostPort | null;
  /** Where its health checks go; null: it has none. */
  readonly checkAddress: HostPort | null;
}

/** The state of one instance. */
export interface HaproxyView {
  /** The mark of the last change, or null: never changed, or restarted since. */
  readonly mark: string | null;
  readonly servers: ReadonlyMap<string, HaproxyServer>;
}

/** One change of a backend; all of it goes in one line. */
export interface HaproxyCommands {
  readonly drain?: readonly string[];
  /** Out of service at once; open sessions are cut. */
  readonly maint?: readonly string[];
  readonly ready?: readonly string[];
  /** Words of letters, digits, `=` and `-`; left out: the mark stays. */
  readonly mark?: string;
  /** Sends a command that needs the level `admin`, and has no effect beyond this connection. */
  readonly checksAdminLevel?: boolean;
}

/** In `srv_admin_state`: forced into maintenance, and forced to drain. */
const FORCED_MAINT = 0x01;
const FORCED_DRAIN = 0x08;
/** In `srv_check_state`. */
const CHECK_CONFIGURED = 0x02;
/** Precedes the table of `show servers state`. */
const STATE_VERSION = "1";
/** Maximum length of a word in the answer; anything longer is not from HAProxy. Unit: characters. */
const WORD_MAX = 300;

/** Carries out the order (an empty one only reads) and returns the resulting state. Rejects with `ProviderError`. */
export async function askHaproxy(
  socket: string,
  backend: string,
  order: HaproxyCommands,
  budget: Budget,
): Promise<HaproxyView> {
  const variable = `proc.pointsman_${backend.replace(/[^A-Za-z0-9]/g, (char) => `_${char.charCodeAt(0).toString(16)}`)}`;
  const set = (names: readonly string[] = [], state: string): string[] =>
    names.map((name) => `set server ${backend}/${name} state ${state}`);
  const changes = [
    // The mark first, then disable, then enable: wherever the line is cut short, two sites never serve at once.
    ...(order.mark === undefined
      ? []
      : // HAProxy 2.4 knows no other form of a text.
        ["experimental-mode on", `set var ${variable} str(${order.mark.replaceAll(" ", "\\ ")})`]),
    ...set(order.drain, "drain"),
    ...set(order.maint, "maint"),
    ...(order.maint ?? []).map((name) => `shutdown sessions server ${backend}/${name}`),
    ...set(order.ready, "ready"),
  ];
  const queries = (proxy: string): string[] => [
    `get var ${variable}`,
    `show servers state ${backend}`,
    `show stat ${proxy} 4 -1`,
  ];
  const proof = order.checksAdminLevel === true ? ["experimental-mode on"] : [];
  const isChange = changes.length > 0;
  const deadline = Deadline.in(budget.timeoutMs);
  const ask = async (commands: readonly string[], timeoutMs: number): Promise<Answer> => {
    const text = await exchange(socket, `${commands.join("; ")}\n`, isChange, { ...budget, timeoutMs });
    return readAnswer(socket, backend, text, isChange);
  };
  const { view, backendId } = await ask([...proof, ...changes, ...queries(backend)], budget.timeoutMs);
  if (view.servers.size > 0 || backendId === null) return view;
  // `show stat` has chosen a frontend of the same name, so ask for the backend by its number.
  return (await ask(queries(backendId), Math.max(1, deadline.leftMs))).view;
}

interface Answer {
  readonly view: HaproxyView;
  /** The backend's number; null if it has no server. */
  readonly backendId: string | null;
}

/** A cell of a line by the name of its column; empty where the table has no such column. */
type Cells = (name: string) => string;

/** Reads the lines of a table by its header. */
function readTable(header: string): (line: string) => Cells {
  const separator = header.includes(",") ? "," : " ";
  const columns = new Map(header.split(separator).map((name, at) => [name, at]));
  return (line) => {
    const cells = line.split(separator);
    return (name) => (cells[columns.get(name) ?? -1] ?? "").slice(0, WORD_MAX);
  };
}

function readAddress(host: string, portText: string): HostPort | null {
  const port = Number(portText);
  const isFixed = isIP(host) !== 0 && host !== "0.0.0.0" && host !== "::";
  return isFixed && Number.isInteger(port) && port > 0 && port < 65_536 ? { host, port } : null;
}

/** `cell`: its line of `show stat`. `state`: that of `show servers state`. */
function readServer(cell: Cells, state: Cells = () => ""): HaproxyServer {
  const adminState = Number(state("srv_admin_state"));
  const ofCheck = (name: string): string =>
    ["", "-", "0"].includes(state(`srv_check_${name}`)) ? state(`srv_${name}`) : state(`srv_check_${name}`);
  const hasCheck = (Number(state("srv_check_state")) & CHECK_CONFIGURED) !== 0;
  return {
    ordered: adminState & FORCED_MAINT ? "maint" : adminState & FORCED_DRAIN ? "drain" : "ready",
    status: cell("status"),
    statusAgeS: Number(cell("lastchg")),
    check: cell("check_status"),
    fall: Number(cell("check_fall")),
    sessions: Number(cell("scur")),
    idleS: /^\d+$/.test(cell("lastsess")) ? Number(cell("lastsess")) : Number.POSITIVE_INFINITY,
    hasWeight: state("srv_uweight") !== "0",
    isBackup: cell("bck") === "1",
    tracked: cell("tracked"),
    address: readAddress(state("srv_addr"), state("srv_port")),
    checkAddress: hasCheck ? readAddress(ofCheck("addr"), ofCheck("port")) : null,
  };
}

/** `proc.NAME: type=str value=<TEXT>` */
function readVariable(line: string): string {
  const sign = "value=<";
  const at = line.indexOf(sign);
  return at < 0 || !line.endsWith(">") ? "" : line.slice(at + sign.length, -1).slice(0, WORD_MAX);
}

function readAnswer(socket: string, backend: string, answer: string, isChange: boolean): Answer {
  const servers = new Map<string, HaproxyServer>();
  const states = new Map<string, Cells>();
  const errors: string[] = [];
  let mark: string | null = null;
  let table: ReturnType<typeof readTable> | null = null;
  const lines = answer.split("\n", HAPROXY_LINES_MAX + 1);
  if (lines.length > HAPROXY_LINES_MAX) {
    const message = `HAProxy at ${socket} sent more than ${HAPROXY_LINES_MAX} lines: check that this is HAProxy's stats socket`;
    throw new ProviderError("haproxy_no_answer", message, { maybeDone: isChange, retriable: true });
  }
  // What follows the last line break was cut short.
  for (const line of lines.slice(0, -1)) {
    if (line.startsWith("# ")) {
      table = readTable(line.slice(2));
    } else if (line.trim() === "") {
      table = null;
    } else if (table !== null) {
      const cell = table(line);
      if (cell("be_name") === backend) states.set(cell("srv_name"), cell);
      if (cell("pxname") === backend)
        servers.set(cell("svname"), readServer(cell, states.get(cell("svname"))));
    } else if (line.startsWith("proc.")) {
      mark = readVariable(line);
    } else if (line !== "Variable not found." && line !== STATE_VERSION) {
      errors.push(line.trim());
    }
  }
  const [first] = errors;
  // An empty line ends the last table. Without it, servers may be missing.
  const isWhole = answer.includes("# pxname,") && answer.endsWith("\n\n");
  if (first === undefined && isWhole) {
    const id = [...states.values()][0]?.("be_id") ?? "";
    return { view: { mark, servers }, backendId: /^\d+$/.test(id) ? id : null };
  }
  if (first === undefined) {
    const message = `HAProxy at ${socket} closed the connection without a complete answer`;
    throw new ProviderError("haproxy_no_answer", message, { maybeDone: isChange, retriable: true });
  }
  const remedy = /permission denied/i.test(first)
    ? 'its stats socket needs "level admin"'
    : "check that backend and servers are named as in haproxy.cfg, and that HAProxy is 2.4 or newer";
  throw new ProviderError(
    "haproxy_refused",
    `HAProxy at ${socket}, backend ${backend}: ${oneLine(first)} (${remedy})`,
    // Of several commands in the line some may have been taken.
    { maybeDone: isChange, retriable: false },
  );
}

/** Sends one line and reads until the server closes. */
function exchange(address: string, line: string, isChange: boolean, budget: Budget): Promise<string> {
  return new Promise((resolve, reject) => {
    const received = new BoundedBytes(HAPROXY_BYTES_MAX);
    let socket: Socket | null = null;
    const fail = (code: string, what: string): void => {
      end();
      if (socket !== null) dropSocket(socket);
      const facts = {
        maybeDone: isChange && socket !== null,
        retriable: true,
        isSilent: received.bytes.length === 0,
      };
      reject(new ProviderError(code, `HAProxy at ${address} ${what}`, facts));
    };
    const onAbort = (): void => fail("cancelled", "had not answered when the step was stopped");
    const end = (): void => {
      clearTimeout(timer);
      stopDialling();
      budget.signal.removeEventListener("abort", onAbort);
    };
    const timer = setTimeout(() => {
      const what = socket === null ? "could not be reached" : "did not answer";
      fail("haproxy_timeout", `${what} in time`);
    }, budget.timeoutMs);
    budget.signal.addEventListener("abort", onAbort, { once: true });
    const converse = (connected: Socket): void => {
      socket = connected;
      connected.write(line);
      connected.on("data", (chunk: Buffer) => {
        if (!received.add(chunk))
          fail("haproxy_no_answer", "sent an endless answer: check that this is HAProxy's stats socket");
      });
      connected.on("error", (error: NodeJS.ErrnoException) =>
        fail("haproxy_no_answer", `closed the connection (${error.code ?? "error"})`),
      );
      connected.on("end", () => {
        end();
        connected.destroy();
        resolve(received.bytes.toString("utf8"));
      });
    };
    const to = address.startsWith("/") ? { path: address } : parseEndpoint(address);
    const stopDialling = dial({ to, timeoutMs: budget.timeoutMs }, (result) => {
      if (!(result instanceof Error)) converse(result);
      else
        fail(
          "haproxy_unreachable",
          `could not be reached (${(result as NodeJS.ErrnoException).code ?? "error"})`,
        );
    });
    if (budget.signal.aborted) onAbort();
  });
}
