/** The pages about the whole cluster: groups, readiness, witnesses and events. */
import { Fragment, h, type VNode } from "preact";
import { plural, span } from "../../text/words.js";
import type { Attention, ClusterView, GroupCondition, Row, Tone } from "../server/view.js";
import { type Data, isWall, page, setFilter } from "./live.js";
import {
  Download,
  groupLink,
  Headline,
  Icon,
  OtherWitnesses,
  Panel,
  Points,
  Prose,
  Records,
  Then,
  waitingText,
} from "./parts.js";

/** Above this number of rows, groups without problems are collapsed. */
const ROWS_MAX = 50;

const READINESS_COLUMN = "Could it fail over now?";

/** The most urgent first. */
const STATES: Readonly<Record<GroupCondition, readonly [tone: Tone, word: string]>> = {
  down: ["down", "not being moved"],
  approval: ["care", "waits for approval"],
  moving: ["move", "moving"],
  warning: ["care", "warning"],
  hold: ["hold", "on hold"],
  fine: ["fine", "fine"],
};
const URGENCY = Object.keys(STATES);

const isUnready = ({ readiness }: Row): boolean => readiness !== null && readiness.state !== "ready";

/** `isRare`: its button is shown only while a group is in that state. */
const FILTERS: readonly { readonly show: string; readonly label: string; readonly isRare?: true }[] = [
  { show: "", label: "All" },
  { show: "unserved", label: "Not served", isRare: true },
  { show: "down", label: "Not being moved", isRare: true },
  { show: "approval", label: "Needs approval" },
  { show: "moving", label: "Moving" },
  { show: "unready", label: "Not ready" },
  { show: "warning", label: "Warnings", isRare: true },
  { show: "hold", label: "On hold" },
];

const TILES = {
  served: "served",
  came: "just moved here",
  move: "moving here",
  down: "down",
  hold: "on hold",
} as const;

function passes(row: Row, show: string): boolean {
  if (show === "unserved") return row.withoutService;
  if (show === "hold") return row.onHold;
  return show === "" || (show === "unready" ? isUnready(row) : row.state === show);
}

function sorted(rows: readonly Row[]): Row[] {
  return rows.toSorted(
    (one, other) => URGENCY.indexOf(one.state) - URGENCY.indexOf(other.state) || (one.id < other.id ? -1 : 1),
  );
}

export function OverviewPage({ data }: { readonly data: Data }): VNode {
  const { overview, cluster } = data;
  const rows = sorted(data.rows);
  return (
    <>
      <Headline answer={overview.answer} />
      <NextSteps data={data} />
      <AttentionList lines={overview.attention} />
      {cluster.leader === null ? (
        <Panel title={`What ${cluster.witness} sees`} note="by its own probes">
          <Points
            points={overview.sites.map(({ site, tone, text }) => ({
              tone,
              text: `Site ${site} is ${text.replace("✕ ", "")}`,
              notes: [],
            }))}
          />
        </Panel>
      ) : (
        rows.length > 0 && <Places data={data} rows={rows} />
      )}
      <GroupTable data={data} rows={rows} />
      <div class="two">
        <Panel title="Latest" end={<a href="#/events">all events</a>}>
          <Records records={overview.latest} isBrief />
        </Panel>
        <Witnesses cluster={cluster} />
      </div>
    </>
  );
}

/** What to do without a leader; nothing at other times. */
export function NextSteps({ data: { overview, cluster } }: { readonly data: Data }): VNode | null {
  if (overview.nextSteps === undefined) return null;
  return (
    <Panel title="What to do" end={<OtherWitnesses witnesses={cluster.witnesses} self={cluster.witness} />}>
      <ol class="body">
        {overview.nextSteps.map(({ text, commands }, at) => (
          <li>
            {at + 1}. <Prose text={text} />
            {commands.length === 0 ? "." : ":"}
            {commands.length > 0 && <pre class="code">{commands.join("\n")}</pre>}
          </li>
        ))}
      </ol>
    </Panel>
  );
}

export function AttentionList({ lines }: { readonly lines: readonly Attention[] }): VNode | null {
  if (lines.length === 0) return null;
  return (
    <section class="panel" aria-label="Needs attention">
      <ul class="attention">{lines.map(attentionLine)}</ul>
    </section>
  );
}

