/** A witness's preflight check and steps, connected to the balancers of an agent (worker.ts) without a cluster. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import type { TestContext } from "node:test";
import { fileURLToPath } from "node:url";
import { epoch, siteId } from "../../../src/core/base/ids.js";
import { stopsFailover } from "../../../src/core/model/status/readiness.js";
import type { AskBalancer, BalancerAnswer, BalancerOrder } from "../../../src/kinds/balancers/contract.js";
import type { BalancerConfig } from "../../../src/kinds/balancers/drivers.js";
import { switchByAgents, verifyByAgents } from "../../../src/kinds/routes/balancer/steps.js";
import { text } from "../../../src/protocol/transport/wire/text.js";
import { Preflights } from "../../../src/witness/preflight/preflight.js";
import { subjectOf } from "../../witness/preflight/fixture.js";
import { configure, order } from "../../witness/steps/fixture.js";

const WORKER = fileURLToPath(new URL("./worker.js", import.meta.url));

export interface AgentOptions {
  readonly user?: number;
  /** The command that the agent runs under. */
  readonly under?: readonly string[];
  /** More keys of the group, as YAML. */
  readonly group?: string;
}

export interface Switcher {
  /** The faults of a failover from a to b: lines that begin with "not ready" or "warning". */
  preflight(): Promise<string>;
  /** Runs `route` and `verify`. Returns "done", or the step that failed with its message. */
  move(to: "a" | "b"): Promise<string>;
}

export function startAgent(
  t: TestContext,
  balancers: readonly BalancerConfig[],
  { user = 0, under = [] }: AgentOptions,
): (sent: BalancerOrder) => Promise<BalancerAnswer> {
  const words = [...under, process.execPath, WORKER, JSON.stringify(balancers), String(user)];
  const agent = spawn("env", words, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  t.after(() => agent.kill("SIGKILL"));
  const waiting: ((answer: BalancerAnswer) => void)[] = [];
  agent.on("message", ([id, answer]: [number, BalancerAnswer]) => waiting[id]?.(answer));
  return (sent) => new Promise((resolve) => agent.send([waiting.push(resolve) - 1, sent]));
}

export function startSwitcher(
  t: TestContext,
  balancer: BalancerConfig,
  { group = "", ...options }: AgentOptions = {},
): Switcher {
  const config = configure(
    `    route: [{ balancer: { agents: lb } }]\n    verify: { timeout: 1s }\n    ${group}`,
    "",
    [],
    [["records:", "# records:"]],
  );
  const subject = { ...subjectOf(config), primary: siteId("a"), epoch: epoch(1) };
  const [route] = subject.group.route;
  assert.ok(route?.kind === "balancer");
  const ask = startAgent(t, [balancer], options);
  const askBalancer: AskBalancer = async (_agent, sent) => {
    const answer = await ask(sent);
    return { answer: { ...answer, message: text.decode(text.encode(answer.message)) }, isSent: true };
  };
  return {
    preflight: async () => {
      const faults =
        (await new Preflights({ witness: "w-a", askBalancer, onBug: assert.ifError }).routine(subject)) ??
        assert.fail();
      return faults
        .map((one) => `${stopsFailover(subject.group, one) ? "not ready" : "warning"}: ${one.message}`)
        .join("\n");
    },
    move: async (to) => {
      for (const [step, run] of [
        ["route", switchByAgents],
        ["verify", verifyByAgents],
      ] as const) {
        const context = {
          ...order(config, step, { to, epoch: to === "a" ? 1 : 2 }),
          config,
          witness: "w-a",
          signal: t.signal,
        };
        const { kind, message } = await run(route, context, askBalancer);
        if (kind !== "done") return `${step}: ${message}`;
      }
      return "done";
    },
  };
}

/** With neither field, there is no fault and the failover works. */
export interface Expected {
  /** What the preflight check says. */
  readonly says?: RegExp;
  /** How the failover then fails, which shows that the alarm was true. */
  readonly fails?: RegExp;
}

/** `client`: the site that answers a new connection. */
export async function assertFailover(
  switcher: Switcher,
  { says = /^$/, fails }: Expected,
  client: () => Promise<string>,
): Promise<void> {
  assert.match(await switcher.preflight(), says);
  assert.match(await switcher.move("b"), fails ?? /^done$/);
  if (fails === undefined) for (let count = 0; count < 8; count++) assert.equal(await client(), "b");
}

/** The group is not ready, and that step fails with the same words. */
export function stops(step: "route" | "verify", words: string): Expected {
  return { says: new RegExp(`^not ready: .*${words}`), fails: new RegExp(`^${step}: .*${words}`) };
}
