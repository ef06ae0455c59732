/** Runs the clients on their machine, and collects their requests. */
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { until } from "../../../support/until.js";
import type { HostName, TicketsNetwork } from "../tickets/network.js";
import type { LoadOptions, Request } from "./requests.js";

const CLIENTS = fileURLToPath(new URL("./clients.js", import.meta.url));
/** Far longer than the time between two quick requests. Unit: ms. */
const PAUSE_MS = 400;

export class Load {
  /** In the order in which they ended. */
  readonly requests: Request[] = [];
  readonly #child: ChildProcess;

  constructor(network: Pick<TicketsNetwork, "spawnClient">, options: LoadOptions) {
    this.#child = network.spawnClient(process.execPath, [CLIENTS, JSON.stringify(options)], {
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.#child.on("message", (message) => {
      if (message === "catch up") this.#child.emit("caught up");
      else this.requests.push(message as Request);
    });
  }

  /** Without the probes. */
  get ofClients(): Request[] {
    return this.requests.filter(({ sort }) => sort !== "probe");
  }

  /** Waits until that site has answered a new request of that sort. */
  async served(site: HostName, wanted: Request["sort"] = "quick"): Promise<void> {
    const fromMs = Date.now();
    await until(`site ${site} answers a ${wanted} request`, () =>
      this.requests.findLast(
        ({ sort, sentMs, work }) => sort === wanted && sentMs > fromMs && work?.site === site,
      ),
    );
  }

  /** Waits for the requests that are under way. Moves without a pause could block every attempt to connect. */
  async caughtUp(): Promise<void> {
    this.#child.send("catch up");
    await once(this.#child, "caught up");
  }

  /** Waits until new requests get no answer. */
  async paused(): Promise<void> {
    const lastMs = (): number =>
      this.requests.findLast(({ sort }) => sort === "quick")?.endedMs ?? Date.now();
    await until("the clients wait", () => Date.now() - lastMs() > PAUSE_MS, { everyMs: 10 });
  }

  /** Resolves when every client's request has ended. */
  async finish(): Promise<void> {
    assert.ok(this.#child.connected, "the clients have died");
    this.#child.send("finish");
    assert.deepEqual(await once(this.#child, "close"), [0, null]);
  }
}
