/** Draws the lanes of a run on a canvas. All colours come from the page's style sheet, with light and dark themes. */
import type { PageData } from "./data.js";
import {
  AXIS_HEIGHT,
  clock,
  FAULT_HEIGHT,
  faultRows,
  gridMs,
  type Lane,
  pieces,
  type View,
  xOf,
} from "./lanes.js";

export interface Scene {
  readonly data: PageData;
  readonly lanes: readonly Lane[];
  readonly view: View;
  readonly cursorMs: number;
  /** Names of messages that are drawn. */
  readonly shown: ReadonlySet<string>;
}

/** Minimum room per arrow; when they are denser, they are hidden until the user zooms in. Unit: CSS pixels. */
const ARROW_ROOM = 3;
const FONT = "12px system-ui, sans-serif";
const SMALL = "11px system-ui, sans-serif";

export class Painter {
  readonly #canvas: HTMLCanvasElement;
  readonly #context: CanvasRenderingContext2D;
  #colours = new Map<string, string>();

  constructor(canvas: HTMLCanvasElement) {
    this.#canvas = canvas;
    const context = canvas.getContext("2d");
    if (context === null) throw new Error("this browser does not support canvas");
    this.#context = context;
  }

  #colour(name: string): string {
    const known = this.#colours.get(name);
    if (known !== undefined) return known;
    const value = getComputedStyle(this.#canvas).getPropertyValue(`--${name}`).trim();
    this.#colours.set(name, value);
    return value;
  }

  /** Call when the colour scheme has changed. */
  forgetColours(): void {
    this.#colours = new Map();
  }

  paint(scene: Scene, height: number): void {
    const { width } = scene.view;
    const ratio = window.devicePixelRatio || 1;
    this.#canvas.width = width * ratio;
    this.#canvas.height = height * ratio;
    this.#canvas.style.height = `${height}px`;
    const context = this.#context;
    context.setTransform(ratio, 0, 0, ratio, 0, 0);
    context.clearRect(0, 0, width, height);
    context.textBaseline = "middle";
    this.#axis(scene, height);
    for (const lane of scene.lanes) {
      if (lane.kind === "faults") this.#faults(scene, lane);
      if (lane.kind === "site") this.#site(scene, lane);
      if (lane.kind === "site") this.#gates(scene, lane);
      if (lane.kind === "steps") this.#steps(scene, lane);
      if (lane.kind === "witness") this.#witness(scene, lane);
    }
    this.#messages(scene);
    this.#marks(scene, height);
  }

