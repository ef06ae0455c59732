/**
 * The data that the page of a run is drawn from, embedded in the page itself. Times are virtual, in ms; `zeroMs` is the
 * zero of the displayed clock. Lists are sorted by time.
 */
export interface PageData {
  readonly title: string;
  readonly ok: boolean;
  /** The outcome in one line. */
  readonly outcome: string;
  readonly zeroMs: number;
  readonly fromMs: number;
  readonly toMs: number;
  readonly witnesses: readonly { readonly id: string; readonly site: string | null }[];
  readonly groups: readonly { readonly id: string; readonly sites: readonly string[] }[];
  /** What was done to the cluster. */
  readonly faults: readonly { readonly fromMs: number; readonly toMs: number; readonly text: string }[];
  /** `role` lasts until the next entry for that witness. */
  readonly roles: readonly {
    readonly atMs: number;
    readonly witness: string;
    readonly role: string;
    readonly term: number;
  }[];
  readonly health: readonly {
    readonly atMs: number;
    readonly group: string;
    readonly site: string;
    readonly verdict: string;
  }[];
  readonly tickets: readonly {
    readonly atMs: number;
    readonly group: string;
    readonly site: string | null;
    readonly status: string;
    readonly epoch: number;
  }[];
  /** Whether an agent let traffic in from `atMs` on. */
  readonly gates: readonly {
    readonly atMs: number;
    readonly group: string;
    readonly site: string;
    readonly agent: string;
    readonly open: boolean;
  }[];
  readonly steps: readonly {
    readonly fromMs: number;
    readonly toMs: number | null;
    readonly group: string;
    readonly epoch: number;
    readonly step: string;
    readonly attempt: number;
    readonly by: string;
    readonly outcome: string;
  }[];
  readonly applied: readonly { readonly atMs: number; readonly witness: string; readonly index: number }[];
  /** Sent, arrived (-1: never), sender and receiver as indexes into `witnesses`, name as an index into `names`. */
  readonly messages: readonly (readonly [number, number, number, number, number])[];
  readonly names: readonly string[];
  readonly timeline: readonly {
    readonly atMs: number;
    readonly kind: string;
    readonly text: string;
    readonly detail: readonly string[];
  }[];
  /** Where an invariant was violated. */
  readonly broken: { readonly atMs: number; readonly text: string } | null;
}
