/** What the core needs to know about a kind of notifier. */
import type { NeededSecret, Spec } from "../spec.js";

export interface NotifierSpec<C> extends Spec<C> {
  secret?(channel: C): NeededSecret | null;
  /** A second secret, which signs requests and is never sent. */
  signingKey?(channel: C): NeededSecret | null;
  /** Whether its service keeps incidents, which we open and resolve. */
  isPager?(channel: C): boolean;
  /** Whether only people read its messages, so that it need not get every event. */
  isForPeople?(channel: C): boolean;
  /** The least time between attempts that keeps within its service's rate limit. Unit: ms. */
  gapMs?(channel: C): number | undefined;
  /** Where its secret is sent. Needed only by a channel without a `url`. */
  destinations?(channel: C): readonly string[];
  /** The operator's command that it runs. */
  command?(channel: C): readonly string[];
}
