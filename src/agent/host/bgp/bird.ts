/**
 * A route announced by BIRD: one of its protocols is enabled while the lease runs.
 *
 * The protocol is of kind `direct`, on the interface that has the leased address. If the agent cannot disable it, the
 * kernel removes the address at the end of its lifetime, and BIRD withdraws the routes that depend on it. We use BIRD's
 * control socket as `birdc` does, without starting a process for each command.
 */
import { createConnection } from "node:net";
import { BIRD_ANSWER_MAX, ROUTE_ANSWER_MS_MAX } from "../../../io/limits/host.js";
import { HostError } from "../host-error.js";
import type { Route } from "../route.js";

/** A restarted BIRD has the protocol disabled, so the command is repeated, at most once in this interval. */
const REPEAT_MS = 1000;

export class BirdRoute implements Route {
  readonly #socket: string;
  readonly #protocol: string;
  /** When it was last enabled; null: not since it was disabled. */
  #enabledAt: number | null = null;

  constructor(socket: string, protocol: string) {
    this.#socket = socket;
    this.#protocol = protocol;
  }

  async announce(): Promise<void> {
    const now = performance.now();
    if (this.#enabledAt !== null && now - this.#enabledAt < REPEAT_MS) return;
    this.#enabledAt = null;
    await this.#send("enable");
    this.#enabledAt = now;
  }

  keep(): Promise<void> {
    return this.#send("enable");
  }

  async withdraw(): Promise<void> {
    this.#enabledAt = null;
    await this.#send("disable");
  }

  /** Each command uses its own connection. */
  close(): void {}

  async #send(verb: "enable" | "disable"): Promise<void> {
    const failed = `BIRD at ${this.#socket} did not ${verb} the protocol ${this.#protocol}`;
    let answer: string;
    try {
      answer = await askBird(this.#socket, `${verb} ${this.#protocol}`);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      const remedy = "Is it running with this control socket (bird -s), and may the agent write to it?";
      throw new HostError("hands_route_failed", `${failed}: ${reason}. ${remedy}`, error);
    }
    // Codes from 8000 on are errors: no such protocol, no permission (a restricted socket).
    const refusal = /^[89]\d{3}[ -](.*)$/m.exec(answer)?.[1];
    if (refusal === undefined) return;
    const message = `${failed}: ${refusal}. \`birdc show protocols\` lists the existing protocols`;
    throw new HostError("hands_route_failed", message);
  }
}

/** Sends one command and returns BIRD's output up to the end of its reply. */
export function askBird(path: string, command: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path);
    let received = "";
    const timer = setTimeout(
      () => end(new Error(`no answer within ${ROUTE_ANSWER_MS_MAX} ms`)),
      ROUTE_ANSWER_MS_MAX,
    );
    const end = (error: Error | null): void => {
      clearTimeout(timer);
      socket.destroy();
      if (error === null) resolve(received);
      else reject(error);
    };
    socket.setEncoding("utf8");
    socket.on("error", end);
    socket.on("close", () => end(new Error("it closed the connection")));
    socket.on("data", (text: string) => {
      received += text;
      if (received.length > BIRD_ANSWER_MAX) return end(new Error("its answer is too long"));
      // An answer ends with a line whose code is followed by a space; the first such line is the greeting.
      const ends = received.match(/^\d{4} .*\n/gm) ?? [];
      if (ends.length >= 2) end(null);
    });
    socket.write(`${command}\n`);
  });
}
