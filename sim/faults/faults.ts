/**
 * The catalogue of faults and requests, each kind with its parameters. A plan is a timed list of these (fault-plan.ts).
 * The file of each family defines what a kind does, how long it lasts and how it is drawn; `FAULTS` (all.ts) has them
 * all.
 *
 * Witnesses are named w-a, w-b, …; a place of the network is a witness, "site a", or "names", the name server.
 */

import type { DataJob } from "../../src/core/agent/database/job.js";
import type { ServiceChange } from "../../src/core/model/agents/service-change.js";
import type { StepName } from "../../src/core/model/state.js";
import type { ClientRequest, Clients } from "../clients.js";
import type { ConfigEdit } from "../config-edits.js";
import type { Dice } from "../dice.js";
import type { Ailment } from "../hosts/database.js";
import type { JobFault } from "../hosts/database-jobs.js";
import type { Hosts } from "../hosts/hosts.js";
import type { Damage } from "../world/disk.js";
import type { Answer, HookState, Means, NamesState, ServiceState } from "../world/outside.js";
import type { World } from "../world.js";

/** Upgrade the next witness; do nothing; or downgrade one, while that is allowed. */
export type ReleaseMove = "on" | "wait" | "back";

export interface FaultParams {
  /** kill -9; it starts again at the end. */
  readonly crash: { readonly witness: string };
  /** It dies in the middle of a step, after this many effects. */
  readonly crash_midstep: { readonly witness: string; readonly effects: number };
  /** All machines at once. */
  readonly power_cut: object;
  /** SIGTERM; it starts again at the end. */
  readonly stop: { readonly witness: string };
  /** SIGSTOP, or a long garbage collection. */
  readonly pause: { readonly witness: string };
  /** It alternates between paused and running. */
  readonly stutter: { readonly witness: string; readonly everyMs: number };
  /**
   * The machine sleeps, and its clock stops. `isTold`: its uptime keeps counting; otherwise nothing reveals the sleep,
   * as in a paused virtual machine.
   */
  readonly suspend: { readonly witness: string; readonly isTold?: boolean };
  readonly clock_rate: { readonly witness: string; readonly rate: number };
  /** Somebody sets the wall clock. */
  readonly wall_clock: { readonly witness: string; readonly ms: number };

  /** Each witness in turn is stopped, and starts again before the next one's turn. */
  readonly upgrade: { readonly everyMs: number };
  /** The witnesses begin with the previous release, and get this one by these moves in turn. */
  readonly release: { readonly everyMs: number; readonly moves: readonly ReleaseMove[] };
  /**
   * Every witness gets a newer configuration, with a different lease and at most `agents` agents per site, and they are
   * restarted in turn. `mistyped`: it probes a service of that site at a port that is closed until the fault ends.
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
  /** Writes fail, and a witness that cannot write exits. */
  readonly disk_full: { readonly witness: string; readonly hasReserve?: boolean };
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
  /** Both ways, all packets are lost for that share of the time, in bursts of 0.2 to 2 s. */
  readonly bursts: { readonly from: string; readonly to: string; readonly share: number };
  readonly copies: { readonly from: string; readonly to: string; readonly share: number };
  readonly late: { readonly from: string; readonly to: string; readonly ms: number };
  readonly narrow: { readonly from: string; readonly to: string; readonly bytesPerMs: number };
  /** Connections are reset: packets in flight are lost. */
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
  /** Reading the group's route back gives a wrong value. A switch works all the same. */
  readonly route_misread: { readonly group: string };
  /** One witness alone lacks a prerequisite for switching. */
  readonly means: { readonly witness: string; readonly lacks: Means };

  /** The target cycles through these answers; `seenBy`: for that witness alone. */
  readonly hostile_service: {
    readonly target: string;
    readonly answers: readonly Answer[];
    readonly seenBy?: string;
  };
  /** The group's name server is hostile. */
  readonly hostile_names: { readonly group: string; readonly state: NamesState };
  /** Unauthenticated connections keep the witness's thread busy for up to `ms` between two of its steps. */
  readonly strangers: { readonly witness: string; readonly ms: number };
  /** `clients` admin clients ask at once, every second `everyMs`; answering them takes up to `ms` at a time. */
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
  /** Kernel operations fail or are slow. */
  readonly host_tools: { readonly agent: string; readonly state: "fail" | "crawl" | "too slow" };

  /** The interface is gone: the agent keeps running, but cannot open its gate. */
  readonly host_unable: { readonly agent: string };
  /** A server would not listen at the moving address. The agent reports that, and can still open its gate. */
  readonly host_refuses: { readonly agent: string };
  /** A fenced service listens on a further port. The agent reports that, and can still open its gate. */
  readonly host_unfenced: { readonly agent: string };
  /** A process that the agent watches has ended. */
  readonly process_ends: { readonly agent: string };

