/** The figures of one run of `npm run bench -- scale`, and their column of a table. */
import type { Moves, Spread } from "./events.js";
import type { Answer, Rest, WitnessAtRest } from "./rest.js";
import type { Loss } from "./services.js";
import type { ViewerFigures } from "./viewers.js";

export interface LostSite extends Moves {
  readonly how: Loss;
  readonly leader: "killed" | "alive";
  /** What `config check` promised for the last group. Unit: s. */
  readonly bound?: number;
}

/** Filled in as the run goes; what was not reached is absent. */
export interface Figures {
  readonly groups: number;
  check?: Answer & { readonly documentBytes: number };
  start?: Moves;
  viewers?: ViewerFigures;
  rest?: Rest;
  readonly losses: LostSite[];
  restartSeconds?: number;
  dataBytesAtEnd?: readonly number[];
}

type Row = readonly [string, string];

/** Markdown. Where the witnesses differ, the lowest and the highest are given. */
export function tableOf(figures: Figures): string {
  const { groups, check, start, rest, losses, restartSeconds, dataBytesAtEnd } = figures;
  const rows: Row[] = [];
  if (check !== undefined)
    rows.push(["document; `config check`", `${size([check.documentBytes])}; ${answer(check)}`]);
  if (start !== undefined) {
    const time = start.moved < groups ? "**not within the limit**" : `${start.afterEvent?.last.toFixed(1)} s`;
    rows.push(["all groups have a primary after", time], ["start: CPU; peak memory", cost(start)]);
  }
  if (rest !== undefined) rows.push(...restRows(rest));
  for (const loss of losses) {
    const title = titleOf(loss);
    const some = loss.moved < groups ? ` (**only ${loss.moved} moved**)` : "";
    rows.push(
      [`${title}: first / median / last moved`, `${spread(loss.afterEvent)}${some}; bound ${loss.bound} s`],
      [`${title}: the same from the verdict`, spread(loss.afterVerdict)],
      [`${title}: leader changes; moves a group`, `${loss.elections}; ${range(loss.movesPerGroup)}`],
      [`${title}: CPU; peak memory`, cost(loss)],
    );
  }
  if (start !== undefined) {
    const wrong = losses.reduce((sum, { wrongAnswers }) => sum + wrongAnswers, start.wrongAnswers);
    rows.push(["wrong answers of the name servers", String(wrong)]);
  }
  if (figures.viewers !== undefined) rows.push(...viewerRows(figures.viewers, losses));
  if (restartSeconds !== undefined)
    rows.push(["restart of a witness until `/readyz`", `${restartSeconds.toFixed(1)} s`]);
  if (dataBytesAtEnd !== undefined) rows.push(["data directory at the end", size(dataBytesAtEnd)]);
  const head = [`| | ${groups} ${groups === 1 ? "group" : "groups"} |`, "|---|---|"];
  return [...head, ...rows.map(([name, value]) => `| ${name} | ${value} |`)].join("\n");
}

/** Those that no killed leader explains. */
export function electionsWatched({ electionsAtRest }: ViewerFigures, losses: readonly LostSite[]): number {
  return losses.reduce(
    (sum, { leader, elections }) => sum + (leader === "alive" ? elections : 0),
    electionsAtRest,
  );
}

function viewerRows(figures: ViewerFigures, losses: readonly LostSite[]): Row[] {
  const { viewers, slices, longestSliceMs, busySeconds, longestSilenceSeconds } = figures;
  return [
    [`${viewers} viewers: elections while the leader lived`, String(electionsWatched(figures, losses))],
    [
      `${viewers} viewers: longest time that they held the event loop`,
      `${longestSliceMs.toFixed(1)} ms; ${slices} times; ${busySeconds.toFixed(1)} s in all`,
    ],
    [
      `${viewers} viewers: the same, only while the thread ran on a core`,
      `${figures.longestSliceCpuMs.toFixed(1)} ms; ${slices} times; ${figures.cpuSeconds.toFixed(1)} s in all`,
    ],
    [`${viewers} viewers: longest time without an update`, `${longestSilenceSeconds.toFixed(1)} s`],
  ];
}

function restRows(rest: Rest): Row[] {
  const { witnesses, benchCpuPercent, status, statusJson, metrics, backup } = rest;
  const each = (field: keyof WitnessAtRest): number[] => witnesses.map((witness) => witness[field]);
  return [
    ["each witness at rest: CPU of a core", `${range(each("cpuPercent"), 1)} %`],
    ["resident memory", `${range(each("memoryMb"))} MB`],
    ["probes a second, each witness", range(each("probesPerSecond"))],
    ["event loop late: mean; p99", `${range(each("lateMeanMs"), 1)} ms; ${range(each("lateP99Ms"))} ms`],
    ["log after the start; growth a minute", `${size(each("logBytes"))}; ${size(each("logBytesPerMinute"))}`],
    ["data directory at rest", size(each("dataBytes"))],
    ["the targets and the benchmark itself: CPU of a core", `${benchCpuPercent.toFixed(1)} %`],
    ["`status`", answer(status)],
    ["`status --json`", `${statusJson.seconds.toFixed(1)} s, ${size([statusJson.bytes])}`],
    ["`/metrics`", `${metrics.seconds.toFixed(2)} s, ${size([metrics.bytes])}`],
    ["`backup`", `${backup.seconds.toFixed(1)} s`],
    ["longest delay of the leader during these reads", `under ${rest.readsLateMs} ms`],
    ["elections; pauses", `${rest.elections}; ${rest.pauses}`],
  ];
}

export const titleOf = ({ how, leader }: LostSite): string => `${how}, leader ${leader}`;
const answer = ({ seconds, lines }: Answer): string => `${seconds.toFixed(1)} s, ${lines} lines`;
const cost = ({ cpuSeconds, peakMb }: Moves): string => `${range(cpuSeconds, 1)} s; ${range(peakMb)} MB`;
const size = (bytes: readonly number[]): string => `${range(bytes.map((each) => each / 1024))} KB`;

function spread(times: Spread | null): string {
  if (times === null) return "-";
  return `${[times.first, times.median, times.last].map((time) => time.toFixed(1)).join(" / ")} s`;
}

function range(values: readonly number[], digits = 0): string {
  const [low, high] = [Math.min(...values).toFixed(digits), Math.max(...values).toFixed(digits)];
  return low === high ? low : `${low} to ${high}`;
}
