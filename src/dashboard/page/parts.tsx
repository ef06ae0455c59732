/** Shared components: icons, times, panels and lists. Each state has a colour, a shape and a label. */

import { type ComponentChildren, Fragment, h, type VNode } from "preact";
import type { Point, RecordView, Summary, Tone, WitnessView } from "../server/view.js";
import { page, update, withKey } from "./live.js";

const SHAPES: Readonly<Record<Tone, readonly [word: string, path: string]>> = {
  fine: ["fine", "M5 12.5l4.6 4.6L19 7.4"],
  down: ["failed", "M6.5 6.5l11 11M17.5 6.5l-11 11"],
  move: ["moving", "M4 12h15M13 6l6 6-6 6"],
  care: ["warning", "M12 3.5L21.5 20h-19zM12 10v4M12 17v.1"],
  hold: ["on hold", "M9 6v12M15 6v12"],
  unknown: ["unknown", "M9 9a3 3 0 1 1 4.3 2.7c-.9.45-1.3 1-1.3 2M12 17.5v.1"],
  wait: ["waits", "M12 5.5a6.5 6.5 0 1 0 .01 0"],
};

/** `label`: empty where the text beside it says the same. */
export function Icon({
  tone,
  label = SHAPES[tone][0],
}: {
  readonly tone: Tone;
  readonly label?: string;
}): VNode {
  // Even a grey tick reads as "fine now".
  if (tone === "fine" && page.oldMs !== null) return <Icon tone="unknown" label={label && `was ${label}`} />;
  return (
    <svg class={`icon ${tone}`} viewBox="0 0 24 24" role="img" aria-label={label} aria-hidden={label === ""}>
      <path d={SHAPES[tone][1]} />
    </svg>
  );
}

const formats = new Map<string, Intl.DateTimeFormat>();

function formatted(wallMs: number, options: Intl.DateTimeFormatOptions, locale = "en-GB"): string {
  const all = { ...options, ...(page.isLocalTime ? {} : { timeZone: "UTC" }) };
  const key = JSON.stringify(all);
  const format = formats.get(key) ?? new Intl.DateTimeFormat(locale, all);
  formats.set(key, format);
  return format.format(wallMs);
}

/** "UTC", or a zone such as "CET". */
export function zone(wallMs: number): string {
  return formatted(wallMs, { timeZoneName: "short" }).split(", ").at(-1) ?? "";
}

/** "2026-12-24". */
function date(wallMs: number): string {
  return formatted(wallMs, { dateStyle: "short" }, "sv");
}

/** "03:12:47", with the date unless that is today's. */
export function clock(wallMs: number): string {
  const time = formatted(wallMs, { timeStyle: "medium" });
  return date(wallMs) === date(page.data?.now.wallMs ?? wallMs) ? time : `${date(wallMs)} ${time}`;
}

/** "2026-12-24 03:12:47 UTC". */
export function fullTime(wallMs: number): string {
  return `${date(wallMs)} ${formatted(wallMs, { timeStyle: "medium" })} ${zone(wallMs)}`;
}

/** Dates the text that follows, once the page has lost its witness. */
export function Then(): VNode | null {
  const { oldMs, data } = page;
  return oldMs === null || data === null ? null : <span class="then">At {clock(data.now.wallMs)}: </span>;
}

