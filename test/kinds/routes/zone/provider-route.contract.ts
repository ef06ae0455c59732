/** Zones behind an HTTP API, moved by the actuator: the same promises for every provider. */
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import type { StepName, StepOutcome } from "../../../../src/core/model/state.js";
import { type LossyProxy, startLossyProxy } from "../../../support/lossy-proxy.js";
import {
  actuatorOf,
  configure,
  type LogLine,
  type OrderOptions,
  order,
} from "../../../witness/steps/fixture.js";

export const WWW = "www.example.com";
export const SITE = { a: "192.0.2.1", b: "192.0.2.2" } as const;

/** One provider with the zone example.com. */
export interface Lab {
  /** The route with its API at that URL, as in the document. */
  route(url: string): string;
  readonly url: string;
  readonly secret: string;
  /** Values of a set, sorted; TXT without quotes. */
  values(name: string, type: string): Promise<string[]>;
  /** Writes one A record as somebody else would. */
  put(name: string, address: string): Promise<void>;
  /** "host:port" of a name server with the zone, or null. */
  readonly dns: string | null;
  close(): Promise<void>;
}

interface Provider {
  readonly name: string;
  readonly skip?: string | false;
  /** Refuses a change that is based on what stands no more. */
  readonly compares: boolean;
  readonly start: () => Promise<Lab>;
}

export const plain = (text: string): string => text.replace(/^"|"$/g, "").replace(/\.$/, "");

/** A fresh zone behind a proxy, and a way to run steps on it. */
export async function providerScene(context: TestContext, start: Provider["start"]) {
  const lab = await start();
  context.after(() => lab.close());
  const proxy: LossyProxy = await startLossyProxy(lab.url);
  context.after(() => proxy.close());
  const lines: LogLine[] = [];
  const run = async (
    step: StepName,
    options: OrderOptions & { readonly url?: string; readonly secret?: string } = {},
  ): Promise<StepOutcome> => {
    const verify = lab.dns === null ? "" : `\n    verify: { servers: ${lab.dns} }`;
    const config = configure(`    route: [{ ${lab.route(options.url ?? proxy.url)} }]${verify}`);
    const secrets = () => Promise.resolve(Buffer.from(options.secret ?? lab.secret));
    const { actuator, lines: logged } = actuatorOf(context, config, { secrets });
    const outcome = await actuator.run(order(config, step, { deadlineMs: 60_000, ...options }));
    lines.push(...logged);
    return outcome;
  };
  const stands = async (site: "a" | "b", epoch: number): Promise<void> => {
    assert.deepEqual(await lab.values(WWW, "A"), [SITE[site]]);
    const marks = await lab.values(`_pointsman.${WWW}`, "TXT");
    assert.deepEqual(marks, [`epoch=${epoch} site=${site} group=shop`]);
  };
  return { lab, proxy, run, stands, lines };
}

/** Registers the suite for one provider. */
export function providerContract({ name, skip = false, compares, start }: Provider): void {
  describe(name, { skip, concurrency: false }, () => {
    test("names move with their epoch record; the past and a stranger's record change nothing", async (context) => {
      const { lab, run, stands } = await providerScene(context, start);
      const first = await run("route", { to: "a", epoch: 6 });
      assert.equal(first.kind, "done", first.message);
      await stands("a", 6);
      const second = await run("route");
      assert.equal(second.kind, "done", second.message);
      assert.match(second.detail, /A 192\.0\.2\.1 -> A 192\.0\.2\.2/);
      await stands("b", 7);
      assert.equal((await run("route", { attempt: 2 })).kind, "done", "again is no harm");
      const late = await run("route", { to: "a", epoch: 6 });
      assert.deepEqual(
        [late.kind, late.code, late.retriable],
        ["failed", "stale_epoch", false],
        late.message,
      );
      await stands("b", 7);
      await lab.put(WWW, "203.0.113.9");
      const stranger = await run("route", { to: "a", epoch: 8 });
      assert.deepEqual([stranger.kind, stranger.code], ["failed", "foreign_change"], stranger.message);
      assert.deepEqual(await lab.values(WWW, "A"), ["203.0.113.9"]);
    });

    test("a wildcard moves, and a type that only one site has is there only while that one is primary", async (context) => {
      const lab = await start();
      context.after(() => lab.close());
      const verify = lab.dns === null ? "" : `\n    verify: { servers: ${lab.dns} }`;
      const config = configure(
        `    route: [{ ${lab.route(lab.url)} }]${verify}`,
        "",
        [],
        [
          ["api.gtm.example.com", '"*.example.com"'],
          ["A: 192.0.2.1", 'A: 192.0.2.1, AAAA: "2001:db8::1"'],
        ],
      );
      const { actuator } = actuatorOf(context, config, {
        secrets: () => Promise.resolve(Buffer.from(lab.secret)),
      });
      const wildcard = name === "Route 53" ? "\\052.example.com" : "*.example.com";
      for (const [to, epoch, address, ipv6] of [
        ["a", 6, "192.0.2.3", ["2001:db8::1"]],
        ["b", 7, "192.0.2.4", []],
      ] as const) {
        for (const step of lab.dns === null ? (["route"] as const) : (["route", "verify"] as const)) {
          const outcome = await actuator.run(order(config, step, { deadlineMs: 60_000, to, epoch }));
          assert.equal(outcome.kind, "done", outcome.message);
        }
        assert.deepEqual([await lab.values(wildcard, "A"), await lab.values(WWW, "AAAA")], [[address], ipv6]);
      }
    });

    test("a change whose answer is lost is looked up, not assumed to have failed", async (context) => {
      const { proxy, run, stands } = await providerScene(context, start);
      proxy.losses = 1;
      const outcome = await run("route");
      assert.equal(outcome.kind, "done", outcome.message);
      assert.equal(proxy.losses, 0);
      await stands("b", 7);
    });

    test("an order that is overtaken between its read and its change", async (context) => {
      const { lab, proxy, run, stands } = await providerScene(context, start);
      assert.equal((await run("route", { to: "a", epoch: 6 })).kind, "done");
      let overtaken: StepOutcome | null = null;
      proxy.onChange = async () => {
        if (overtaken !== null) return;
        overtaken = await run("route", { to: "a", epoch: 8, url: lab.url });
      };
      const late = await run("route");
      assert.equal((overtaken as StepOutcome | null)?.kind, "done");
      if (compares) {
        assert.deepEqual([late.kind, late.code], ["failed", "stale_epoch"], "the provider refused it");
      } else {
        // What docs/reference/routes.md says: it wins, until the newer plan verifies.
        await stands("b", 7);
        const verified = await run("verify", { to: "a", epoch: 8 });
        assert.equal(verified.code, "ok", verified.message);
      }
      await stands("a", 8);
    });

    test("a wrong key is reported with the remedy, and neither the message nor the log repeats it", async (context) => {
      const { run, lines } = await providerScene(context, start);
      const secret = "wrong-and-never-to-be-shown";
      const outcome = await run("route", { secret });
      assert.deepEqual([outcome.kind, outcome.code, outcome.retriable], ["failed", "api_denied", false]);
      assert.ok(!JSON.stringify([outcome, lines]).includes(secret));
    });
  });
}
