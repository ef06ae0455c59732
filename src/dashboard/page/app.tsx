/**
 * The dashboard page's entry point, and the frame around each view. It renders what one witness sends
 * (dashboard/server/view.ts); components are plain functions of the single state in live.ts.
 */

import { Fragment, h, render, type VNode } from "preact";
import { span } from "../../text/words.js";
import type { Summary } from "../server/view.js";
import { OpenDialog } from "./dialog.js";
import { GroupPage, MovePage } from "./group.js";
import { type Data, isWall, page, shownGroup, start, stored, update } from "./live.js";
import { isSecure, LoginPage, logOut, openLogin } from "./login.js";
import { EventsPage, OverviewPage, ReadinessPage, WitnessesPage } from "./overview.js";
import { clock, Headline, OtherWitnesses, Prose, waitingText, zone } from "./parts.js";

const PAGES = [
  ["", "Groups"],
  ["readiness", "Readiness"],
  ["witnesses", "Witnesses"],
  ["events", "Events"],
] as const;

const root = document.documentElement;

function App(): VNode {
  const { data, dialog, oldMs } = page;
  return (
    <>
      <header>
        {data !== null && <WarningBar data={data} />}
        {page.failure !== null && (
          <div class="cut">
            <div class="wrap">
              <b role="alert">{page.failure}</b>
            </div>
          </div>
        )}
        <Bar data={data} />
      </header>
      <main class={oldMs === null ? "wrap" : "wrap old"}>
        <View data={data} />
      </main>
      {data !== null && <Footer data={data} />}
      {dialog !== null && <OpenDialog dialog={dialog} />}
    </>
  );
}

function View({ data }: { readonly data: Data | null }): VNode {
  if (page.denied !== null || page.login !== null) return <LoginPage />;
  if (data === null) return <NoData />;
  const [first = "", , moves] = page.path;
  const group = shownGroup();
  const { detail } = data;
  if (first === "readiness") return <ReadinessPage data={data} />;
  if (first === "witnesses") return <WitnessesPage data={data} />;
  if (first === "events") return <EventsPage data={data} />;
  if (group === undefined) return <OverviewPage data={data} />;
  if (detail === undefined)
    return <Headline answer={{ tone: "wait", headline: group, text: waitingText() }} />;
  if (typeof detail === "string")
    return <Headline answer={{ tone: "unknown", headline: "Not found", text: detail }} />;
  if (moves === undefined || detail.move === null) return <GroupPage data={data} group={detail} />;
  return <MovePage data={data} group={detail} move={detail.move} />;
}

function NoData(): VNode {
  const text = "Waiting for the witness. If it does not answer, open another one.";
  return <Headline answer={{ tone: "wait", headline: "No data yet", text }} />;
}

/** The yellow bar. Only its first words are announced: the age changes every second. */
function WarningBar({ data: { cluster, now, overview } }: { readonly data: Data }): VNode | null {
  // A move's page is about the past, so nothing else on it says that the leader is gone.
  const isUnsaid = cluster.leader === null && page.path[2] === "moves";
  const doubts = [...(isUnsaid ? [overview.answer.headline] : []), ...cluster.doubts];
  if (page.oldMs === null && doubts.length === 0) return null;
  return (
    <div class="cut">
      <div class="wrap">
        {page.oldMs === null ? (
          doubts.map((doubt) => (
            <b>
              <Prose text={doubt} />
            </b>
          ))
        ) : (
          <>
            <b>
              <span role="alert">No data from {cluster.witness}</span> for{" "}
              {span(page.oldMs).replace(".0", "")}.
            </b>
            <span>
              Everything below is from {clock(now.wallMs)} {zone(now.wallMs)} and may be out of date. Actions
              are disabled.
            </span>
          </>
        )}
        <OtherWitnesses witnesses={cluster.witnesses} self={cluster.witness} />
      </div>
    </div>
  );
}

function Bar({ data }: { readonly data: Data | null }): VNode {
  const current = page.path[0] === "groups" ? "" : (page.path[0] ?? "");
  const isOld = page.oldMs !== null;
  return (
    <div class="bar">
      <div class="wrap">
        <a class="brand" href="#/">
          <svg viewBox="0 0 26 26" aria-hidden="true">
            <path d="M3 13h5c6 0 6 7 15 7" />
            <path d="M3 13h5c6 0 6-7 15-7" />
          </svg>
          Pointsman <small>{data && `cluster ${data.cluster.name}`}</small>
        </a>
        {data !== null && !isWall && (
          <nav aria-label="Pages">
            {PAGES.map(([path, name]) => (
              <a href={`#/${path}`} aria-current={path === current ? "page" : undefined}>
                {name}
              </a>
            ))}
          </nav>
        )}
        {data !== null && (
          <div class={isOld ? "live late" : "live"}>
            <span class="pulse" />
            <b>
              {isOld && "last update "}
              {clock(data.now.wallMs)} {zone(data.now.wallMs)}
            </b>
            {!isOld && <span class="by">live from {data.cluster.witness}</span>}
          </div>
        )}
        {data !== null && !isWall && <div class="who">{data.viewer.name ?? "read-only"}</div>}
      </div>
    </div>
  );
}

function Footer({ data: { cluster, viewer, now } }: { readonly data: Data }): VNode {
  const link = (text: string, onClick: () => void): VNode | false =>
    !isWall && (
      <button type="button" class="link" onClick={onClick}>
        {text}
      </button>
    );
  return (
    <footer class="wrap">
      <span>Times in {zone(now.wallMs)}</span>
      {link(page.isLocalTime ? "show UTC" : "show local time", () =>
        choose("time", page.isLocalTime ? "utc" : "local"),
      )}
      {link("dark or light", () =>
        choose("theme", getComputedStyle(root).colorScheme === "dark" ? "light" : "dark"),
      )}
      {link("print", () => print())}
      {viewer.canLogOut && link(`log out ${viewer.name}`, () => void logOut())}
      {viewer.canLogIn && viewer.name === null && isSecure && link("log in", openLogin)}
      <span>
        Pointsman {cluster.version} at {cluster.witness}, configuration version{" "}
        {cluster.configVersion ?? "none"}
      </span>
    </footer>
  );
}

/** Applies a setting, and stores it if the browser allows. Without a value, applies the stored one. */
function choose(setting: "time" | "theme", wanted?: string): void {
  const value = stored(setting, wanted);
  if (setting === "time") update({ isLocalTime: value === "local" });
  else if (value !== "") root.dataset["theme"] = value;
}

/** The tab shows the state of the whole cluster, whichever page is open. */
function showInTab(): void {
  const unknown = { tone: "unknown", title: page.denied === null ? "? No data" : "Log in" } as const;
  const { tone, title }: Pick<Summary, "tone" | "title"> =
    (page.oldMs === null && page.data?.overview.answer) || unknown;
  document.title = `${title} · ${page.data ? `cluster ${page.data.cluster.name}` : "Pointsman"}`;
  const icon = document.querySelector("link[rel=icon]");
  if (icon?.getAttribute("href") !== `icon-${tone}.svg`) icon?.setAttribute("href", `icon-${tone}.svg`);
}

root.classList.toggle("wall", isWall);
choose("theme");
choose("time");
document.body.replaceChildren();
addEventListener("keydown", (event) => {
  const search = document.querySelector<HTMLInputElement>("input[type=search]");
  if (event.key !== "/" || search === null || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  search.focus();
});
start(() => {
  render(<App />, document.body);
  showInTab();
});