function attentionLine({ tone, text, notes, advice, progress, link, label }: Attention): VNode {
  return (
    <li>
      <Icon tone={tone} />
      <div>
        <b>
          <Prose text={text} />
        </b>
        {notes.map((note) => (
          <small>
            <Prose text={note} />
          </small>
        ))}
        {advice !== null && (
          <p class="advice">
            <b>What to do:</b> <Prose text={advice} />
          </p>
        )}
      </div>
      {progress !== null && (
        <div class="progress">
          <div class="steps" role="img" aria-label={`step ${progress.done + 1} of ${progress.count}`}>
            {Array.from({ length: progress.count }, (_, at) => (
              <i class={at < progress.done ? "done" : at === progress.done ? "now" : ""} />
            ))}
          </div>
          <small>{progress.text}</small>
        </div>
      )}
      <a
        class={advice === null ? "button" : "button main"}
        href={`#${link}`}
        aria-label={`${label}: ${text}`}
      >
        {label}
      </a>
    </li>
  );
}

function tileOf({ state, withoutService, justMoved }: Row): keyof typeof TILES {
  if (state === "moving") return "move";
  if (withoutService || state === "down") return "down";
  return state === "hold" ? "hold" : justMoved ? "came" : "served";
}

/** The table below has the same information, so the keyboard and screen readers skip the tiles. */
function Places({ data, rows }: { readonly data: Data; readonly rows: readonly Row[] }): VNode {
  return (
    <section class="panel" aria-label="Where the groups are served">
      <div class="places">
        {data.overview.sites.map(({ site, tone, text }) => {
          const here = rows.filter((row) => row.site === site);
          return (
            <div key={site}>
              <h2>
                {site}{" "}
                <span class={`at ${tone === "fine" ? "up" : tone}`}>
                  <Then />
                  {text}
                </span>
                <span class="count">{plural(here.length, "group")}</span>
              </h2>
              <div class="tiles" aria-hidden="true">
                {here.map((row) => (
                  // biome-ignore lint/a11y/useAnchorContent: a shortcut for the mouse
                  <a
                    key={row.id}
                    class={`tile ${tileOf(row)}`}
                    href={groupLink(row.id)}
                    tabIndex={-1}
                    title={`${row.id}: ${TILES[tileOf(row)]}`}
                  />
                ))}
              </div>
            </div>
          );
        })}
      </div>
      <div class="key" aria-hidden="true">
        {Object.entries(TILES).map(([tile, word]) => (
          <span>
            <i class={`tile ${tile}`} />
            {word}
          </span>
        ))}
      </div>
    </section>
  );
}

function Search({ name, label }: { readonly name: string; readonly label: string }): VNode {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={page.query.get(name) ?? ""}
      onInput={({ currentTarget }) => setFilter(name, currentTarget.value)}
    />
  );
}

