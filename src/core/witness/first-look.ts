/**
 * Before a group has its first primary, every witness looks which site serves it already, and that stays where it is:
 * where the names point, and what agents found at their hosts. All of them look, because one alone may lack the key or
 * the line; the leader hears of it with their views.
 */
import type { Detector } from "../health/health.js";
import { type ClusterConfig, findGroup, type GroupConfig } from "../model/config.js";
import { agentsAt } from "../model/lease.js";
import type { Look, ServingSign } from "../model/observation.js";
import type { WitnessContext } from "./witness-context.js";

/** People may still change the names. Unit: ms. */
const AGAIN_MS = 5000;
/** A look costs as much as eight probes, in the thread that votes: of many groups each waits for its turn. */
const LOOKS_A_TICK = 4;
/** The pause between two looks at a group grows by so much for each group without a primary. Unit: ms. */
const AGAIN_EACH_MS = 100;

export class FirstLook {
  private readonly context: Pick<WitnessContext, "state" | "monoMs" | "emit">;
  private readonly detector: Pick<Detector, "foundByAgent" | "touch">;
  private readonly askedMs = new Map<string, number>();
  private readonly found = new Map<string, Look>();
  /** The groups of that document that had no primary yet at the last tick; the one that waits longest first. */
  private open: { readonly config: ClusterConfig; groups: readonly GroupConfig[] } | null = null;

  constructor(context: FirstLook["context"], detector: FirstLook["detector"]) {
    this.context = context;
    this.detector = detector;
  }

  onTick(): void {
    const { state, monoMs } = this.context;
    const { config } = state;
    if (config === null) return;
    if (this.open?.config !== config) {
      this.open = { config, groups: config.groups };
      this.askedMs.clear();
    }
    const open = this.open.groups.filter(({ id }) => this.isOpen(id));
    const againMs = Math.max(AGAIN_MS, AGAIN_EACH_MS * open.length);
    const isDue = ({ id }: GroupConfig): boolean => monoMs - (this.askedMs.get(id) ?? -againMs) >= againMs;
    const due = open.slice(0, LOOKS_A_TICK).filter(isDue);
    for (const group of due) {
      this.askedMs.set(group.id, monoMs);
      this.context.emit({ kind: "look", group });
    }
    this.open.groups = [...open.filter((group) => !due.includes(group)), ...due];
  }

  onLooked(look: Look): void {
    this.found.set(look.group, look);
    this.detector.touch(look.group);
  }

  /** What was found last, if the group has never had a primary: one look, or none. */
  looksAt(group: string): readonly Look[] {
    const look = this.found.get(group);
    if (look === undefined || !this.isOpen(group)) return [];
    return [{ ...look, signs: [...look.signs, ...this.atHosts(group)] }];
  }

  private atHosts(id: string): readonly ServingSign[] {
    const { config } = this.context.state;
    const group = config === null ? undefined : findGroup(config, id);
    if (group === undefined) return [];
    return group.sites.flatMap(({ site }) =>
      agentsAt(group, site).flatMap((agent) => {
        const text = this.detector.foundByAgent(agent, id);
        return text === undefined ? [] : [{ site, text: `the host of agent ${agent} ${text}` }];
      }),
    );
  }

  private isOpen(group: string): boolean {
    const current = this.context.state.groups[group];
    return current !== undefined && current.ticket.site === null;
  }
}
