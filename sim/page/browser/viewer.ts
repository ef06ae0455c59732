/**
 * The interactive page: a time cursor that follows the mouse, the keys and the event list; zooming and dragging;
 * message filters.
 */
import type { PageData } from "./data.js";
import { clock, type Lane, lanesOf, timeAt, type View } from "./lanes.js";
import { Painter } from "./paint.js";

/** Message kinds, grouped for filtering. Heartbeats and views are constant, so they are initially hidden. */
const FAMILIES: readonly { readonly name: string; readonly of: RegExp; readonly on: boolean }[] = [
  { name: "elections", of: /Vote|Timeout|Transfer/, on: true },
  { name: "log", of: /^(App|AppResp|Snap|Prop)$/, on: true },
  { name: "requests", of: /^(forward|forwarded|refused)/, on: true },
  { name: "heartbeats", of: /Heartbeat|ReadIndex/, on: false },
  { name: "views and agents", of: /^(view|agent)/, on: false },
];
/** The range shown on each side of a time given in the page's URL. */
const NEAR_MS = 500;
/** The shortest time range that the screen can show. */
const SPAN_MS_MIN = 20;

function element<T extends HTMLElement>(id: string): T {
  const found = document.getElementById(id);
  if (found === null) throw new Error(`the page has no ${id}`);
  return found as T;
}

class Viewer {
  readonly #data: PageData;
  readonly #lanes: readonly Lane[];
  readonly #canvas = element<HTMLCanvasElement>("lanes");
  readonly #painter = new Painter(this.#canvas);
  readonly #rows: HTMLElement[] = [];
  readonly #hidden = new Set<string>();
  #view: View;
  #cursorMs: number;

  constructor(data: PageData) {
    this.#data = data;
    this.#lanes = lanesOf(data);
    this.#view = { fromMs: data.fromMs, toMs: data.toMs, width: 1 };
    this.#cursorMs = data.broken?.atMs ?? data.faults[0]?.fromMs ?? data.zeroMs;
    const outcome = element("outcome");
    outcome.textContent = data.outcome;
    outcome.className = data.ok ? "good" : "bad";
    this.#writeLabels();
    this.#writeTimeline();
    this.#writeFamilies();
    this.#listen();
    this.#paint();
    this.#follow();
    this.#goToUrlTime();
  }