function GroupTable({ data, rows }: { readonly data: Data; readonly rows: readonly Row[] }): VNode {
  const [show, find] = [page.query.get("show") ?? "", (page.query.get("find") ?? "").toLowerCase()];
  const matching = rows.filter((row) => passes(row, show) && row.id.toLowerCase().includes(find));
  const shown = page.query.has("all")
    ? matching
    : matching.filter((row, at) => at < ROWS_MAX || row.state !== "fine");
  return (
    <section class="panel" aria-label="Groups">
      {!isWall && (
        <div class="tools">
          <Search name="find" label="Find a group" />
          {FILTERS.map((filter) => {
            const count = rows.filter((row) => passes(row, filter.show)).length;
            if (filter.isRare && count === 0 && filter.show !== show) return null;
            return (
              <button
                type="button"
                class="chip"
                aria-pressed={filter.show === show}
                onClick={() => setFilter("show", filter.show)}
              >
                {filter.label} {count}
              </button>
            );
          })}
        </div>
      )}
      <table class="groups">
        <thead>
          <tr>
            <th>
              <span class="unseen">State</span>
            </th>
            {[
              "Group",
              data.cluster.leader === null || page.oldMs !== null ? "Last primary" : "Primary",
              "Status",
              READINESS_COLUMN,
              "Last move",
            ].map((name) => (
              <th>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>{shown.map((row) => groupRow(row, data))}</tbody>
      </table>
      {matching.length === 0 && <p class="more">No group matches.</p>}
      {shown.length < matching.length && (
        <p class="more">
          {plural(matching.length - shown.length, "more group")} without problems.{" "}
          <button type="button" class="link" onClick={() => setFilter("all", "1")}>
            Show them
          </button>
        </p>
      )}
    </section>
  );
}

function groupRow(row: Row, { now, cluster }: Data): VNode {
  const { id, state, site, status, readiness, lastMoveAtMs } = row;
  const [tone, word] = STATES[state];
  const tile = tileOf(row);
  const couldFailOver = page.oldMs === null ? readiness?.text : "unknown";
  const [look, mark] =
    site === null || cluster.leader === null
      ? ["unknown", ""]
      : tile === "move"
        ? ["move", "→ "]
        : tile === "down"
          ? ["down", "✕ "]
          : ["held", ""];
  return (
    <tr key={id}>
      <td>
        <Icon tone={tone} label={word} />
      </td>
      <td>
        <a href={groupLink(id)}>{id}</a>
      </td>
      <td>
        <span class={`at ${look}`}>{mark + (site ?? "none")}</span>
      </td>
      <td>
        <Then />
        <Prose text={status} />
      </td>
      <td class={isUnready(row) ? "" : "soft"}>
        {couldFailOver !== undefined && (
          <span class="brief">
            <span class="narrow">{READINESS_COLUMN} </span>
            <Prose text={couldFailOver} />
          </span>
        )}
      </td>
      <td class="soft nowrap">
        {state === "moving" ? "now" : lastMoveAtMs === null ? "never" : ago(now.clusterMs - lastMoveAtMs)}
      </td>
    </tr>
  );
}

/** Omits seconds, so that an idle page does not flicker. */
function ago(ms: number): string {
  const minutes = Math.floor(ms / 60_000);
  return minutes < 1 ? "just now" : `${minutes < 60 ? `${minutes} min` : span(ms)} ago`;
}

function responding({ witnesses, needed }: ClusterView): string {
  const voters = witnesses.filter(({ votes }) => votes);
  return `${voters.filter(({ responds }) => responds).length} of ${voters.length} respond, ${needed} needed`;
}

export function Witnesses({ cluster }: { readonly cluster: ClusterView }): VNode {
  return (
    <Panel title="Witnesses" note={responding(cluster)}>
      <ul class="wits">
        {cluster.witnesses.map(({ id, tone, text }) => (
          <li key={id}>
            <Icon tone={tone} />
            <b>{id}</b>
            <span class="soft">{text}</span>
          </li>
        ))}
      </ul>
    </Panel>
  );
}

export function ReadinessPage({ data }: { readonly data: Data }): VNode {
  const rows = sorted(data.rows);
  const unready = rows.filter(isUnready);
  const ready = rows.filter(({ readiness }) => readiness?.state === "ready");
  const moving = rows.length - unready.length - ready.length;
  const headline =
    unready.length === 0
      ? `${ready.length} of ${plural(rows.length, "group")} could fail over now.`
      : `${unready.length} of ${plural(rows.length, "group")} could not fail over now.`;
  const text = `If a group's primary failed now, would it move?${moving === 0 ? "" : ` ${moving} moving at this moment.`}`;
  const points = (list: readonly Row[]) =>
    list.map(({ id, readiness }) => ({
      tone: ({ ready: "fine", pending: "wait", not_ready: "down" } as const)[readiness?.state ?? "pending"],
      text: (
        <>
          <a href={groupLink(id)}>{id}</a>{" "}
          {readiness?.state === "ready" ? readiness.text : readiness?.state === "pending" ? "not yet" : ""}
        </>
      ),
      notes: readiness?.problems ?? [],
    }));
  if (data.cluster.leader === null || page.oldMs !== null) return <OverviewPage data={data} />;
  return (
    <>
      <Headline answer={{ tone: unready.length === 0 ? "fine" : "care", headline, text }} />
      {unready.length > 0 && (
        <Panel title="Not ready">
          <Points points={points(unready)} />
        </Panel>
      )}
      {ready.length > 0 && (
        <Panel title="Ready">
          <Points points={points(ready)} />
        </Panel>
      )}
    </>
  );
}

function Table({
  head,
  rows,
}: {
  readonly head: readonly string[];
  readonly rows: readonly { readonly tone: Tone; readonly cells: readonly string[] }[];
}): VNode {
  return (
    <table class="plain">
      <thead>
        <tr>
          {head.map((name) => (
            <th>{name}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ tone, cells: [name, ...cells] }) => (
          <tr key={name}>
            <td class="named">
              <Icon tone={tone} /> {name}
            </td>
            {cells.map((cell) => (
              <td>
                <Prose text={cell} />
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function WitnessesPage({ data }: { readonly data: Data }): VNode {
  const { cluster, overview } = data;
  const { witnesses, warnings, leader } = cluster;
  const isFine = warnings.length === 0 && witnesses.every(({ tone }) => tone === "fine");
  const answer = {
    tone: isFine ? "fine" : "care",
    headline: `${leader} is the leader${isFine ? ", and all witnesses are healthy" : ", but the witnesses need attention"}.`,
    text: `As ${cluster.witness} sees it: ${responding(cluster)}.`,
  } as const;
  const lost = witnesses.find(({ responds }) => !responds)?.id ?? "WITNESS";
  return (
    <>
      <Headline answer={leader === null ? overview.answer : answer}>
        {leader !== null && (
          <div class="actions others">
            <OtherWitnesses witnesses={witnesses} self={cluster.witness} />
          </div>
        )}
      </Headline>
      <NextSteps data={data} />
      {warnings.length > 0 && (
        <Panel title="Warnings">
          <Points points={warnings.map((text) => ({ tone: "care", text, notes: [] }))} />
        </Panel>
      )}
      <Panel title="Witnesses">
        <Table
          head={["Witness", "Site", "State", "Log"]}
          rows={witnesses.map(({ id, site, tone, text, log }) => ({
            tone,
            cells: [id, site ?? "none", text, log || "known only to the leader"],
          }))}
        />
      </Panel>
      {overview.agents.length > 0 && (
        <Panel title="Agents">
          <Table
            head={["Agent", "Site", "State", "Leases"]}
            rows={overview.agents.map(({ name, site, tone, text, leases }) => ({
              tone,
              cells: [name, site, text, leader === null ? "unknown" : String(leases)],
            }))}
          />
        </Panel>
      )}
      <Panel title="On the command line" note="members, backup and recovery are not changed from this page">
        <ul class="why commands">
          {[
            ["List the members", "pointsman members"],
            ["Replace a witness whose disk is lost", `pointsman members replace ${lost}`],
            ["Let another witness lead", "pointsman transfer WITNESS"],
            ["Take a backup", "pointsman backup --help"],
            ["Take over when a site and the majority are lost", "pointsman takeover --help"],
          ].map(([what, command]) => (
            <li>
              {what}
              <code class="code">{command}</code>
            </li>
          ))}
        </ul>
      </Panel>
    </>
  );
}

export function EventsPage({ data }: { readonly data: Data }): VNode {
  const [group, find] = [page.query.get("group") ?? "", (page.query.get("find") ?? "").toLowerCase()];
  const records = page.records?.filter(({ kind, message, detail }) =>
    `${kind} ${message} ${detail.join(" ")}`.toLowerCase().includes(find),
  );
  return (
    <>
      <Headline
        answer={{
          tone: data.overview.answer.tone,
          headline: group === "" ? "Events" : `Events of ${group}`,
          text: data.overview.answer.headline,
        }}
      />
      <section class="panel" aria-label="Events">
        <div class="tools">
          <Search name="find" label="Find in the events" />
          <select
            aria-label="Group"
            value={group}
            onChange={({ currentTarget }) => setFilter("group", currentTarget.value)}
          >
            <option value="">All groups</option>
            {data.rows.map(({ id }) => (
              <option key={id} value={id}>
                {id}
              </option>
            ))}
          </select>
          <Download
            path={`api/history?${new URLSearchParams({ group, limit: "2000" })}`}
            name="pointsman-events.json"
            label="Download as JSON"
          />
        </div>
        <Records records={records ?? []} />
        <p class="more">
          {records === undefined
            ? waitingText()
            : `${records.length} of the newest ${page.records?.length} events. The download has all that are kept.`}
        </p>
      </section>
    </>
  );
}
