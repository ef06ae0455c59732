/** What the core needs to know about a kind of notifier. */
import type { NeededSecret, Spec } from "../spec.js";

export interface NotifierSpec<C> extends Spec<C> {
  secret?(channel: C): NeededSecret | null;
  /** Where its secret is sent. Needed only by a channel without a `url`. */
  destinations?(channel: C): readonly string[];
  /** The operator's command that it runs. */
  command?(channel: C): readonly string[];
}
