/** The two ways in which hosts are powered off for a failover: by the `powerOff` hook, and by an operator. */
import { copyName } from "../../src/core/model/agents/agent-faults.js";
import type { AuditRecord, StepOutcome } from "../../src/core/model/state.js";
import type { Effect } from "../../src/core/witness/contract.js";
import type { Process, World } from "../world.js";
import type { Host } from "./host.js";

/** How long a host takes to boot. Unit: ms. */
const BOOT_MS = 800;
const VOUCHED = /confirms that the hosts of these agents are powered off: (.*)$/;
const DONE: StepOutcome = { kind: "done", code: "ok", message: "off", retriable: false, detail: "" };
const TIMEOUT: StepOutcome = {
  kind: "unknown",
  code: "timeout",
  message: "no answer",
  retriable: true,
  detail: "",
};

/** The hook resets the site's hosts over the leader's link to that site. */
export function runPowerOffHooks(world: World, hosts: readonly Host[]): void {
  const run = (process: Process, { group, site }: Extract<Effect, { kind: "power_off" }>): void => {
    const { incarnation } = process;
    let isOver = false;
    const end = (outcome: StepOutcome): void => {
      if (!isOver) world.input(process, incarnation, { kind: "powered_off", group: group.id, outcome });
      isOver = true;
    };
    world.network.send(process.id, `site ${site}`, () => {
      if (isOver) return;
      for (const host of hosts) if (host.site === site) reset(world, host);
      world.network.send(`site ${site}`, process.id, () => end(DONE));
    });
    world.agenda.in(group.powerOff?.timeoutMs ?? 0, () => end(TIMEOUT));
  };
  world.watch({ onEffect: (process, effect) => void (effect.kind === "power_off" && run(process, effect)) });
}

/**
 * S1 requires that an operator's `--primary-off` is true. Random plans may start a host too early, or ask while another
 * one is merely cut off, so every host that a committed statement names is reset at that moment.
 */
export function keepOperatorsHonest(
  world: World,
  hosts: readonly Host[],
  isMeant: (host: Host) => boolean = () => true,
): void {
  // Two takeovers or restores may use the same log index.
  const seen = new Set<string>();
  const keyOf = ({ index, seq, wallMs }: AuditRecord): string => `${index} ${seq} ${wallMs}`;
  let newest: AuditRecord | undefined;
  const look = ({ witness }: Process): void => {
    const history = witness?.state.history ?? [];
    if (history.at(-1) === newest) return;
    newest = history.at(-1);
    const fresh = history.slice(history.findLastIndex((record) => seen.has(keyOf(record))) + 1);
    for (const record of fresh) seen.add(keyOf(record));
    const named = fresh.flatMap(({ message }) => VOUCHED.exec(message)?.[1]?.split(", ") ?? []);
    const isNamed = ({ agent, id }: Host): boolean =>
      named.includes(agent) || named.includes(copyName({ agent, host: id }));
    for (const host of hosts) if (isNamed(host) && isMeant(host)) reset(world, host);
  };
  world.watch({ onEffect: look, onState: look });
}

export function reset(world: World, host: Host): void {
  const wasRunning = host.isRunning;
  host.powerOff();
  if (wasRunning) world.agenda.in(BOOT_MS, () => host.start());
}
