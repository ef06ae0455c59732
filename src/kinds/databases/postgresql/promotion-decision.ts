/** Decides how this server becomes writable. Whether it may is the core's decision. */

/** What takes a query or a program to find out. Each is gathered only if the decision asks for it. */
export interface CostlyFacts {
  /** This server wrote the end of its log itself. */
  readonly wasPrimary: boolean;
  /** The running server has a primary_conninfo. */
  readonly hasUpstream: boolean;
  /** Unlogged tables were saved after the shutdown with which the log ends. */
  readonly hasSavedUnlogged: boolean | "unknown";
  /** Every other site is a standby that has not heard of the next timeline. */
  readonly isNextTimelineFree: boolean | "unknown";
}

export interface PromotionFacts extends Partial<CostlyFacts> {
  readonly role: "primary" | "standby" | "stopped";
  /** It was restored, and gives up the rest of timelines that a standby may still have. */
  readonly abandonsTimelines: boolean;
}

export type PromotionDecision =
  /** Gather this fact, and decide again. */
  | { readonly kind: "ask"; readonly fact: keyof CostlyFacts }
  | {
      /**
       * - `stay`: it is writable already.
       * - `resume`: restart it as a primary, on its own timeline.
       * - `promote`: end its recovery, which begins a new timeline. A running server keeps its port open.
       */
      readonly kind: "stay" | "resume" | "promote";
      readonly reason: string;
    };

export function decidePromotion(facts: PromotionFacts): PromotionDecision {
  const { role, abandonsTimelines, wasPrimary, hasUpstream, hasSavedUnlogged, isNextTimelineFree } = facts;
  if (role === "primary") return { kind: "stay", reason: "it is the primary" };
  if (abandonsTimelines) return { kind: "promote", reason: "it was restored" };

  if (wasPrimary === undefined) return { kind: "ask", fact: "wasPrimary" };
  if (!wasPrimary) return { kind: "promote", reason: "it was a standby" };
  if (role === "stopped") return { kind: "resume", reason: "it was a stopped primary" };

  // From here on, it is a former primary that runs read-only.
  if (hasUpstream === undefined) return { kind: "ask", fact: "hasUpstream" };
  if (hasUpstream) return { kind: "promote", reason: "it may have replayed another server's log" };

  if (hasSavedUnlogged === undefined) return { kind: "ask", fact: "hasSavedUnlogged" };
  // A log that cannot be read might fail the restart, and unlogged tables are not worth an outage.
  if (hasSavedUnlogged === true) return { kind: "resume", reason: "a promotion would empty unlogged tables" };

  if (isNextTimelineFree === undefined) return { kind: "ask", fact: "isNextTimelineFree" };
  // A promotion that nobody saw may have taken the next number.
  if (isNextTimelineFree !== true) return { kind: "resume", reason: "the next timeline may be taken" };
  return { kind: "promote", reason: "a restart would close its port, which could start a failover" };
}
