/**
 * No false alarms (S5). A witness that reports a target down has seen as many failed probes as the configuration
 * requires. A majority that moves a group away from its primary had a real problem with that site shortly before: the
 * service, an agent, or a link fault. Random packet loss, a witness's own pause and silent witnesses do not count as
 * reasons.
 */
import { allTargets } from "../../src/core/model/config.js";
import { DATA_TARGET } from "../../src/core/model/database/data.js";
import type { State } from "../../src/core/model/state.js";
import { setOf } from "../../src/core/model/together.js";
import type { Input } from "../../src/core/witness/contract.js";
import { isWrongPort } from "../document.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

type Probed = Extract<Input, { kind: "probed" }>;

/** From the end of a fault to the last switch it may cause: detection, hold-down, a running plan. Unit: ms. */
const MEMORY_MS = 12_000;
/** A report may wait this long in the socket of a paused witness, and be logged when that resumes. Unit: ms. */
const REPORT_DELAY_MS = 30_000;

/** Time until a host reports that its tools work again. Unit: ms. */
const RECOVERED_MS = 1500;

const EVERYBODY = "*";

export function watchAlarms(world: World, hosts: Hosts): void {
  const { config } = world.options;
  /** When something was last wrong between a witness and a site of a group: "w-a shop/a". */
  const troubledMs = new Map<string, number>();
  const checked = new Map<string, number>();
  const checkedRecords = new WeakSet<object>();
  let appliedIndex = 0;
  /** If a round trip may exceed the probe timeout, silence needs no fault to explain it. */
  const isSlow =
    2 * world.network.delayMs[1] >=
    Math.min(
      ...config.groups.flatMap(({ sites }) => sites.flatMap((site) => site.targets.map((t) => t.timeoutMs))),
    );
  // An agent's problem reaches every witness, even one that has not probed since.
  const wasTroubled = (witness: string, group: string, site: string | null): boolean =>
    [`${witness} ${group}/${site}`, `${EVERYBODY} ${site}`].some(
      (place) => (troubledMs.get(place) ?? -MEMORY_MS) >= world.agenda.nowMs - MEMORY_MS,
    );

  /**
   * The results of probes, as the configuration counts them: `fall` failures without a success, over `confirm` by
   * the witness's own clock; then `rise` successes.
   */
  const results = new Map<
    string,
    { bad: number; good: number; badMs: number; isDown: boolean; downMs: number }
  >();
  const tickedMs = new Map<string, number>();
  const limits = new Map(allTargets(config).map(({ key, target }) => [key, target]));
  const hasConfirm = allTargets(config).some(({ target }) => target.confirmMs !== undefined);
  const count = (witness: string, { target, result }: Probed): void => {
    const { fall = 1, rise = 1, confirmMs = 0, lateMs } = limits.get(target) ?? {};
    const isOk = result.kind === "ok";
    const one = results.get(`${witness} ${target}`) ?? {
      bad: 0,
      good: 0,
      badMs: 0,
      isDown: false,
      downMs: Number.NEGATIVE_INFINITY,
    };
    results.set(`${witness} ${target}`, one);
    one.good = isOk ? one.good + 1 : 0;
    const ownMs = tickedMs.get(witness) ?? 0;
    // The clock of a new incarnation may start at any value.
    if (one.bad === 0 || ownMs < one.badMs) one.badMs = ownMs;
    one.bad = isOk ? 0 : one.bad + 1;
    if (one.bad >= fall && ownMs - one.badMs >= confirmMs) one.isDown = true;
    // After one probe has waited for that long, the next ones count before they end.
    if (lateMs !== undefined && result.kind === "ambiguous") one.isDown = true;
    if (one.good >= rise) one.isDown = false;
    if (one.isDown) one.downMs = world.agenda.nowMs;
  };

  /** A result is outdated if the configuration has changed the check's port since its probe was sent. */
  const ports = new Map<string, { readonly isWrong: boolean; readonly firstProbe: number }>();
  /** Where probes overlap, a result is outdated once a later probe was answered. */
  const answered = new Map<string, number>();
  const isOvertaken = ({ id, incarnation }: Process, { target, probe, result }: Probed): boolean => {
    const place = `${id} ${incarnation} ${target}`;
    if (probe < (ports.get(place)?.firstProbe ?? 0)) return true;
    if (!hasConfirm) return false;
    if (probe < (answered.get(place) ?? 0)) return true;
    if (result.kind !== "ambiguous") answered.set(place, probe);
    return false;
  };

  const checkWitnesses = ({ witnesses, appliedIndex: now }: State): void => {
    const from = appliedIndex;
    appliedIndex = Math.max(from, now);
    if (now <= from) return;
    for (const { witness, observations } of Object.values(witnesses)) {
      if (checkedRecords.has(observations)) continue;
      checkedRecords.add(observations);
      for (const [target, { opinion, index, evidence }] of Object.entries(observations)) {
        if (opinion !== "down" || index <= from || target.includes("/agent ")) continue;
        // Checked in data.ts and heartbeats.ts.
        if (target.endsWith(DATA_TARGET) || limits.get(target)?.probe.kind === "heartbeat") continue;
        if (
          (results.get(`${witness} ${target}`)?.downMs ?? -REPORT_DELAY_MS) <
          world.agenda.nowMs - REPORT_DELAY_MS
        )
          throw new Violation(
            "S5 NoFalseAlarm",
            `${witness} reports ${target} down without a reason: ${evidence.text}`,
          );
      }
    }
  };

  /** When a witness last received a beat directly: "w-a shop-a". */
  const beatMs = new Map<string, number>();
  const heartbeats = allTargets(config).filter(({ target }) => target.probe.kind === "heartbeat");
  /** A single lost beat is not a reason. */
  const noteBeats = (witness: string): void => {
    for (const { group, site, target } of heartbeats) {
      const name = target.probe.kind === "heartbeat" ? target.probe.name : "";
      if (world.agenda.nowMs - (beatMs.get(`${witness} ${name}`) ?? 0) > 2.5 * target.intervalMs)
        troubledMs.set(`${witness} ${group.id}/${site}`, world.agenda.nowMs);
    }
  };

  const noteHosts = (): void => {
    // It may have failed while no witness was running, and reports that until it has succeeded a few times.
    for (const { site, isSound, failedAtMs } of hosts.all)
      if (!isSound || failedAtMs >= world.agenda.nowMs - RECOVERED_MS)
        troubledMs.set(`${EVERYBODY} ${site}`, world.agenda.nowMs);
  };

  world.watch({
    onInput: (process, input) => {
      const { id } = process;
      if (input.kind === "tick" && hasConfirm) tickedMs.set(id, input.monoMs);
      if (input.kind === "tick") noteBeats(id);
      if (input.kind === "beat") beatMs.set(`${id} ${input.name}`, world.agenda.nowMs);
      // A probe that could not be evaluated says nothing about the target.
      if (input.kind === "probed" && input.result.kind !== "failed" && !isOvertaken(process, input))
        count(id, input);
    },
    onEffect: ({ id, incarnation, witness }, effect) => {
      if (effect.kind !== "probe") return;
      const [place, isWrong] = [`${id} ${incarnation} ${effect.target}`, isWrongPort(effect.spec)];
      if (ports.get(place)?.isWrong !== isWrong) ports.set(place, { isWrong, firstProbe: effect.probe });
      const [group = "", site] = effect.target.split("/");
      // If the state does not track which checks are new, a mistyped check is a valid reason.
      const isMistyped =
        isWrong &&
        !world.outside.isWrongPortOpen &&
        witness?.state.groups[group]?.newChecks?.includes(effect.target) !== true;
      const isUp = world.outside.isUp(effect.target, id) && !isMistyped;
      if (!(isUp && world.network.isSound(id, `site ${site}`)))
        troubledMs.set(`${id} ${group}/${site}`, world.agenda.nowMs);
      noteHosts();
    },
    onState: ({ witness }) => {
      noteHosts();
      if (witness !== null) checkWitnesses(witness.state);
      for (const { id, plan, ticket } of isSlow ? [] : Object.values(witness?.state.groups ?? {})) {
        if (plan === null || plan.epoch <= (checked.get(id) ?? 0)) continue;
        checked.set(id, plan.epoch);
        if (plan.kind !== "failover" || plan.by !== "policy" || plan.reason.startsWith("the ")) continue;
        const from = plan.from ?? ticket.site;
        const troubled = world.processes.filter((process) =>
          [{ id }, ...setOf(config, id)].some((group) => wasTroubled(process.id, group.id, from)),
        );
        if (troubled.length * 2 <= config.witnesses.length)
          throw new Violation(
            "S5 NoFalseAlarm",
            `${id} leaves ${from}, and only [${troubled.map((process) => process.id)}] had a reason: ${plan.reason}`,
          );
      }
    },
  });
}
