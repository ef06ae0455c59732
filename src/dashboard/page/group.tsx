/** The page of one group, and that of one of its moves. */
import { Fragment, h, type VNode } from "preact";
import { pieces, xOf } from "../../../sim/page/browser/lanes.js";
import { listed, span } from "../../text/words.js";
import type { Bar, GroupView, MoveView, SiteView, Tone } from "../server/view.js";
import { ActionButtons } from "./dialog.js";
import { type Data, page, setFilter } from "./live.js";
import { AttentionList, NextSteps, Witnesses } from "./overview.js";
import {
  clock,
  Download,
  fullTime,
  groupLink,
  Headline,
  Icon,
  Panel,
  Points,
  Prose,
  Records,
  Then,
} from "./parts.js";

const RANGE_MS: Readonly<Record<string, number>> = { hour: 3_600_000, day: 86_400_000 };

const BARS: Readonly<Record<Bar["state"], readonly [tone: Tone, word: string]>> = {
  seen: ["fine", "done"],
  done: ["fine", "done"],
  running: ["move", "running"],
  failed: ["down", "failed"],
  waits: ["wait", "waits"],
  skipped: ["wait", "not done"],
};

const percent = (part: number): string => `${(100 * part).toFixed(2)}%`;

export function GroupPage({ data, group }: { readonly data: Data; readonly group: GroupView }): VNode {
  const { id, answer, advice, output, move, why } = group;
  const { cluster, overview, rows } = data;
  // With one group there is no overview, so this page also speaks for the cluster.
  const isOnly = rows.length === 1;
  const crumb = !isOnly && (
    <p class="crumb">
      <a href="#/">Groups</a> / {id}
    </p>
  );
  const clients = group.clients !== null && (
    <Panel title="What clients see">
      <Points points={[group.clients]} />
    </Panel>
  );
  const databases = group.data.length > 0 && page.oldMs === null && (
    <Panel title="Data">
      <Points points={group.data} />
    </Panel>
  );
  if (cluster.leader === null)
    return (
      <>
        {crumb}
        <Headline answer={answer} />
        <NextSteps data={data} />
        <Tracks group={group} />
        <div class="two">
          <Panel title="Before the leader was lost" end={<a href={`#/events?group=${id}`}>all events</a>}>
            <Records records={group.records} isBrief />
          </Panel>
          <div class="col">
            {clients}
            {databases}
            <Witnesses cluster={cluster} />
          </div>
        </div>
      </>
    );
  return (
    <>
      {crumb}
      <Headline
        answer={
          isOnly && answer.tone === "fine" && overview.answer.tone !== "fine" ? overview.answer : answer
        }
      >
        <ActionButtons data={data} group={group} />
      </Headline>
      {advice !== null && (
        <Panel title="What to do">
          <div class="body">
            <p>
              <Prose text={advice} />
            </p>
            {output.length > 0 && <pre class="code">{output.join("\n")}</pre>}
          </div>
        </Panel>
      )}
      {isOnly && <AttentionList lines={overview.attention.filter(({ link }) => link === "/witnesses")} />}
      <div class="stack">
        <Tracks group={group} />
        <div class="two">
          <div class="col">
            {move === null ? (
              page.oldMs === null && (
                <Panel title="Could it fail over now?">
                  <Points points={group.readiness} />
                </Panel>
              )
            ) : (
              <Panel
                title={move.isRunning ? "What is being done" : "What was done"}
                note={move.timing}
                end={<a href={groupLink(id, move.epoch)}>report</a>}
              >
                <Steps move={move} />
              </Panel>
            )}
            <Panel title="History" end={<Ranges group={group} />}>
              <Lanes group={group} nowWallMs={data.now.wallMs} range={rangeOf(group)} />
              <Records records={group.records} isBrief />
              <p class="more">
                <a href={`#/events?group=${id}`}>all events of {id}</a>
              </p>
            </Panel>
          </div>
          <div class="col">
            {clients}
            {databases}
            <Panel title={why.title}>
              <Points points={why.points} />
            </Panel>
            <Panel title="What the witnesses see">
              <Sightings group={group} />
            </Panel>
            {isOnly && <Witnesses cluster={cluster} />}
            <Panel title="Moves">
              <Points
                points={[
                  ...group.moves
                    .slice(0, page.query.has("moves") ? undefined : 5)
                    .map(({ epoch, tone, text, wallMs }) => ({
                      tone,
                      text: <a href={groupLink(id, epoch)}>{text}</a>,
                      notes: [`${clock(wallMs)}, move ${epoch}`],
                    })),
                  ...(group.longest === null
                    ? []
                    : [
                        {
                          tone: "wait",
                          text: group.longest,
                          notes: [],
                        } as const,
                      ]),
                ]}
              />
              {group.moves.length > 5 && !page.query.has("moves") && (
                <p class="more">
                  <button type="button" class="link" onClick={() => setFilter("moves", "all")}>
                    show all {group.moves.length} moves
                  </button>
                </p>
              )}
            </Panel>
          </div>
        </div>
      </div>
    </>
  );
}