  #axis({ data, view }: Scene, height: number): void {
    const context = this.#context;
    const step = gridMs(view);
    context.font = SMALL;
    const first = Math.ceil((view.fromMs - data.zeroMs) / step);
    for (let i = first; data.zeroMs + i * step <= view.toMs; i++) {
      const x = Math.round(xOf(view, data.zeroMs + i * step)) + 0.5;
      context.strokeStyle = this.#colour(i === 0 ? "strong" : "grid");
      context.beginPath();
      context.moveTo(x, AXIS_HEIGHT - 6);
      context.lineTo(x, height);
      context.stroke();
      context.fillStyle = this.#colour("soft");
      context.textAlign = "center";
      context.fillText(
        clock(i * step, step),
        Math.min(Math.max(20, x), view.width - 22),
        AXIS_HEIGHT / 2 - 2,
      );
    }
    context.textAlign = "left";
  }

  /** Draws a bar, with its text if that fits. */
  #bar(x: number, to: number, top: number, height: number, fill: string, text = "", ink = "on-fill"): void {
    const { width: whole } = this.#canvas.getBoundingClientRect();
    const left = Math.max(x, -4);
    const width = Math.max(2, Math.min(to, whole + 4) - left);
    const context = this.#context;
    context.fillStyle = this.#colour(fill);
    context.beginPath();
    context.roundRect(left, top, width, height, Math.min(4, width / 2));
    context.fill();
    if (text === "") return;
    context.font = SMALL;
    if (context.measureText(text).width + 10 > width) return;
    context.fillStyle = this.#colour(ink);
    context.fillText(text, Math.max(left, 0) + 5, top + height / 2 + 0.5);
  }

  /** Truncates a text to fit `room`. Unit: CSS pixels. */
  #fitted(text: string, room: number): string {
    const isIn = (part: string): boolean => this.#context.measureText(part).width <= room;
    if (isIn(text)) return text;
    let length = text.length;
    while (length > 0 && !isIn(`${text.slice(0, length)}…`)) length--;
    return length > 0 ? `${text.slice(0, length)}…` : "";
  }

  #faults({ data, view }: Scene, lane: Lane): void {
    const rows = faultRows(data);
    const context = this.#context;
    for (const [at, { fromMs, toMs, text }] of data.faults.entries()) {
      if (toMs < view.fromMs || fromMs > view.toMs) continue;
      const next = data.faults.find((_, later) => later > at && rows[later] === rows[at]);
      const top = lane.top + (rows[at] ?? 0) * FAULT_HEIGHT + 1;
      const x = xOf(view, fromMs);
      this.#bar(x, xOf(view, toMs), top, FAULT_HEIGHT - 3, "fault");
      context.font = SMALL;
      context.fillStyle = this.#colour("fault-ink");
      const left = Math.max(x, 0) + 5;
      const room = (next === undefined ? view.width : xOf(view, next.fromMs)) - left;
      context.fillText(this.#fitted(text, room), left, top + FAULT_HEIGHT / 2 - 1);
    }
  }

  /** The site's health, overlaid with whether it is primary. */
  #site({ data, view }: Scene, { top, height, group, name }: Lane): void {
    const isHere = (one: { readonly group: string; readonly site: string | null }): boolean =>
      one.group === group && one.site === name;
    for (const { value, fromMs, toMs } of pieces(data.health.filter(isHere), data.toMs)) {
      if (toMs < view.fromMs || fromMs > view.toMs) continue;
      this.#bar(xOf(view, fromMs), xOf(view, toMs), top + 3, height - 6, `site-${value.verdict}`);
    }
    const tickets = data.tickets.filter((one) => one.group === group);
    for (const { value, fromMs, toMs } of pieces(tickets, data.toMs)) {
      if (value.site !== name || value.status === "none" || toMs < view.fromMs || fromMs > view.toMs)
        continue;
      const text = value.status === "held" ? `primary, epoch ${value.epoch}` : "revoked";
      this.#bar(xOf(view, fromMs), xOf(view, toMs), top + 6, height - 12, `ticket-${value.status}`, text);
    }
  }

  /** For sites with agents: a line for as long as traffic passes. */
  #gates({ data, view }: Scene, { top, height, group, name }: Lane): void {
    const here = data.gates.filter((one) => one.group === group && one.site === name);
    for (const agent of new Set(here.map((one) => one.agent))) {
      const changes = here.filter((one) => one.agent === agent);
      for (const { value, fromMs, toMs } of pieces(changes, data.toMs))
        if (value.open && toMs >= view.fromMs && fromMs <= view.toMs)
          this.#bar(xOf(view, fromMs), xOf(view, toMs), top + height - 5, 4, "gate");
    }
  }

  #steps({ data, view }: Scene, { top, height, group }: Lane): void {
    for (const { fromMs, toMs, step, attempt, outcome, group: of } of data.steps) {
      const end = toMs ?? data.toMs;
      if (of !== group || end < view.fromMs || fromMs > view.toMs) continue;
      const fill = outcome === "" ? "step-open" : outcome.startsWith("done") ? "step-done" : "step-bad";
      const text = attempt > 1 ? `${step} ×${attempt}` : step;
      this.#bar(xOf(view, fromMs), xOf(view, end) - 1, top + 4, height - 8, fill, text);
    }
  }

  /** The role as a band, and below it the log as far as it is applied. */
  #witness({ data, view }: Scene, { top, name }: Lane): void {
    const roles = data.roles.filter(({ witness }) => witness === name);
    for (const { value, fromMs, toMs } of pieces(roles, data.toMs)) {
      if (toMs < view.fromMs || fromMs > view.toMs) continue;
      const text = value.term > 0 ? `${value.role}, term ${value.term}` : value.role;
      const ink = value.role === "follower" ? "ink" : "on-fill";
      this.#bar(xOf(view, fromMs), xOf(view, toMs) - 1, top + 6, 18, `role-${value.role}`, text, ink);
    }
    const context = this.#context;
    context.fillStyle = this.#colour("log");
    context.font = SMALL;
    let free = 0;
    for (const { atMs, witness, index } of data.applied) {
      if (witness !== name || atMs < view.fromMs || atMs > view.toMs) continue;
      const x = Math.round(xOf(view, atMs));
      context.fillRect(x, top + 28, 1.5, 7);
      const text = `${index}`;
      const endX = x + context.measureText(text).width;
      if (x < free || endX > view.width) continue;
      context.fillText(text, x, top + 43);
      free = endX + 8;
    }
  }

  #messages({ data, lanes, view, shown }: Scene): void {
    const tops = data.witnesses.map(
      ({ id }) => lanes.find(({ name, kind }) => kind === "witness" && name === id)?.top ?? 0,
    );
    const seen = data.messages.filter(([sentMs, arrivedMs, , , name]) => {
      const endMs = arrivedMs < 0 ? sentMs : arrivedMs;
      return endMs >= view.fromMs && sentMs <= view.toMs && shown.has(data.names[name] ?? "");
    });
    if (seen.length * ARROW_ROOM > view.width) return;
    const context = this.#context;
    context.lineWidth = 1;
    for (const [sentMs, arrivedMs, from, to] of seen) {
      const isLost = arrivedMs < 0;
      const [y, end] = [(tops[from] ?? 0) + 15, (tops[to] ?? 0) + 15];
      const x = xOf(view, sentMs);
      // A lost message is drawn part of the way.
      const far = isLost ? x + 8 : xOf(view, arrivedMs);
      const low = isLost ? y + (end - y) * 0.3 : end;
      context.strokeStyle = this.#colour(isLost ? "lost" : "message");
      context.beginPath();
      context.moveTo(x, y);
      context.lineTo(far, low);
      context.stroke();
      context.fillStyle = context.strokeStyle;
      context.beginPath();
      context.arc(far, low, isLost ? 2 : 1.6, 0, 7);
      context.fill();
    }
  }

  #marks({ data, view, cursorMs }: Scene, height: number): void {
    const context = this.#context;
    const line = (atMs: number, colour: string, width: number): void => {
      context.strokeStyle = this.#colour(colour);
      context.lineWidth = width;
      context.beginPath();
      context.moveTo(xOf(view, atMs), 0);
      context.lineTo(xOf(view, atMs), height);
      context.stroke();
    };
    if (data.broken !== null) {
      line(data.broken.atMs, "broken", 2);
      context.font = `bold ${FONT}`;
      context.fillStyle = this.#colour("broken");
      const x = xOf(view, data.broken.atMs);
      const { width } = context.measureText(data.broken.text);
      context.fillText(data.broken.text, x + width + 8 > view.width ? x - width - 6 : x + 6, AXIS_HEIGHT + 8);
    }
    line(cursorMs, "cursor", 1);
  }
}
