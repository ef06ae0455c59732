/** A witness's servers: the admin API and, if configured, the name server, the metrics and the dashboard. */

import { resolve } from "node:path";
import type { WitnessConfig } from "../core/model/config.js";
import type { Witness } from "../core/witness/witness.js";
import type { Log } from "../io/log/log.js";
import { beatTaker, type TakeBeat } from "../protocol/admin/beat.js";
import type { ConfigBackend } from "../protocol/admin/wire-config.js";
import { parseAddress } from "../protocol/transport/address.js";
import { codeOf, messageOf } from "../runtime/failure.js";
import type { Closer } from "../runtime/stop.js";
import { packageVersion } from "../version.js";
import type { AdminBackend } from "./admin/calls.js";
import { type PipelineParts, requestPipeline, withTls } from "./admin/pipeline.js";
import { startAdminServer } from "./admin/server.js";
import { startMetricsServer } from "./metrics/server.js";
import { type DnsServer, startDnsServer } from "./name-server/server.js";
import { ZoneView } from "./name-server/zone-data.js";

/** The servers' dependencies. */
export interface Served extends PipelineParts {
  readonly self: WitnessConfig;
  /**
   * The servers whose addresses come from an applied configuration. A wrong one must not stop the witness from
   * starting.
   */
  readonly applied: readonly ("metrics" | "dashboard")[];
  readonly dataDir: string;
  /** As in `RunOptions`. */
  readonly localActions: boolean;
  readonly witness: Witness;
  readonly changes: ConfigBackend;
  readonly trials: Required<Pick<AdminBackend, "testNotify">>;
  readonly monoMs: () => number;
}

/** Starts all servers; `closers` stop them. Rejects if a port cannot be bound. */
export async function startServers(served: Served, closers: Closer[]): Promise<void> {
  const backend = await startAdmin(served, closers);
  const dns = await startNameServer(served, closers);
  await startMetrics(served, dns, closers).catch(
    continueWithout("metrics", served.applied, served.drivers.log),
  );
  await startDashboard(served, backend, closers).catch(
    continueWithout("dashboard", served.applied, served.drivers.log),
  );
}

/** Logs that a server cannot listen on an applied address; rethrows any other error. */
export function continueWithout(
  server: Served["applied"][number],
  applied: Served["applied"],
  log: Pick<Log, "error">,
): (thrown: unknown) => void {
  return (thrown) => {
    const code = codeOf(thrown);
    if (code !== `${server}_listen` || !applied.includes(server)) throw thrown;
    log.error({ code }, `${messageOf(thrown)}, and restart it. Until then it runs without the ${server}`);
  };
}

async function startAdmin(served: Served, closers: Closer[]): Promise<AdminBackend> {
  const { self, runtime, drivers, logins, dataDir } = served;
  const { log } = drivers;
  const backend: AdminBackend = {
    request: requestPipeline(served),
    askToLeave: (...query) => served.drivers.transport.askToLeave(...query),
    testNotify: (query) => served.trials.testNotify(query),
    beat: beatsOf(served),
    config: served.changes,
    history: () => runtime.history(),
    state: () => runtime.state(),
    subscribe: (listener) => runtime.subscribe(listener),
  };
  const local = { path: resolve(dataDir, "admin.sock"), name: `local at ${self.id}` };
  const admin = await startAdminServer({
    address: self.admin,
    backend,
    log,
    version: packageVersion(),
    logins,
    local,
  });
  closers.push(() => admin.close(1000));
  runtime.subscribe((event) => {
    if (event.kind === "role") admin.setServing(event.leader !== null);
  });
  return backend;
}

function beatsOf({ self, runtime }: Served): TakeBeat {
  return beatTaker(
    self.id,
    () => runtime.state().config,
    (name) => runtime.postSoon({ kind: "beat", name }),
  );
}

async function startNameServer(
  { self, witness, drivers, monoMs }: Served,
  closers: Closer[],
): Promise<DnsServer | null> {
  if (self.dns === null) return null;
  const zones = new ZoneView((agent, group) => witness.hearsServing(agent, group, monoMs()));
  const dns = await startDnsServer({
    ...parseAddress(self.dns, "dns"),
    lookup: () => zones.data(witness.state, witness.leaderContactAgeMs(monoMs())),
    onProblem: (message, cause) =>
      drivers.log.warn({ code: "dns", ...(cause === undefined ? {} : { err: cause }) }, message),
  });
  closers.push(() => dns.close());
  return dns;
}

async function startMetrics(served: Served, dns: DnsServer | null, closers: Closer[]): Promise<void> {
  const { config, self, runtime, drivers, logins } = served;
  if (self.metrics === undefined) return;
  const { storage, transport, tallies, log } = drivers;
  const metrics = await startMetricsServer({
    ...parseAddress(self.metrics, "metrics"),
    version: packageVersion(),
    status: async (filter) =>
      withTls(
        await runtime.request(
          { kind: "status", linearizable: false, ...(filter && { filter }) },
          new AbortController().signal,
        ),
        served,
      ),
    logins,
    beat: beatsOf(served),
    isOpen: config.tls?.metrics === "open",
    peers: () => transport.stats(),
    disk: () => storage.stats,
    dns: () => dns?.stats() ?? null,
    lateness: runtime.lateness,
    tallies,
    log,
  });
  closers.push(() => metrics.close());
  log.info({ address: self.metrics, port: metrics.port }, "metrics are served");
}

async function startDashboard(served: Served, backend: AdminBackend, closers: Closer[]): Promise<void> {
  const { config, self, witness, runtime, drivers, logins, localActions } = served;
  if (self.dashboard === undefined) return;
  // A witness without a dashboard keeps none of this in memory.
  const { startDashboardServer } = await import("../dashboard/server/start-thread.js");
  const dashboard = await startDashboardServer({
    ...parseAddress(self.dashboard, "dashboard"),
    version: packageVersion(),
    source: {
      config,
      state: () => runtime.state(),
      present: () => witness.present(),
      peers: () => drivers.transport.stats(),
      // Bypasses the backend, which counts admin requests.
      status: (filter) => withTls(runtime.status(filter), served),
    },
    request: backend.request,
    logins,
    localName: localActions ? `local at ${self.id}` : null,
    sliceTimes: { elapsed: drivers.tallies.dashboardSlices, cpu: drivers.tallies.dashboardSliceCpu },
    log: drivers.log,
  });
  closers.push(() => dashboard.close());
  drivers.log.info({ address: self.dashboard }, "the dashboard is served");
}