export function MovePage({
  data,
  group,
  move,
}: {
  readonly data: Data;
  readonly group: GroupView;
  readonly move: MoveView;
}): VNode {
  const { epoch, tone, text, outage, seen, evidence } = move;
  const isStalled = move.isRunning && data.cluster.leader === null;
  const facts = [
    {
      tone: "move",
      text: `Decided at ${fullTime(move.wallMs)} by ${move.by}`,
      notes: [move.reason],
    } as const,
    ...(move.endReason === null ? [] : [{ tone: "down", text: move.endReason, notes: [] } as const]),
    ...(move.isComplete
      ? []
      : [
          {
            tone: "unknown",
            text: "Some of its records are no longer kept, or are left out here.",
            notes: [],
          } as const,
        ]),
  ];
  return (
    <div class="report">
      <p class="crumb">
        <a href="#/">Groups</a> / <a href={groupLink(group.id)}>{group.id}</a> / move {epoch}
      </p>
      <Headline answer={isStalled ? group.answer : { tone, headline: `${group.id}, ${text}`, text: outage }}>
        <div class="actions">
          <button type="button" class="button" onClick={() => print()}>
            Print
          </button>
          <Download
            path={`api/move?group=${group.id}&move=${epoch}`}
            name={`${group.id}-move-${epoch}.md`}
            label="Export as Markdown"
          />
        </div>
      </Headline>
      <Panel title="Why">
        <Points points={facts} />
      </Panel>
      <Panel title="What was done" note={move.timing}>
        <Steps move={move} />
      </Panel>
      <Panel title="History">
        <Lanes group={group} nowWallMs={data.now.wallMs} range="move" />
      </Panel>
      <Panel title="What was seen">
        {seen.length > 0 && (
          <Records
            time={fullTime}
            records={seen.map(({ wallMs, witness, site, target, opinion, evidence }, seq) => ({
              index: 0,
              seq,
              wallMs,
              kind: "observation",
              group: group.id,
              message: `${witness} saw ${target} at ${site} ${opinion}: ${evidence}`,
              detail: [],
            }))}
          />
        )}
        <div class="body">
          {evidence.length === 0 ? (
            <p class="soft">No evidence is kept.</p>
          ) : (
            <pre class="code">{evidence.join("\n")}</pre>
          )}
        </div>
      </Panel>
      <Panel title="Records">
        <Records
          records={move.records.map((record) =>
            record.kind === "decision" ? { ...record, detail: [] } : record,
          )}
          time={fullTime}
        />
      </Panel>
    </div>
  );
}

/** Where clients are sent: one track for each site. */
function Tracks({ group: { entry, sites } }: { readonly group: GroupView }): VNode {
  const isLive = ({ track }: SiteView): boolean => track === "held" || track === "move";
  const tracks = sites.map((site, at) => {
    const y = (100 * (at + 0.5)) / sites.length;
    return { site, path: `M0 50C52 50 46 ${y} 100 ${y}` };
  });
  return (
    <section class="panel points" aria-label="Where clients are sent">
      <div class="from">
        <span>clients ask for</span>
        {entry.names.slice(0, 3).map((name) => (
          <b>{name}</b>
        ))}
        <span>
          {entry.names.length > 3 && `and ${entry.names.length - 3} more; `}
          {entry.text}
        </span>
      </div>
      <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
        {tracks
          .toSorted(
            (one, other) =>
              Number(one.site.track !== "off") +
              Number(isLive(one.site)) -
              Number(other.site.track !== "off") -
              Number(isLive(other.site)),
          )
          .map(({ site, path }) => (
            <g key={site.site}>
              <path class={`track ${site.track}`} d={path} />
              {isLive(site) && <path class={`core ${site.track}`} d={path} />}
            </g>
          ))}
      </svg>
      <div class="ends">
        {sites.map(({ site, verdict, track, badge, text }) => (
          <div key={site} class={`site ${verdict === "down" ? "down" : track}`}>
            <b>{site}</b>
            <span class={`at ${track === "off" ? verdict : track}`}>{badge}</span>
            <span class="soft">
              <Then />
              <Prose text={text} />
            </span>
          </div>
        ))}
      </div>
    </section>
  );
}

/** The steps on one time axis. */
function Steps({ move }: { readonly move: MoveView }): VNode {
  const endMs = Math.max(1, move.lengthMs, ...move.bars.map(({ fromMs, lengthMs }) => fromMs + lengthMs));
  return (
    <>
      <ol class="plan">
        {move.bars.map(({ name, state, fromMs, lengthMs, took, usual, text }) => (
          <li key={name} class={state}>
            <Icon tone={BARS[state][0]} label={BARS[state][1]} />
            <span class="name">{name}</span>
            <span class="rail">
              {(took !== "" || lengthMs > 0) && (
                <i
                  class={state}
                  style={{
                    left: `min(${percent(fromMs / endMs)}, 100% - 4px)`,
                    width: percent(lengthMs / endMs),
                  }}
                />
              )}
            </span>
            <span class="time">
              {took} {usual !== "" && <span>usually {usual}</span>}
            </span>
            <span class="what">
              <Prose text={text} />
            </span>
          </li>
        ))}
      </ol>
      <div class="axis" aria-hidden="true">
        <div>
          {[0, 1, 2, 3].map((third) => (
            <span>{third === 0 ? "0" : span((endMs * third) / 3)}</span>
          ))}
        </div>
      </div>
    </>
  );
}

