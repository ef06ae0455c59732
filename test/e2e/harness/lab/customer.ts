/** What a customer of the lab has seen: the log of one `visitor.ts`. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { type Comparison, expectTrueStatus, type Outcome } from "../../../support/true-status.js";
import { until } from "../../../support/until.js";
import type { Visit } from "./visitor.js";

export function linesOf(path: string): string[] {
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
}

export class Customer {
  readonly #log: string;
  readonly #group: string;
  readonly #witnesses: () => Promise<Comparison["witnesses"]>;
  /** The visits before this one have been checked or excused. */
  #judged = 0;

  /** `group`: that of its service, once Pointsman knows of it. `witnesses`: those that must agree with it now. */
  constructor(log: string, group: string, witnesses: () => Promise<Comparison["witnesses"]>) {
    this.#log = log;
    this.#group = group;
    this.#witnesses = witnesses;
  }

  visits(): readonly Visit[] {
    return linesOf(this.#log).map((line) => JSON.parse(line));
  }

  /** Waits until that site serves the customer steadily, and returns the visits since the last call. */
  async servedBy(site: string): Promise<readonly Visit[]> {
    const known = linesOf(this.#log).length;
    const look = (): readonly Visit[] | false => {
      const visits: Visit[] = linesOf(this.#log)
        .slice(this.#judged)
        .map((line) => JSON.parse(line));
      const latest = visits.slice(known - this.#judged).slice(-30);
      const isSteady = latest.length === 30 && latest.every((visit) => visit.site === site);
      return (
        isSteady && latest.some(({ connection, waiting }) => connection === "kept" && waiting === 0) && visits
      );
    };
    const visits = await until(`${site} serves the customer of ${this.#log}`, look, { everyMs: 500 });
    this.#judged += visits.length;
    await this.expectTrueStatus("served");
    return visits;
  }

  async expectTrueStatus(outcome: Outcome): Promise<void> {
    const isServed = async (): Promise<boolean> => {
      const known = linesOf(this.#log).length;
      const next = await until("the customer asks again", () => linesOf(this.#log)[known]);
      return (JSON.parse(next) as Visit).site !== undefined;
    };
    await expectTrueStatus(
      outcome,
      { groups: [this.#group], witnesses: await this.#witnesses(), isServed, mayLackGroups: true },
      { everyMs: 1000 },
    );
  }

  /** Since the last call of this or of `servedBy`, that site must have answered every request. */
  async undisturbed(site: string): Promise<void> {
    const others = (await this.servedBy(site)).filter((visit) => visit.site !== site);
    assert.equal(
      others.length,
      0,
      `${others.length} bad visits in ${this.#log}: ${JSON.stringify([others[0], others.at(-1)])}`,
    );
  }
}