  /** The agent finds the unit behind the group's check `web` in that state. `isTrue`: the check fails meanwhile. */
  readonly unit: {
    readonly agent: string;
    readonly group: string;
    readonly state: ServiceChange["state"];
    readonly isTrue: boolean;
  };
  /** The host's services cannot be started, or stopped. `hasWatchdog`: a failed stop resets the host. */
  readonly services_fail: {
    readonly agent: string;
    readonly verb: "start" | "stop";
    readonly hasWatchdog: boolean;
  };
  /** SIGSTOP, between deciding on a deadline and writing it. */
  readonly deadline_pause: { readonly agent: string };

  /** kill -9 of the site's database. `isRestarted`: a service manager starts it at the end. */
  readonly data_crash: { readonly site: string; readonly isRestarted: boolean };
  readonly data_ailment: { readonly site: string; readonly ailment: Ailment };
  readonly data_job: { readonly site: string; readonly job: DataJob["kind"]; readonly fault: JobFault };
  /** A standby's directory is emptied. */
  readonly data_wipe: { readonly site: string };
  /** A snapshot of the site's directory, or of its whole host, is taken at the start and put back at the end. */
  readonly data_restore: {
    readonly site: string;
    readonly isWholeHost: boolean;
    readonly isRestarted: boolean;
    /** A primary's copy is written to behind the agent's back, until its log is longer than the original's. */
    readonly isOutgrown?: boolean;
  };
  /** A copy of the site's standby confirms in its name. `cutsStream`: the real one receives nothing meanwhile. */
  readonly data_impostor: {
    readonly site: string;
    readonly isRecognised: boolean;
    readonly cutsStream: boolean;
  };
  readonly data_move: Omit<ClientRequest, "group" | "patient">;
  /** The host is off until the end. */
  readonly reboot: { readonly agent: string; readonly startsDatabase: boolean };

  /** The host shuts down in order, with that witness, and boots at the end. If it is not off by then, it is reset. */
  readonly shutdown: { readonly agent: string; readonly witness?: string };

  /** The agent hands over; its successor starts at the end. */
  readonly agent_restart: { readonly agent: string };
  /** The site reaches the other sites, but no witness. `isHeard`: only the witnesses' packets are lost. */
  readonly site_apart: { readonly site: string; readonly isHeard: boolean };
  /** The direct link from one site to another. */
  readonly site_link: {
    readonly from: string;
    readonly to: string;
    readonly state: "cut" | "clogged" | "late";
  };
  /** The site's hosts lose power, and an operator moves the group with `--primary-off`. */
  readonly site_off: { readonly site: string; readonly to: string; readonly group: string };

  readonly ask: ClientRequest;
  /**
   * An operator edits the configuration as witness `at` has it. `rivalAt`: a second operator does so at the same
   * moment. `killMs`: the leader dies this much later, and restarts at the end.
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
  /** A program that polls one witness for the status, confirmed by a majority. */
  readonly dashboard: { readonly at: string; readonly everyMs: number };
  /**
   * The machine is lost for good; a new one under the same name takes its place. `keepsDisk`: it was only thought lost,
   * and comes back with all that it had.
   */
  readonly replace: { readonly witness: string; readonly at: string; readonly keepsDisk?: boolean };
  /** Another witness joins, is promoted when possible, and is removed at the end. `everyMs`: the polling interval. */
  readonly join: { readonly everyMs: number };
}

export type FaultKind = keyof FaultParams;

/** Start and duration; without `forMs` it lasts as long as the storm, or is instantaneous. */
export interface Timed {
  readonly atMs: number;
  readonly forMs?: number;
}

export type FaultOf<K extends FaultKind> = Timed & { readonly kind: K } & FaultParams[K];
/** One entry of a plan. */
export type Fault = { readonly [K in FaultKind]: FaultOf<K> }[FaultKind];

/** What a fault can act on. */
export interface FaultContext {
  readonly world: World;
  readonly clients: Clients;
  readonly hosts: Hosts;
  /**
   * For faults that may overlap: `begin` is called for the first, `end` for the last. Returns a function that ends this
   * one.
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
  /** Relative frequency; 1 for most. */
  readonly weight: number;
  /** Minimum and maximum duration; null: instantaneous. */
  readonly lastsMs: readonly [number, number] | null;
  draw(dice: Dice, targets: FaultTargets): P;
  /** Begins the fault and returns a function that ends it, if it has a duration. */
  begin(context: FaultContext, params: P): (() => void) | undefined;
}

export type Family<K extends FaultKind> = { readonly [P in K]: FaultClass<FaultParams[P]> };