function Sightings({ group: { sites, witnesses } }: { readonly group: GroupView }): VNode {
  const probed = sites.map(({ site, targets }) => ({
    site,
    targets: targets.filter(({ opinions }) => opinions.every((one) => one !== "not probed")),
  }));
  const isAgreed = probed.every(({ targets }) =>
    targets.every(({ opinions }) => opinions.every((one) => one === "up")),
  );
  if (isAgreed && !page.query.has("targets")) {
    const points = probed.map(({ site, targets }) => ({
      tone: "fine" as const,
      text: `${site}: ${listed(targets.map(({ name }) => name))} ${targets.length === 1 ? "is" : "are"} up`,
      notes: [`according to ${listed(witnesses)}`],
    }));
    return (
      <>
        <Points points={points} />
        <p class="more">
          <button type="button" class="link" onClick={() => setFilter("targets", "all")}>
            show every target
          </button>
        </p>
      </>
    );
  }
  return (
    <table class="sees">
      <thead>
        <tr>
          {["Target", ...witnesses].map((name) => (
            <th>{name}</th>
          ))}
        </tr>
      </thead>
      {sites.map(({ site, verdict, targets }) => (
        <tbody key={site}>
          <tr>
            <th colSpan={witnesses.length + 1} scope="rowgroup">
              {site}, {verdict}
            </th>
          </tr>
          {targets.map(({ name, opinions }) => (
            <tr key={name}>
              <td>{name}</td>
              {opinions.map((opinion) => {
                const tone = opinion === "up" ? "fine" : opinion === "down" ? "down" : "unknown";
                return (
                  <td>
                    <span class={`see ${tone}`}>
                      <Icon tone={tone} label="" />
                      {opinion}
                    </span>
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      ))}
    </table>
  );
}

function rangeOf({ move }: GroupView): string {
  const range = page.query.get("range") ?? "move";
  return range === "move" && move === null ? "all" : range;
}

function Ranges({ group }: { readonly group: GroupView }): VNode {
  return (
    <>
      {[...(group.move === null ? [] : ["move"]), "hour", "day", "all"].map((range) => (
        <button
          type="button"
          class="link"
          aria-pressed={range === rangeOf(group)}
          onClick={() => setFilter("range", range)}
        >
          {range === "move" ? "this move" : range}
        </button>
      ))}
    </>
  );
}

/** Cut into pieces and placed by the same rules as the lanes of a rehearsal. */
function Lanes({
  group,
  nowWallMs,
  range,
}: {
  readonly group: GroupView;
  readonly nowWallMs: number;
  readonly range: string;
}): VNode {
  const { lanes, move, completeSinceWallMs } = group;
  const firstMs = Math.min(nowWallMs - 1000, ...lanes.flatMap(({ changes }) => changes[0]?.atMs ?? []));
  const marginMs = Math.max(500, (move?.lengthMs ?? 0) / 5);
  const view =
    range === "move" && move !== null
      ? { fromMs: move.zeroWallMs - marginMs, toMs: move.zeroWallMs + move.lengthMs + marginMs, width: 1 }
      : {
          fromMs: Object.hasOwn(RANGE_MS, range) ? nowWallMs - (RANGE_MS[range] ?? 0) : firstMs,
          toMs: nowWallMs,
          width: 1,
        };
  const x = (atMs: number): number => Math.min(1, Math.max(0, xOf(view, atMs)));
  return (
    <div class="lanes">
      {lanes.map(({ name, changes }) => (
        <Fragment key={name}>
          <b>{name}</b>
          <div class="lane">
            {pieces(changes, nowWallMs)
              .filter(
                ({ value, fromMs, toMs }) =>
                  value.tone !== "gap" && toMs > fromMs && toMs > view.fromMs && fromMs < view.toMs,
              )
              .map(({ value: { tone, text }, fromMs, toMs }) => (
                <i
                  class={tone}
                  title={`${text}, from ${clock(fromMs)} for ${span(toMs - fromMs)}`}
                  style={{ left: percent(x(fromMs)), width: percent(x(toMs) - x(fromMs)) }}
                >
                  <span class={tone === "none" || x(toMs) - x(fromMs) < 0.07 ? "unseen" : ""}>{text}</span>
                </i>
              ))}
          </div>
        </Fragment>
      ))}
      <div class="ticks">
        {[0, 1, 2, 3].map((third) => (
          <span>{clock(view.fromMs + ((view.toMs - view.fromMs) * third) / 3)}</span>
        ))}
      </div>
      {completeSinceWallMs !== null && completeSinceWallMs > view.fromMs && (
        <div class="ticks">records before {clock(completeSinceWallMs)} are no longer kept</div>
      )}
    </div>
  );
}
