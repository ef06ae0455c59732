/**
 * Carries out the witnesses' orders for the balancers of this host, one at a time.
 *
 * The epoch of the last order is on disk beside what it changed, so an order from the past is refused here, also after
 * a restart. Within one epoch the drain comes before the switch.
 */

import { BALANCER_ORDERS_MAX } from "../io/limits/host.js";
import { dial } from "../io/net/dial.js";
import { formatHostPort } from "../io/net/host-port.js";
import {
  type Balancer,
  type BalancerAnswer,
  BalancerError,
  type BalancerOrder,
  type Server,
  type Setting,
} from "../kinds/balancers/contract.js";
import type { BalancerConfig } from "../kinds/balancers/drivers.js";
import { openBalancer } from "../kinds/balancers/drivers.js";

/** Timeout for connecting to a server. Unit: ms. */
const CONNECT_MS = 1000;

type OnChanged = (order: BalancerOrder, message: string) => void;

export class Balancers {
  readonly #onChanged: OnChanged;
  readonly #configs: readonly BalancerConfig[];
  #queue: Promise<unknown> = Promise.resolve();
  /** Queued and running orders, as text: a duplicate that arrives meanwhile gets the same answer. */
  readonly #pending = new Map<string, Promise<BalancerAnswer>>();

  constructor(configs: readonly BalancerConfig[], onChanged: OnChanged = () => {}) {
    this.#configs = configs;
    this.#onChanged = onChanged;
  }

  /** Returns a description of what went wrong. Never rejects. */
  async prepare(): Promise<string[]> {
    const results = await Promise.allSettled(this.#configs.map((config) => openBalancer(config).prepare()));
    return results.flatMap((result) =>
      result.status === "rejected" ? [refusalOf(result.reason).message] : [],
    );
  }

  /** Never rejects. */
  carryOut(order: BalancerOrder): Promise<BalancerAnswer> {
    const key = JSON.stringify([order.action, order.group, order.site, order.epoch]);
    const known = this.#pending.get(key);
    if (known !== undefined) return known;
    if (this.#pending.size >= BALANCER_ORDERS_MAX)
      return Promise.resolve(
        answer("balancer_failed", "too many orders are waiting at this agent: is a file system hanging?"),
      );
    const answered = this.#carryOut(order)
      .catch(refusalOf)
      .finally(() => this.#pending.delete(key));
    this.#pending.set(key, answered);
    return answered;
  }

  async #carryOut(order: BalancerOrder): Promise<BalancerAnswer> {
    const config = this.#configs.find(({ group }) => group === order.group);
    const servers = config?.servers.filter(({ site }) => site === order.site) ?? [];
    if (config === undefined || servers.length === 0) {
      const what = config === undefined ? "no balancer for" : `no servers at site ${order.site} for`;
      const message = `the agent's file has ${what} group ${order.group}: add that under \`balancers\`, and restart the agent`;
      throw new BalancerError(message, "balancer_not_configured");
    }
    // A check changes nothing, and must not keep a switch waiting.
    if (order.action === "check") return check(openBalancer(config), order);
    const changed = this.#queue.then(() => change(config, order));
    this.#queue = changed.catch(() => {});
    const result = await changed;
    if (result.changed) this.#onChanged(order, result.message);
    if (order.action !== "verify" || result.code !== "ok" || !openBalancer(config).isTcp) return result;
    const alive = await Promise.any(servers.map(reach)).catch(() => null);
    if (alive !== null)
      return { ...result, message: `${result.message}, where ${alive} accepts connections` };
    const all = servers.map(formatHostPort).join(", ");
    throw new BalancerError(
      `no server of site ${order.site} accepts a connection from this host (${all})`,
      "balancer_not_ready",
    );
  }
}

async function check(balancer: Balancer, order: BalancerOrder): Promise<BalancerAnswer> {
  await balancer.check();
  return conflictOf((await balancer.read()).setting, order) ?? answer("ok", "it could be switched");
}

async function change(config: BalancerConfig, order: BalancerOrder): Promise<BalancerAnswer> {
  const balancer = openBalancer(config);
  const { setting, isInForce } = await balancer.read();
  const conflict = conflictOf(setting, order);
  if (conflict !== null) return conflict;
  const { action, group, epoch } = order;
  const site = action === "drain" ? null : order.site;
  const changed = !isInForce || setting?.epoch !== epoch || setting.site !== site;
  if (changed) await balancer.set({ group, epoch, site });
  if (site !== null) return { ...answer("ok", `${config.kind} sends to ${site}`), changed };
  const sessions = await balancer.sessions(config.servers.filter((server) => server.site !== order.site));
  return { code: "ok", message: `${config.kind} takes no new sessions`, changed, sessions };
}

function conflictOf(
  setting: Setting | null,
  { action, group, site, epoch }: BalancerOrder,
): BalancerAnswer | null {
  if (setting === null) return null;
  const isSwitched = setting.epoch === epoch && setting.site !== null;
  if (setting.group !== group || (isSwitched && setting.site !== site)) {
    const last = `group ${setting.group}, site ${setting.site ?? "none"}, epoch ${setting.epoch}`;
    return answer(
      "foreign_change",
      `the balancer was switched by another group or cluster (${last}): if that one is gone, delete the line \`# pointsman:\` in the agent's file for it`,
    );
  }
  if (setting.epoch <= epoch && !(isSwitched && action === "drain")) return null;
  return answer(
    "stale_epoch",
    `the balancer has taken a newer order (epoch ${setting.epoch}) than this one (epoch ${epoch}): nothing was changed`,
  );
}

/** Resolves with the server's address if it accepts a connection. */
function reach(server: Server): Promise<string> {
  return new Promise((resolve, reject) => {
    const stop = dial({ to: server, timeoutMs: CONNECT_MS }, (end) => {
      clearTimeout(timer);
      if (end instanceof Error) return reject(end);
      end.destroy();
      resolve(formatHostPort(server));
    });
    const timer = setTimeout(() => {
      stop();
      reject(new Error("no answer"));
    }, CONNECT_MS);
  });
}

function answer(code: string, message: string): BalancerAnswer {
  return { code, message, changed: false, sessions: 0 };
}

function refusalOf(error: unknown): BalancerAnswer {
  return error instanceof BalancerError
    ? answer(error.code, error.message)
    : answer("balancer_failed", String(error));
}
