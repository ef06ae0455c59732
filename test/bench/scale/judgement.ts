/** What the figures of many groups must show, however slow the machine is. test/e2e/ordeals/scale.slow.ts asks. */
import type { Moves } from "./events.js";
import { electionsWatched, type Figures, titleOf } from "./report.js";
import type { Rest } from "./rest.js";

/** A witness that logs this much has not settled. Unit: bytes a minute. */
const LOG_GROWTH_MAX = 100_000;

function problemsAtRest({ witnesses, elections }: Rest): string[] {
  const growth = Math.max(...witnesses.map(({ logBytesPerMinute }) => logBytesPerMinute));
  return [
    ...(growth >= LOG_GROWTH_MAX
      ? [`rest: a witness's log grew by ${Math.round(growth / 1024)} KB a minute`]
      : []),
    ...(elections > 0 ? ["rest: there was an election, though the leader was only read from"] : []),
  ];
}

/** The promises that were broken, one sentence each. */
export function problemsOf({ groups, start, rest, losses, viewers }: Figures): string[] {
  const judge = (name: string, moves: Moves): string[] => {
    const { moved, movesPerGroup, wrongAnswers } = moves;
    return [
      moved < groups && `gave up with ${moved} of ${groups} groups moved`,
      movesPerGroup.some((count) => count !== 1) &&
        `groups moved ${movesPerGroup.join(" to ")} times, not once`,
      wrongAnswers > 0 && `${wrongAnswers} answers of the name servers were wrong or missing`,
    ].flatMap((problem) => (problem === false ? [] : [`${name}: ${problem}`]));
  };
  return [
    ...(start === undefined ? [] : judge("start", start)),
    ...(rest === undefined ? [] : problemsAtRest(rest)),
    ...losses.flatMap((loss) => judge(titleOf(loss), loss)),
    ...(viewers !== undefined && electionsWatched(viewers, losses) > 0
      ? ["there was an election while viewers watched"]
      : []),
  ];
}
