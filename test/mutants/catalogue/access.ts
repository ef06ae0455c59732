/** Family R: tokens and revoked certificates. */
import { type Mutant, stateMachine } from "../mutant.js";

const BREAKS = "S2 RevokedStaysRevoked";

export const ACCESS: readonly Mutant[] = [
  {
    id: "R1",
    what: "a revocation by somebody whose clock is behind makes revoked certificates valid again",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("apply-access", "before?.untilWallMs ?? 0", "0")],
  },
  {
    id: "R2",
    what: "a revocation takes the place of those of other names",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("apply-access", "[...others, {", "[{")],
  },
  {
    id: "R3",
    what: "a revoked token stays on the list",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("apply-access", "token.name !== name", "true")],
  },
  {
    id: "R4",
    what: "two grants that the leader validated at the same moment are both applied",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("apply-access", "if (refusal !== null)", "if (false)")],
  },
  {
    id: "R5",
    what: "a second machine may use an invitation",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("invitations", "next.key !== known.key", "false")],
  },
  {
    id: "R6",
    what: "an invitation that has ended works again",
    from: "own",
    breaks: BREAKS,
    edits: [stateMachine("invitations", "!isPending(known)", "false")],
  },
];
