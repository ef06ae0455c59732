/**
 * Carries out the witnesses' orders for the balancers of this host; those of one group never overlap.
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
  type BalancerFinding,
  type BalancerOrder,
  type Server,
  type Setting,
} from "../kinds/balancers/contract.js";
import { type BalancerConfig, openBalancer } from "../kinds/balancers/drivers.js";
import { atRisk, formatFindings, isWarning } from "../kinds/balancers/findings.js";

/** Timeout for connecting to a server. Unit: ms. */
const CONNECT_MS = 1000;

type OnChanged = (order: BalancerOrder, message: string) => void;

export class Balancers {
  readonly #onChanged: OnChanged;
  readonly #opened: readonly { readonly config: BalancerConfig; readonly balancer: Balancer }[];
  /** By group; null: the one queue of all balancers that do not batch their changes. */
  readonly #queues = new Map<string | null, Promise<unknown>>();
  /** Queued and running orders, as text: a duplicate that arrives meanwhile gets the same answer. */
  readonly #pending = new Map<string, Promise<BalancerAnswer>>();

  constructor(configs: readonly BalancerConfig[], onChanged: OnChanged = () => {}) {
    this.#opened = configs.map((config) => ({ config, balancer: openBalancer(config) }));
    this.#onChanged = onChanged;
  }

  /** Returns a description of what went wrong. Never rejects. */
  async prepare(): Promise<string[]> {
    const results = await Promise.allSettled(this.#opened.map(({ balancer }) => balancer.prepare()));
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
    const opened = this.#opened.find(({ config }) => config.group === order.group);
    const servers = opened?.config.servers.filter(({ site }) => site === order.site) ?? [];
    if (opened === undefined || servers.length === 0) {
      const what = opened === undefined ? "no balancer for" : `no servers at site ${order.site} for`;
      const message = `the agent's file has ${what} group ${order.group}: add that under \`balancers\`, and restart the agent`;
      throw new BalancerError(message, "balancer_not_configured");
    }
    const { config, balancer } = opened;
    // A check changes nothing, and must not keep a switch waiting.
    if (order.action === "check") return check(balancer, servers, order);
    const queue = balancer.batchesChanges ? order.group : null;
    const changed = Promise.resolve(this.#queues.get(queue)).then(() => change(balancer, config, order));
    this.#queues.set(queue, Promise.allSettled([changed]));
    const result = await changed;
    if (result.changed) this.#onChanged(order, result.message);
    if (order.action !== "verify" || result.code !== "ok") return result;
    return { ...result, message: result.message + (await verify(balancer, servers, order.site)) };
  }
}

/** The harmless parts of `change` and `verify`. */
async function check(
  balancer: Balancer,
  servers: readonly Server[],
  order: BalancerOrder,
): Promise<BalancerAnswer> {
  const reaching = reachFindings(balancer, servers, order.site);
  const conflict = conflictOf((await balancer.read()).setting, order);
  if (conflict !== null) return conflict;
  await balancer.tryWrite();
  const findings = [...(await balancer.inspect(order.site)), ...(await reaching)];
  return answer("ok", `it could be switched${formatFindings(findings)}`);
}

/** Returns what it saw, to follow the message of the switch. */
async function verify(balancer: Balancer, servers: readonly Server[], site: string): Promise<string> {
  const alive = balancer.isTcp
    ? await Promise.any(servers.map(reach)).catch(() => Promise.reject(notReady(servers, site)))
    : null;
  const findings = await balancer.inspect(site);
  const fault = findings.find((one) => !isWarning(one));
  if (fault !== undefined) throw new BalancerError(fault.message, fault.code);
  const warning = findings[0] === undefined ? "" : `; but ${findings[0].message}`;
  return `${alive === null ? "" : `, where ${alive} accepts connections`}${warning}`;
}

/** Never rejects. */
async function reachFindings(
  balancer: Balancer,
  servers: readonly Server[],
  site: string,
): Promise<BalancerFinding[]> {
  if (!balancer.isTcp) return [];
  // `verify` also tries again, so one lost packet is no fault.
  const results = await Promise.allSettled(servers.map((server) => reach(server).catch(() => reach(server))));
  const dead = servers.filter((_, at) => results[at]?.status === "rejected");
  if (dead.length === servers.length) return [notReady(servers, site)];
  if (balancer.skipsDeadServers) return [];
  return dead.map((server) =>
    atRisk(
      `${formatHostPort(server)} of site ${site} accepts no connection from this host, and would still get its share of the clients: start it, or remove it from the agent's file`,
    ),
  );
}

function notReady(servers: readonly Server[], site: string): BalancerError {
  const all = servers.map(formatHostPort).join(", ");
  return new BalancerError(
    `no server of site ${site} accepts a connection from this host (${all}): check the service, the firewall, and \`servers\` in the agent's file`,
    "balancer_not_ready",
  );
}

async function change(
  balancer: Balancer,
  config: BalancerConfig,
  order: BalancerOrder,
): Promise<BalancerAnswer> {
  const { setting, isInForce } = await balancer.read();
  const conflict = conflictOf(setting, order);
  if (conflict !== null) return conflict;
  const { action, group, epoch } = order;
  const site = action === "drain" ? null : order.site;
  const changed = !isInForce || setting?.epoch !== epoch || setting.site !== site;
  if (changed) await balancer.set({ group, epoch, site });
  if (site !== null) return { ...answer("ok", `${config.kind} sends to ${site}`), changed };
  const { count, warning } = await balancer.sessions(
    config.servers.filter((server) => server.site !== order.site),
  );
  const message = `${config.kind} takes no new sessions${warning === undefined ? "" : `; but ${warning}`}`;
  return { code: "ok", message, changed, sessions: count };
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
