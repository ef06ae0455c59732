/**
 * The catalogue of what can go wrong, or be asked for: each kind with what it needs to know. A plan is a list of
 * these with times (fault-plan.ts). What a kind does, how long it tends to last and how it is drawn stands in the file
 * of its family; `FAULTS` (all.ts) has them all.
 *
 * Witnesses are named w-a, w-b, …; a place of the network is a witness, "site a", or "names", the name server.
 */
import type { StepName } from "../../src/core/model/state.js";
import type { ClientRequest, Clients } from "../clients.js";
import type { ConfigEdit } from "../config-edits.js";
import type { Dice } from "../dice.js";
import type { Hosts } from "../hosts/hosts.js";
import type { Damage } from "../world/disk.js";
import type { Answer, HookState, Means, NamesState, ServiceState } from "../world/outside.js";
import type { World } from "../world.js";

/** The next witness gets this release; none does; one gets the first release again, as long as that is allowed. */
export type ReleaseMove = "on" | "wait" | "back";

export interface FaultParams {
  /** kill -9; it starts again at the end. */
  readonly crash: { readonly witness: string };
  /** It dies in the midst of a step, after so many effects of it. */
  readonly crash_midstep: { readonly witness: string; readonly effects: number };
  /** All machines at once. */
  readonly power_cut: object;
  /** SIGTERM; it starts again at the end. */
  readonly stop: { readonly witness: string };
  /** SIGSTOP, or a long collection of garbage. */
  readonly pause: { readonly witness: string };
  /** It stands still for half of the time, by turns. */
  readonly stutter: { readonly witness: string; readonly everyMs: number };
  /**
   * The machine sleeps, and its clock with it. `isTold`: its uptime goes on meanwhile; else nothing shows it, as in a
   * virtual machine that is paused.
   */
  readonly suspend: { readonly witness: string; readonly isTold?: boolean };
  readonly clock_rate: { readonly witness: string; readonly rate: number };
  /** Somebody sets the wall clock. */
  readonly wall_clock: { readonly witness: string; readonly ms: number };

  /** Each witness in turn is stopped, and starts again before the next one's turn. */
  readonly upgrade: { readonly everyMs: number };
  /** Witnesses that run the first release get this one, by these moves in turn. */
  readonly release: { readonly everyMs: number; readonly moves: readonly ReleaseMove[] };
  /**
   * A newer document is laid at every witness, with another lease and so many agents at each site at most, and they are
   * restarted in turn. `mistyped`: it asks a service of that site at a port where nobody answers before the end.
   */
  readonly document: {
    readonly everyMs: number;
    readonly leaseMs: number;
    readonly agents: number;
    readonly mistyped?: string;
  };

  readonly disk_stall: { readonly witness: string };
  readonly disk_slow: { readonly witness: string; readonly ms: number };
  /** The machine is down, and its data directory is gone when it comes back. */
  readonly disk_lost: { readonly witness: string };
  /** What is written to it fails, and a witness that cannot write ends itself. */
  readonly disk_full: { readonly witness: string };
  /** Somebody copies the data directory, and puts the copy back at the end. */
  readonly disk_old: { readonly witness: string };
  /** The machine is down, and something on its disk is damaged meanwhile. */
  readonly disk_rot: { readonly witness: string; readonly damage: Damage };

  /** One way. */
  readonly cut: { readonly from: string; readonly to: string };
  /** Both ways, to everybody. */
  readonly isolate: { readonly place: string };
  readonly flap: { readonly from: string; readonly to: string; readonly everyMs: number };
  readonly clog: { readonly from: string; readonly to: string };
  readonly loss: { readonly from: string; readonly to: string; readonly share: number };
  /** Both ways, all is lost for that share of the time, for 0.2 to 2 s at a time. */
  readonly bursts: { readonly from: string; readonly to: string; readonly share: number };
  readonly copies: { readonly from: string; readonly to: string; readonly share: number };
  readonly late: { readonly from: string; readonly to: string; readonly ms: number };
  readonly narrow: { readonly from: string; readonly to: string; readonly bytesPerMs: number };
  /** Connections break: what is on its way is lost. */
  readonly reset: { readonly from: string; readonly to: string };

  /** `seenBy`: by that witness alone. */
  readonly service: { readonly target: string; readonly state: ServiceState; readonly seenBy?: string };
  readonly hook: { readonly step: StepName; readonly state: HookState };
  /** The same for one group, and no rehearsal shows it. */
  readonly group_hook: { readonly group: string; readonly step: StepName; readonly state: HookState };
  readonly maintenance: { readonly site: string; readonly at: string };
  readonly names_refuse: object;
  /** Somebody changes the group's names by hand, and puts them back at the end. */
  readonly names_edited: { readonly group: string };
  /** One witness lacks what a switch takes, and all others have it. */
  readonly means: { readonly witness: string; readonly lacks: Means };

