/**
 * A real HAProxy for tests: one backend over TCP, its runtime API on a port and on a unix socket, all in a private
 * directory, ended by the process id that we started.
 *
 * Servers are written `disabled`, as docs/guides/balancers.md advises: a restarted HAProxy sends to nobody until it is
 * told.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { temporaryDirectory } from "./directories.js";
import { freePort } from "./ports.js";

const BINARY = "/usr/sbin/haproxy";

/** Why tests of HAProxy are skipped here, or false; in CI nothing is skipped. */
export function skipHaproxy(): string | false {
  if (existsSync(BINARY) || process.env["CI"] === "true") return false;
  return "haproxy is not installed (Debian package haproxy)";
}

export interface HaproxyOptions {
  /** Address of each server by its name. */
  readonly servers: Readonly<Record<string, string>>;
  /** Default "shop". */
  readonly backend?: string;
  /** Words after each server's address. Default "disabled". */
  readonly serverWords?: string;
  /** Lines of haproxy.cfg before its defaults. */
  readonly sections?: readonly string[];
  /** Rights of the runtime API. Default "admin". */
  readonly level?: string;
  /** Address on which it listens. Default: loopback. */
  readonly host?: string;
  /** Words before the program's own, to put it elsewhere. */
  readonly argvPrefix?: readonly string[];
}

export interface Haproxy {
  /** Where clients connect: "host:port". */
  readonly front: string;
  /** Runtime API: "host:port". */
  readonly socket: string;
  /** The same as a path. */
  readonly path: string;
  /** Asks the runtime API as a person would. */
  command(line: string): Promise<string>;
  /** kill -9, and started again with nothing remembered. */
  restart(): Promise<void>;
  stop(): Promise<void>;
  start(): Promise<void>;
  close(): Promise<void>;
}

/** Starts it and returns when its runtime API answers. */
export async function startHaproxy(options: HaproxyOptions): Promise<Haproxy> {
  const { servers, backend = "shop", serverWords = "disabled", level = "admin" } = options;
  const { host = "127.0.0.1", argvPrefix = [], sections = [] } = options;
  const directory = temporaryDirectory("haproxy");
  const front = await freePort();
  const api = await freePort();
  const path = join(directory, "admin.sock");
  const config = join(directory, "haproxy.cfg");
  const lines = [
    "global",
    // The default follows the limit on open files, and sizes tables that take long to set up.
    "  maxconn 2000",
    `  stats socket ${path} mode 600 level ${level}`,
    `  stats socket ipv4@${host}:${api} level ${level}`,
    ...sections,
    "defaults",
    "  mode tcp",
    "  timeout connect 1s",
    "  timeout client 1m",
    "  timeout server 1m",
    "frontend front",
    `  bind ${host}:${front}`,
    `  default_backend ${backend}`,
    `backend ${backend}`,
    ...Object.entries(servers).map(([name, address]) => `  server ${name} ${address} ${serverWords}`),
    "",
  ];
  await writeFile(config, lines.join("\n"));
  let child: ChildProcess | null = null;
  let log = "";
  const command = (line: string): Promise<string> =>
    new Promise((resolve, reject) => {
      let text = "";
      const socket = connect({ path });
      socket.on("error", reject);
      socket.on("data", (chunk) => {
        text += chunk.toString("utf8");
      });
      socket.on("close", () => resolve(text.trim()));
      socket.write(`${line}\n`);
    });
  const start = async (): Promise<void> => {
    const [program = "", ...words] = [...argvPrefix, BINARY, "-db", "-f", config];
    const started = spawn(program, words, { stdio: ["ignore", "pipe", "pipe"] });
    child = started;
    for (const stream of [started.stdout, started.stderr]) {
      stream.on("data", (chunk: Buffer) => {
        log += chunk.toString("utf8");
      });
    }
    for (let trial = 0; trial < 600 && started.exitCode === null; trial++) {
      const answer = await command("show info").catch(() => "");
      if (answer.includes("Uptime")) return;
      await sleep(50);
    }
    throw new Error(`haproxy did not come up:\n${log}`);
  };
  const stop = async (): Promise<void> => {
    const running = child;
    child = null;
    if (running === null || running.exitCode !== null || running.signalCode !== null) return;
    const exited = new Promise<void>((resolve) => running.once("exit", () => resolve()));
    running.kill("SIGKILL");
    await exited;
  };
  await start();
  return {
    front: `${host}:${front}`,
    socket: `${host}:${api}`,
    path,
    command,
    start,
    stop,
    restart: async () => {
      await stop();
      await start();
    },
    close: async () => {
      await stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}
