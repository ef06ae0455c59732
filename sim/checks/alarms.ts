/**
 * No false alarm (S5). A witness that calls a target down had as many failed probes as the document wants; and a
 * majority that moves a group away from its primary really had something wrong between themselves and that site shortly
 * before: the service, an agent, or a fault on the line. Bad luck with single packets, a witness's own pause, and
 * witnesses that say nothing are no reason.
 */
import { allTargets, type TargetKey } from "../../src/core/model/config.js";
import type { State } from "../../src/core/model/state.js";
import { setOf } from "../../src/core/model/together.js";
import type { Input } from "../../src/core/witness/contract.js";
import { isWrongPort } from "../document.js";
import type { Hosts } from "../hosts/hosts.js";
import { Violation } from "../violation.js";
import type { Process, World } from "../world.js";

type Probed = Extract<Input, { kind: "probed" }>;

/** From a fault's end to the last switch that it may cause: detection, hold-down, a plan that runs. Unit: ms. */
const MEMORY_MS = 12_000;
/** What a witness said may lie in the socket of one that stands still, and be written down when it wakes. Unit: ms. */
const WORD_MS = 30_000;

/** A host whose tools work again says so after this time. Unit: ms. */
const RECOVERED_MS = 1500;

const EVERYBODY = "*";

export function watchAlarms(world: World, hosts: Hosts): void {
  const { config } = world.options;
  /** When something was last wrong between a witness and a site of a group: "w-a shop/a". */
  const troubledMs = new Map<string, number>();
  const judged = new Map<string, number>();
  const judgedRecords = new WeakSet<object>();
  let appliedIndex = 0;
  /** Where an answer may take longer than a probe waits, silence is nobody's fault. */
  const isSlow =
    2 * world.network.delayMs[1] >=
    Math.min(
      ...config.groups.flatMap(({ sites }) => sites.flatMap((site) => site.targets.map((t) => t.timeoutMs))),
    );
  // An agent's trouble reaches everybody, also who has not probed since.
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
  const count = (witness: string, target: TargetKey, isOk: boolean): void => {
    const { fall = 1, rise = 1, confirmMs = 0 } = limits.get(target) ?? {};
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
    // The clock of a new incarnation may begin anywhere.
    if (one.bad === 0 || ownMs < one.badMs) one.badMs = ownMs;
    one.bad = isOk ? 0 : one.bad + 1;
    if (one.bad >= fall && ownMs - one.badMs >= confirmMs) one.isDown = true;
    if (one.good >= rise) one.isDown = false;
    if (one.isDown) one.downMs = world.agenda.nowMs;
  };

  /** Where probes overlap, a result is outdated once a later probe was answered. */
  const answered = new Map<string, number>();
  const isOvertaken = ({ id, incarnation }: Process, { target, probe, result }: Probed): boolean => {
    if (!hasConfirm) return false;
    const place = `${id} ${incarnation} ${target}`;
    if (probe < (answered.get(place) ?? 0)) return true;
    if (result.kind !== "ambiguous") answered.set(place, probe);
    return false;
  };

  const judgeWitnesses = ({ witnesses, appliedIndex: now }: State): void => {
    const from = appliedIndex;
    appliedIndex = Math.max(from, now);
    if (now <= from) return;
    for (const { witness, observations } of Object.values(witnesses)) {
      if (judgedRecords.has(observations)) continue;
      judgedRecords.add(observations);
      for (const [target, { opinion, index, evidence }] of Object.entries(observations)) {
        if (opinion !== "down" || index <= from || target.includes("/agent ")) continue;
        // heartbeats.ts judges these.
        if (limits.get(target)?.probe.kind === "heartbeat") continue;
        if ((results.get(`${witness} ${target}`)?.downMs ?? -WORD_MS) < world.agenda.nowMs - WORD_MS)
          throw new Violation(
            "S5 NoFalseAlarm",
            `${witness} calls ${target} down without a reason: ${evidence.text}`,
          );
      }
    }
  };

  /** When a beat last came to a witness itself: "w-a shop-a". */
  const beatMs = new Map<string, number>();
  const heartbeats = allTargets(config).filter(({ target }) => target.probe.kind === "heartbeat");
  /** One beat that is lost is no reason. */
  const noteBeats = (witness: string): void => {
    for (const { group, site, target } of heartbeats) {
      const name = target.probe.kind === "heartbeat" ? target.probe.name : "";
      if (world.agenda.nowMs - (beatMs.get(`${witness} ${name}`) ?? 0) > 2.5 * target.intervalMs)
        troubledMs.set(`${witness} ${group.id}/${site}`, world.agenda.nowMs);
    }
  };

  const noteHosts = (): void => {
    // It may have failed while no witness lived to see it, and reports that until it has worked some times.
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
      // What could not be judged says nothing of the target.
      if (input.kind === "probed" && input.result.kind !== "failed" && !isOvertaken(process, input))
        count(id, input.target, input.result.kind === "ok");
    },
    onEffect: ({ id, witness }, effect) => {
      if (effect.kind !== "probe") return;
      const [group = "", site] = effect.target.split("/");
      // Where it is not remembered which checks are new, a mistyped one is as good a reason as any.
      const isMistyped =
        isWrongPort(effect.spec) &&
        !world.outside.isWrongPortOpen &&
        witness?.state.groups[group]?.newChecks?.includes(effect.target) !== true;
      const isUp = world.outside.isUp(effect.target, id) && !isMistyped;
      if (!(isUp && world.network.isSound(id, `site ${site}`)))
        troubledMs.set(`${id} ${group}/${site}`, world.agenda.nowMs);
      noteHosts();
    },
    onState: ({ witness }) => {
      noteHosts();
      if (witness !== null) judgeWitnesses(witness.state);
      for (const { id, plan, ticket } of isSlow ? [] : Object.values(witness?.state.groups ?? {})) {
        if (plan === null || plan.epoch <= (judged.get(id) ?? 0)) continue;
        judged.set(id, plan.epoch);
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
