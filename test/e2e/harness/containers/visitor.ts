/** A client that keeps asking every site, whichever is primary. */
import { get } from "node:http";

const EVERY_MS = 50;
const TIMEOUT_MS = 2000;

export class Visitor {
  /** The sites that have answered, in turn, such as "aba". Two at once would alternate. */
  turns = "";
  /** When the latest answer was asked for. */
  servedAt = 0;
  #turnBeganAt = 0;
  readonly #timer: NodeJS.Timeout;

  /** `urls`: by site, whose name is one letter. */
  constructor(urls: Readonly<Record<string, string>>) {
    this.#timer = setInterval(() => {
      for (const [site, url] of Object.entries(urls)) this.#ask(site, url);
    }, EVERY_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #ask(site: string, url: string): void {
    const askedAt = performance.now();
    const request = get(url, { agent: false, timeout: TIMEOUT_MS }, (response) => {
      response.resume();
      // A slow answer may be from before the other site took over.
      if (response.statusCode !== 200 || askedAt < this.#turnBeganAt) return;
      this.servedAt = askedAt;
      if (this.turns.endsWith(site)) return;
      this.turns += site;
      this.#turnBeganAt = performance.now();
    });
    request.on("timeout", () => request.destroy()).on("error", () => {});
  }
}
