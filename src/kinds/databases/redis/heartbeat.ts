/** Writes the markers of a promoted process, and remembers the last one outside the server's directory. */
import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { replaceFile } from "../../../io/files.js";
import { DatabaseError } from "../error.js";
import { type Marker, markCommand } from "./marker.js";
import type { Server } from "./server.js";
import type { Info, Session } from "./session.js";

const EVERY_MS = 1000;

export class Heartbeat {
  readonly #server: Server;
  readonly #file: string;
  #marker: Marker | null = null;
  #timer: NodeJS.Timeout | undefined;
  #saving: Promise<unknown> = Promise.resolve();

  constructor(server: Server) {
    this.#server = server;
    this.#file = join(server.place.stateDir, "marker.json");
  }

  async begin(marker: Marker): Promise<void> {
    this.end();
    this.#marker = marker;
    // A missed marker only makes a later count less likely to succeed.
    const beat = (): Promise<void> =>
      this.#server
        .connect(AbortSignal.timeout(EVERY_MS))
        .then((session) => this.write(session).finally(() => session.end()))
        .catch(() => {});
    this.#timer = setInterval(beat, EVERY_MS).unref();
    await this.#remember(marker);
  }

  end(): void {
    clearInterval(this.#timer);
    this.#marker = null;
  }

  /** Whether another process has taken the promoted one's place. */
  isReplaced({ run }: Info): boolean {
    return this.#marker?.branch.startsWith(run) === false;
  }

  async write(session: Session): Promise<void> {
    const info = await session.info();
    if (this.#marker === null || !info.isPrimary || this.isReplaced(info))
      throw new DatabaseError("the server that answers is not the promoted one");
    const marker = {
      ...this.#marker,
      beat: this.#marker.beat + 1,
      timeline: info.timeline,
      position: info.position,
    };
    this.#marker = marker;
    await session.call(...markCommand(marker));
    if (this.#marker === marker) void this.#remember(marker);
  }

  async last(): Promise<Marker | null> {
    await this.#saving;
    return readFile(this.#file, "utf8")
      .then(JSON.parse)
      .catch(() => null);
  }

  async forget(): Promise<void> {
    this.end();
    await this.#saving;
    await rm(this.#file, { force: true });
  }

  /** A slow disk skips markers, and a full one is no reason to stay down. */
  #remember(marker: Marker): Promise<unknown> {
    const save = async (): Promise<void> => {
      if (this.#marker !== marker) return;
      await mkdir(dirname(this.#file), { recursive: true, mode: 0o700 });
      await replaceFile(this.#file, JSON.stringify(marker));
    };
    this.#saving = this.#saving.then(save).catch(() => {});
    return this.#saving;
  }
}