  /** The target gives these answers by turns; `seenBy`: to that witness alone. */
  readonly hostile_service: {
    readonly target: string;
    readonly answers: readonly Answer[];
    readonly seenBy?: string;
  };
  /** The server of the group's names means no good. */
  readonly hostile_names: { readonly group: string; readonly state: NamesState };
  /** They keep the witness's thread busy for up to `ms` between two of its own steps. */
  readonly strangers: { readonly witness: string; readonly ms: number };
  /** So many admin clients ask at once, each second turn of `everyMs`; answering them takes up to `ms` at a time. */
  readonly flood: {
    readonly witness: string;
    readonly everyMs: number;
    readonly clients: number;
    readonly ms: number;
  };

  /** kill -9 of an agent; it starts again at the end. */
  readonly agent_crash: { readonly agent: string };
  /** SIGTERM; it starts again at the end. */
  readonly agent_stop: { readonly agent: string };
  /** SIGSTOP, between any two things that it does. */
  readonly agent_pause: { readonly agent: string };
  readonly host_sleep: { readonly agent: string };
  readonly host_wall_clock: { readonly agent: string; readonly ms: number };
  readonly host_rate: { readonly agent: string; readonly rate: number };
  /** Orders to the kernel fail, or take long. */
  readonly host_tools: { readonly agent: string; readonly state: "fail" | "crawl" | "too slow" };

  /** The interface is gone: the agent runs on, and could not open its gate. */
  readonly host_unable: { readonly agent: string };
  /** A process that the agent watches has ended. */
  readonly process_ends: { readonly agent: string };

  readonly ask: ClientRequest;
  /**
   * Somebody changes the configuration as witness `at` has it. `rivalAt`: a second person does so in the same moment.
   * `killMs`: so much later the leader dies, and starts again at the end.
   */
  readonly apply: {
    readonly at: string;
    readonly patient: boolean;
    readonly edit: ConfigEdit;
    readonly group: string;
    readonly site: string;
    readonly rivalAt?: string;
    readonly killMs?: number;
  };
  /** A program that asks one witness again and again for the status, confirmed by a majority. */
  readonly dashboard: { readonly at: string; readonly everyMs: number };
  /**
   * The machine is lost for good; a new one under the same name takes its place. `keepsDisk`: it was only thought lost,
   * and comes back with all that it had.
   */
  readonly replace: { readonly witness: string; readonly at: string; readonly keepsDisk?: boolean };
  /** One witness more joins, votes when it can, and is taken out at the end. `everyMs`: somebody looks so often. */
  readonly join: { readonly everyMs: number };
}

export type FaultKind = keyof FaultParams;

/** When, and for how long; without `forMs` it lasts as long as the storm, or has no length. */
export interface Timed {
  readonly atMs: number;
  readonly forMs?: number;
}

export type FaultOf<K extends FaultKind> = Timed & { readonly kind: K } & FaultParams[K];
/** One line of a plan. */
export type Fault = { readonly [K in FaultKind]: FaultOf<K> }[FaultKind];

/** What a fault can act on. */
export interface FaultContext {
  readonly world: World;
  readonly clients: Clients;
  readonly hosts: Hosts;
  /**
   * Faults of one sort may overlap: `begin` is called with the first, `end` with the last. Returns what ends one.
   */
  overlap(name: string, begin: () => void, end: () => void): () => void;
}

/** What faults may be aimed at in one cluster. */
export interface FaultTargets {
  readonly witnesses: readonly string[];
  readonly sites: readonly string[];
  readonly groups: readonly string[];
  /** `group/site/target`. */
  readonly targets: readonly string[];
  /** Empty where no group is fenced by agents. */
  readonly agents: readonly string[];
  /** Witnesses whose disks may be lost: a minority. */
  readonly expendable: readonly string[];
}

export interface FaultClass<P> {
  /** How often, beside the others; 1 for most. */
  readonly weight: number;
  /** From and to; null: it has no length. */
  readonly lastsMs: readonly [number, number] | null;
  draw(dice: Dice, targets: FaultTargets): P;
  /** Begins it and returns what ends it, if it has a length. */
  begin(context: FaultContext, params: P): (() => void) | undefined;
}

export type Family<K extends FaultKind> = { readonly [P in K]: FaultClass<FaultParams[P]> };
