/** The writers of a deployment, and what was acknowledged to them. They outlive a host's reboot. */
import assert from "node:assert/strict";
import type { ChildProcess, SpawnOptions } from "node:child_process";
import { fileURLToPath } from "node:url";
import { until } from "../../../support/until.js";
import { PLACE } from "../tickets/deployment.js";
import { type HostName, type TicketsNetwork, VIP } from "../tickets/network.js";
import { clockMs } from "../tickets/watched.js";
import type { Ack, Writer } from "./judge.js";

const PROGRAM = fileURLToPath(new URL("./writer.js", import.meta.url));

export class Writers {
  acks: Ack[] = [];
  readonly #children = new Map<Writer, ChildProcess>();
  readonly #sites: readonly HostName[];

  constructor(network: TicketsNetwork, client: string, sites: readonly HostName[]) {
    this.#sites = sites;
    const options: SpawnOptions = { stdio: ["ignore", "ignore", "inherit", "ipc"] };
    for (const [at, writer] of (["outside", ...sites] as const).entries()) {
      const words = (address: string): string[] => [PROGRAM, client, writer, address, String(at * 1e8)];
      const child =
        writer === "outside"
          ? network.spawnClient(process.execPath, words(VIP), options)
          : network.lab.spawn(PLACE[writer], process.execPath, words("127.0.0.1"), options);
      child.on("message", (ack) => this.acks.push(ack as Ack));
      this.#children.set(writer, child);
    }
  }

  /** Lets these write, and pauses the others. */
  run(only: readonly Writer[] = [...this.#children.keys()]): void {
    for (const [writer, child] of this.#children) {
      assert.ok(child.connected, `the writer ${writer} has died`);
      child.send(only.includes(writer));
    }
  }

  latest(writer: Writer, site: HostName, afterMs: number): Ack | undefined {
    return this.acks.findLast((ack) => ack.writer === writer && ack.site === site && ack.sentMs > afterMs);
  }

  /** Waits until any site acknowledges a new row from outside, and returns that site. */
  servedAnywhere(): Promise<HostName> {
    const fromMs = clockMs();
    return until(
      "a site acknowledges a write from outside",
      () => this.#sites.find((site) => this.latest("outside", site, fromMs)),
      { timeoutMs: 60_000 },
    );
  }

  /** Waits until that site acknowledges a new row from outside. */
  async served(site: HostName): Promise<void> {
    const fromMs = clockMs();
    await until(`${site} acknowledges a write from outside`, () => this.latest("outside", site, fromMs), {
      everyMs: 20,
      timeoutMs: 60_000,
    });
  }
}