  /** `page.html#13.7` opens the page at that time, zoomed in far enough to show messages. */
  #goToUrlTime(): void {
    const seconds = Number.parseFloat(location.hash.slice(1));
    if (Number.isNaN(seconds)) return;
    const atMs = this.#data.zeroMs + seconds * 1000;
    this.#show(atMs - NEAR_MS, atMs + NEAR_MS);
    this.#moveTo(atMs);
  }

  #writeLabels(): void {
    const labels = element("labels");
    for (const { label, note, top, height } of this.#lanes) {
      const line = document.createElement("div");
      line.style.top = `${top}px`;
      line.style.height = `${height}px`;
      const small = document.createElement("small");
      small.textContent = note;
      line.append(label, small);
      labels.append(line);
    }
  }

  #writeTimeline(): void {
    const list = element("timeline");
    const entries = [
      ...this.#data.faults.map(({ fromMs, text }) => ({ atMs: fromMs, kind: "fault", text, detail: [] })),
      ...this.#data.timeline,
    ].sort((a, b) => a.atMs - b.atMs);
    for (const { atMs, kind, text, detail } of entries) {
      const row = document.createElement("li");
      row.dataset["at"] = String(atMs);
      row.className = kind;
      const time = document.createElement("time");
      time.textContent = clock(atMs - this.#data.zeroMs, 10);
      const words = document.createElement("span");
      words.textContent = text;
      row.append(time, words);
      if (detail.length > 0) {
        const more = document.createElement("small");
        more.textContent = detail.join("\n");
        row.append(more);
      }
      row.addEventListener("click", () => this.#moveTo(atMs));
      list.append(row);
      this.#rows.push(row);
    }
  }

  #writeFamilies(): void {
    const box = element("families");
    for (const { name, of, on } of FAMILIES) {
      const names = this.#data.names.filter((each) => of.test(each));
      if (names.length === 0) continue;
      const label = document.createElement("label");
      const input = document.createElement("input");
      input.type = "checkbox";
      input.checked = on;
      const take = (): void => {
        for (const each of names) {
          if (input.checked) this.#hidden.delete(each);
          else this.#hidden.add(each);
        }
        this.#paint();
      };
      input.addEventListener("change", take);
      label.append(input, name);
      box.append(label);
      for (const each of names) if (!on) this.#hidden.add(each);
    }
  }

  #listen(): void {
    const canvas = this.#canvas;
    let draggedFrom: { readonly x: number; readonly view: View } | null = null;
    let hasMoved = false;
    canvas.addEventListener("pointerdown", (event) => {
      draggedFrom = { x: event.offsetX, view: this.#view };
      hasMoved = false;
      canvas.setPointerCapture(event.pointerId);
    });
    canvas.addEventListener("pointermove", (event) => {
      if (draggedFrom === null || Math.abs(event.offsetX - draggedFrom.x) < 4) return;
      hasMoved = true;
      const { view, x } = draggedFrom;
      const byMs = timeAt(view, x) - timeAt(view, event.offsetX);
      this.#show(view.fromMs + byMs, view.toMs + byMs);
    });
    canvas.addEventListener("pointerup", (event) => {
      if (!hasMoved) this.#moveTo(timeAt(this.#view, event.offsetX));
      draggedFrom = null;
    });
    canvas.addEventListener(
      "wheel",
      (event) => {
        event.preventDefault();
        this.#zoom(event.deltaY > 0 ? 1.25 : 0.8, timeAt(this.#view, event.offsetX));
      },
      { passive: false },
    );
    element("in").addEventListener("click", () => this.#zoom(0.5, this.#cursorMs));
    element("out").addEventListener("click", () => this.#zoom(2, this.#cursorMs));
    element("all").addEventListener("click", () => this.#show(this.#data.fromMs, this.#data.toMs));
    element("back").addEventListener("click", () => this.#stepBy(-1));
    element("on").addEventListener("click", () => this.#stepBy(1));
    window.addEventListener("keydown", (event) => this.#onKey(event));
    new ResizeObserver(() => this.#paint()).observe(element("stage"));
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
      this.#painter.forgetColours();
      this.#paint();
    });
  }

  #onKey(event: KeyboardEvent): void {
    const keys: Readonly<Record<string, () => void>> = {
      ArrowLeft: () => this.#stepBy(-1),
      ArrowRight: () => this.#stepBy(1),
      "+": () => this.#zoom(0.5, this.#cursorMs),
      "-": () => this.#zoom(2, this.#cursorMs),
      "0": () => this.#show(this.#data.fromMs, this.#data.toMs),
    };
    const act = event.ctrlKey || event.metaKey ? undefined : keys[event.key];
    if (act === undefined) return;
    event.preventDefault();
    act();
  }

  /** Moves to the next or previous event. */
  #stepBy(direction: 1 | -1): void {
    const times = this.#rows.map(({ dataset }) => Number(dataset["at"]));
    const next =
      direction > 0
        ? times.find((atMs) => atMs > this.#cursorMs)
        : times.findLast((atMs) => atMs < this.#cursorMs);
    if (next !== undefined) this.#moveTo(next);
  }

  #moveTo(atMs: number): void {
    this.#cursorMs = atMs;
    const { fromMs, toMs } = this.#view;
    const half = (toMs - fromMs) / 2;
    if (atMs < fromMs || atMs > toMs) this.#show(atMs - half, atMs + half);
    else this.#paint();
    this.#follow();
  }

  #zoom(factor: number, aroundMs: number): void {
    const { fromMs, toMs } = this.#view;
    if (factor < 1 && toMs - fromMs <= SPAN_MS_MIN) return;
    this.#show(aroundMs - (aroundMs - fromMs) * factor, aroundMs + (toMs - aroundMs) * factor);
  }

  /** Shows that time range, clamped to the run. */
  #show(fromMs: number, toMs: number): void {
    const data = this.#data;
    const span = Math.min(toMs - fromMs, data.toMs - data.fromMs);
    const from = Math.min(Math.max(fromMs, data.fromMs), data.toMs - span);
    this.#view = { ...this.#view, fromMs: from, toMs: from + span };
    this.#paint();
  }

  /** Highlights the latest event in the list. */
  #follow(): void {
    element("now").textContent = clock(this.#cursorMs - this.#data.zeroMs, 1);
    const last = this.#rows.findLast(({ dataset }) => Number(dataset["at"]) <= this.#cursorMs);
    for (const row of this.#rows) row.classList.toggle("now", row === last);
    if (last === undefined) return;
    // Scroll only the list, so that the picture stays in view when the list is below it.
    const list = element("timeline");
    const [row, frame] = [last.getBoundingClientRect(), list.getBoundingClientRect()];
    list.scrollTop += Math.min(0, row.top - frame.top) + Math.max(0, row.bottom - frame.bottom);
  }

  #paint(): void {
    const { width } = element("stage").getBoundingClientRect();
    this.#view = { ...this.#view, width };
    const last = this.#lanes.at(-1);
    const height = last === undefined ? 0 : last.top + last.height;
    element("labels").style.height = `${height}px`;
    const shown = new Set(this.#data.names.filter((name) => !this.#hidden.has(name)));
    const scene = { data: this.#data, lanes: this.#lanes, view: this.#view, cursorMs: this.#cursorMs, shown };
    this.#painter.paint(scene, height);
  }
}

new Viewer(JSON.parse(element("data").textContent ?? "") as PageData);
