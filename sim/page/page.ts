/**
 * Renders a run as one self-contained page that needs no network or server. The page embeds the data and the script
 * that draws it (browser/), which is compiled with the rest of the program.
 */
import { readFileSync } from "node:fs";
import type { Fault } from "../faults/faults.js";
import type { Recording } from "../rehearsal/recorder.js";
import type { Rehearsal } from "../rehearsal/rehearsal.js";
import type { Line } from "../rehearsal/scenario.js";
import type { SimResult } from "../run.js";
import type { PageData } from "./browser/data.js";

/** In dependency order. */
const SCRIPTS = ["lanes.js", "paint.js", "viewer.js"];
/** How much time before the start of a scenario is shown. */
const LEAD_IN_MS = 2_000;

/** The page of a rehearsal. */
export function rehearsalPage(run: Rehearsal, lines: readonly Line[], title: string): string {
  const { beganAtMs, recording, verdicts } = run;
  const toMs = beganAtMs + run.lengthMs;
  const bad = verdicts.find(({ ok }) => !ok);
  const switches = `${run.switches.length} ${run.switches.length === 1 ? "switch" : "switches"}`;
  return pageOf({
    ...drawn(recording, Math.max(0, beganAtMs - LEAD_IN_MS), toMs),
    title,
    ok: run.ok,
    outcome: bad === undefined ? `all as expected, ${switches}` : `${bad.text}: ${bad.instead}`,
    zeroMs: beganAtMs,
    faults: faultsOf(lines, beganAtMs, toMs),
    broken: null,
  });
}

/** An event lasts until the line that ends it, or to the end of the run. */
function faultsOf(lines: readonly Line[], beganAtMs: number, endMs: number): PageData["faults"] {
  return lines.flatMap(({ atMs, text, happening }, at) => {
    const { verb } = happening;
    if (["expect", "end", "heal", "restore"].includes(verb)) return [];
    const isAsked = ["serving", "hold", "resume", "switchover"].includes(verb);
    const isLinkFault = ["isolate", "cut", "oneway", "loss", "delay"].includes(verb);
    const end = lines.slice(at + 1).find((later) => {
      if (isLinkFault) return later.happening.verb === "heal";
      return later.happening.verb === "restore" && later.text.split(" ")[1] === text.split(" ")[1];
    });
    const fromMs = beganAtMs + atMs;
    return [{ fromMs, toMs: isAsked ? fromMs : end === undefined ? endMs : beganAtMs + end.atMs, text }];
  });
}

/** The page of a plan of faults that was played. */
export function replayPage(result: SimResult, recording: Recording, title: string): string {
  const { violation, plan, simulatedMs } = result;
  const seen = drawn(recording, 0, simulatedMs);
  const end =
    violation === null
      ? []
      : [{ atMs: violation.atMs, kind: "broken", text: violation.checker, detail: [violation.what] }];
  return pageOf({
    ...seen,
    timeline: [...seen.timeline, ...end],
    title,
    ok: violation === null,
    outcome: violation === null ? "every promise was kept" : `${violation.checker}: ${violation.what}`,
    zeroMs: 0,
    faults: plan.faults.map((fault) => ({
      fromMs: fault.atMs,
      toMs: fault.atMs + (fault.forMs ?? 0),
      text: textOf(fault),
    })),
    broken: violation === null ? null : { atMs: violation.atMs, text: violation.checker },
  });
}

/** "loss w-a to w-b 0.1", "ask switchover shop at w-c to b": parameters are named where position is not enough. */
function textOf({ atMs: _at, forMs: _for, kind, ...params }: Fault): string {
  const words = Object.entries(params).flatMap(([name, value]) => {
    if (value === false || value === null) return [];
    if (value === true) return [name];
    if (name === "at" || name === "to") return [name, value];
    if (name === "seenBy") return ["seen by", value];
    return name.endsWith("Ms") ? [name.slice(0, -2), value, "ms"] : name === "ms" ? [value, "ms"] : [value];
  });
  return [...kind.split("_"), ...words].join(" ");
}

function drawn(
  recording: Recording,
  fromMs: number,
  toMs: number,
): Omit<PageData, "title" | "ok" | "outcome" | "zeroMs" | "faults" | "broken"> {
  const { config, roles, health, tickets, gates, steps, applied, messages, timeline } = recording;
  const witnesses = config.witnesses.map(({ id, site }) => ({ id, site }));
  const places = new Map<string, number>(witnesses.map(({ id }, at) => [id, at]));
  const names = [...new Set(messages.map(({ what }) => what))].sort();
  return {
    fromMs,
    toMs,
    witnesses,
    groups: config.groups.map(({ id, sites }) => ({ id, sites: sites.map(({ site }) => site) })),
    roles,
    health,
    tickets,
    gates,
    steps,
    applied: applied.filter(({ atMs }) => atMs >= fromMs),
    names,
    messages: messages
      .filter(({ sentMs }) => sentMs >= fromMs)
      .map(({ sentMs, arrivedMs, from, to, what }) => [
        sentMs,
        arrivedMs ?? -1,
        places.get(from) ?? 0,
        places.get(to) ?? 0,
        names.indexOf(what),
      ]),
    timeline: timeline
      .filter(({ atMs }) => atMs >= fromMs)
      .map(({ atMs, record }) => ({ atMs, kind: record.kind, text: record.message, detail: record.detail })),
  };
}

function pageOf(data: PageData): string {
  const file = (name: string): string => readFileSync(new URL(name, import.meta.url), "utf8");
  // The scripts import each other as modules; in the page they share one scope.
  const script = SCRIPTS.map((name) => file(`browser/${name}`))
    .join("\n")
    .replace(/^import .*$/gm, "")
    .replace(/^export (?=\w)/gm, "")
    .replace(/^(export \{.*|\/\/# sourceMappingURL.*)$/gm, "");
  const shell = readFileSync(new URL("../../../sim/page/page.html", import.meta.url), "utf8");
  const parts: Readonly<Record<string, string>> = {
    TITLE: data.title.replace(/[<&]/g, (sign) => (sign === "<" ? "&lt;" : "&amp;")),
    // A user-chosen name must not be able to close the element that contains it.
    DATA: JSON.stringify(data).replaceAll("<", "\\u003c"),
    SCRIPT: script,
  };
  // The data and script placeholders are quoted, so that the template itself is well-formed.
  return shell.replace(/"\{\{(\w+)\}\}"|\{\{(\w+)\}\}/g, (_whole, quoted?: string, bare?: string) => {
    return parts[quoted ?? bare ?? ""] ?? "";
  });
}