/** A command in backticks, or a page of the manual. Other backticks stay, since a person may have typed them. */
const MARKED = /`((?:sudo )?pointsman [^`]+)`|(?<![\w/])(docs\/[a-z\d/-]+\.md)/;

/** Text from the witness, with a block for each line. Nothing in it is read as HTML. */
export function Prose({ text }: { readonly text: string }): VNode {
  const shown = (part: string | undefined, at: number): ComponentChildren => {
    if (part === undefined || at % 3 === 0) return part;
    if (at % 3 === 1) return <code>{part}</code>;
    return (
      <a href={withKey(`api/manual?page=${part}`)} target="_blank" rel="noreferrer">
        {part}
      </a>
    );
  };
  const lines = text.split("\n").map((line) => line.split(MARKED).map(shown));
  return <>{lines.length === 1 ? lines : lines.map((line) => <span class="line">{line} </span>)}</>;
}

/** The first line of every page. Stale data are marked as such before anything else. */
export function Headline({
  answer,
  children,
}: {
  readonly answer: Omit<Summary, "title">;
  readonly children?: ComponentChildren;
}): VNode {
  return (
    <section class="answer">
      <div class={`sign ${answer.tone}`}>
        <Icon tone={answer.tone} />
      </div>
      <div>
        <h1 aria-live="polite">
          <Then />
          <Prose text={answer.headline} />
        </h1>
        <p>
          <Then />
          <Prose text={answer.text} />
        </p>
      </div>
      {children}
    </section>
  );
}

export function Panel(props: {
  readonly title: string;
  readonly note?: string;
  readonly end?: ComponentChildren;
  readonly children: ComponentChildren;
}): VNode {
  return (
    <section class="panel">
      <div class="head">
        <h2>
          <Then />
          {props.title}
        </h2>
        {props.note && <span class="soft">{props.note}</span>}
        {props.end && <span class="end soft">{props.end}</span>}
      </div>
      {props.children}
    </section>
  );
}

export function Points({
  points,
}: {
  readonly points: readonly (Omit<Point, "text"> & { readonly text: ComponentChildren })[];
}): VNode {
  return (
    <ul class="why">
      {points.map(({ tone, text, notes }) => (
        <li>
          <Icon tone={tone} />
          <div>
            {typeof text === "string" ? <Prose text={text} /> : text}
            {notes.map((note) => (
              <small>
                <Prose text={note} />
              </small>
            ))}
          </div>
        </li>
      ))}
    </ul>
  );
}

export function Records({
  records,
  time = clock,
  isBrief = false,
}: {
  readonly records: readonly RecordView[];
  /** Long messages are cut after two lines. */
  readonly isBrief?: boolean;
  readonly time?: (wallMs: number) => string;
}): VNode {
  return (
    <ol class="events">
      {records.map(({ index, seq, wallMs, message, detail }) => (
        <li key={`${index}.${seq}`}>
          <time>{time(wallMs)}</time>
          <div class={isBrief ? "brief" : ""}>
            <Prose text={message} />
            {detail.length > 0 && <pre class="code">{detail.join("\n")}</pre>}
          </div>
        </li>
      ))}
    </ol>
  );
}

/** Links to the same page at the other witnesses. */
export function OtherWitnesses({
  witnesses,
  self,
}: {
  readonly witnesses: readonly WitnessView[];
  readonly self: string;
}): VNode {
  return (
    <>
      {witnesses
        .filter(({ id, dashboard }) => id !== self && dashboard !== null)
        .map(({ id, dashboard }) => (
          <a href={`${location.protocol}//${dashboard}/${location.search}${location.hash}`}>Open {id}</a>
        ))}
    </>
  );
}

/** The page fetches the file itself: a browser's own download may fail on a certificate that the page has accepted. */
export function Download(props: {
  readonly path: string;
  readonly name: string;
  readonly label: string;
}): VNode {
  const save = async (): Promise<void> => {
    const file = await fetch(withKey(props.path))
      .then((response) => (response.ok ? response.blob() : null))
      .catch(() => null);
    const failure = `${props.name} was not saved, because this witness did not send it. Try another witness.`;
    update({ failure: file === null ? failure : null });
    if (file === null) return;
    const href = URL.createObjectURL(file);
    Object.assign(document.createElement("a"), { href, download: props.name }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  };
  return (
    <button type="button" class="button" onClick={() => void save()}>
      {props.label}
    </button>
  );
}

/** Stands in for what has been asked for, and has not come. */
export function waitingText(): string {
  return page.oldMs === null ? "Loading…" : "This witness does not answer: open another one.";
}

export function groupLink(group: string, epoch?: number): string {
  return `#/groups/${encodeURIComponent(group)}${epoch === undefined ? "" : `/moves/${epoch}`}`;
}
