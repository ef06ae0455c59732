/** Wires up the parts that let a running witness accept configuration changes. */

import { witnessCost } from "../../config/cost.js";
import type { WitnessId } from "../../core/base/ids.js";
import type { ConfigMessage } from "../../core/model/config-change.js";
import { installGuard } from "../../io/allow/guard.js";
import { protectSecretsOf } from "../../io/secrets/protect.js";
import { loadRouteDrivers } from "../../kinds/routes/drivers.js";
import type { Closer } from "../../runtime/stop.js";
import type { Runtime } from "../runtime.js";
import { tuneEngineForChange, tuneEngineForProbes } from "../v8-settings.js";
import type { Drivers } from "../world.js";
import { type ChangesOptions, ConfigChanges } from "./changes.js";
import type { LocalRules } from "./local.js";
import type { OwnFile } from "./own-file.js";
import type { Started } from "./own-settings.js";
import { Trials } from "./trials.js";
import { tryHere } from "./try-here.js";
import { UnstatedFences } from "./unstated-fences.js";
import { Versions } from "./versions.js";

/** How often the files and the secrets are reread, besides before each trial. Unit: ms. */
const READ_EVERY_MS = 10_000;
/** Applying a large configuration pauses the witness, so non-urgent work is deferred by this long. Unit: ms. */
const DEFER_MS = 1000;

/** Pass messages from other witnesses to `onMessage`; `changes` serves the admin API. */
export function acceptConfigChanges(
  parts: {
    readonly self: WitnessId;
    readonly own: ChangesOptions["own"];
    readonly started: Started;
    readonly rules: LocalRules;
    readonly ownFile: OwnFile | null;
    readonly runtime: Runtime;
    readonly drivers: Drivers;
  },
  closers: Closer[],
): {
  readonly onMessage: (from: WitnessId, message: ConfigMessage) => void;
  readonly changes: ConfigChanges;
  readonly trials: Trials;
  readonly unstatedFences: UnstatedFences;
} {
  const { self, started, rules, runtime, drivers } = parts;
  const { transport, log } = drivers;
  // Never uninstalled, because steps may still be running during shutdown.
  installGuard(rules);
  const unstatedFences = new UnstatedFences();
  const checkTexts = (): void => {
    void changes.storeFoundingFile();
    void parts.ownFile?.check(runtime.state().config);
    void unstatedFences.check(runtime.state());
  };
  const timer = setInterval(() => {
    void rules.refresh();
    if (!runtime.hasStarted) return;
    void protectSecretsOf(runtime.state().config ?? started.config);
    checkTexts();
  }, READ_EVERY_MS).unref();
  closers.push(() => clearInterval(timer));
  const send = (to: WitnessId, message: ConfigMessage): void => transport.send(to, message, { urgent: true });
  const versions = new Versions(self, () => runtime.state(), send);
  runtime.subscribe((event) => {
    if (event.kind !== "audit" || event.record.kind !== "config" || event.record.group !== null) return;
    const { config } = runtime.state();
    if (config === null) return;
    void protectSecretsOf(config);
    versions.announce();
    // The core must not be called while it publishes an event.
    setImmediate(checkTexts);
    setTimeout(() => {
      rules.warnOfForbidden();
      tuneEngineForProbes(witnessCost(config));
    }, DEFER_MS).unref();
    // If a provider cannot be loaded, the step that needs it reports the error.
    void loadRouteDrivers(config).catch(() => undefined);
  });
  const trials = new Trials({
    self,
    state: () => runtime.state(),
    send,
    testHere: ({ receivers, by }) => drivers.notifications.test(runtime.state().config, receivers, by),
    tryHere: async (config) => {
      tuneEngineForChange(witnessCost(config));
      try {
        return await tryHere(() => runtime.state(), config, { ...drivers, witness: self, started, rules });
      } catch (error) {
        log.error(
          { err: error },
          "the trial of a configuration ended with an internal error: please report it",
        );
        return [{ subject: "the trial", outcome: "failed", text: "internal error; see the witness's log" }];
      }
    },
  });
  const look: ChangesOptions["look"] = (group) => drivers.actuator.look(group);
  const changes = new ConfigChanges({ ...parts, trials, versions, look });
  return {
    onMessage: (from, message) =>
      message.kind === "config_version" ? versions.onMessage(from, message) : trials.onMessage(from, message),
    trials,
    changes,
    unstatedFences,
  };
}
