/**
 * The language of scenarios: one line for each event.
 *
 *     at 10s  isolate a                        # comments are free
 *     at 12s  oneway w-b w-c
 *     at 20s  kill shop/a/api
 *     expect  primary b within 15s             # from the line before on
 *
 * A scenario is read together with a configuration, so that whatever it names exists, and each mistake is reported with
 * its line and the remedy. scenario-player.ts defines what each verb does.
 */
import { readDuration } from "../../src/core/base/duration.js";
import { allAgents } from "../../src/core/model/agents/lease.js";
import type { ClusterConfig, GroupConfig } from "../../src/core/model/config.js";
import type { StepName } from "../../src/core/model/state.js";
import { STEP_ORDER } from "../../src/core/model/step.js";
import type { Means } from "../world/outside.js";

/** A whole site, or a single witness, agent or service. */
export type Subject =
  | { readonly kind: "agent"; readonly id: string }
  | { readonly kind: "witness"; readonly id: string }
  | { readonly kind: "site"; readonly id: string }
  /** `target`: `group/site/target`. */
  | { readonly kind: "service"; readonly target: string };

/** How a hook of a step behaves. */
export type HookBehaviour =
  { readonly kind: "works" | "fails" | "hangs" } | { readonly kind: "takes"; readonly ms: number };

export type ScenarioEvent =
  /** The cluster is new when the scenario begins, and this site serves the group already. */
  | { readonly verb: "serving"; readonly group: string; readonly site: string }
  /** Nothing passes between the place and all others. */
  | { readonly verb: "isolate"; readonly place: Subject }
  /** Nothing passes from the one to the other; `cut`: in neither direction. */
  | { readonly verb: "cut" | "oneway"; readonly from: Subject; readonly to: Subject }
  /** Between two places, or on every link. `share`: 0 to 1. */
  | { readonly verb: "loss"; readonly share: number; readonly between: readonly [Subject, Subject] | null }
  /** Unit: ms, one way, in addition to the normal delay. */
  | { readonly verb: "delay"; readonly ms: number; readonly between: readonly [Subject, Subject] | null }
  /** Every link works again. */
  | { readonly verb: "heal" }
  /** `kill`: a process that is gone; a site without power. `freeze`: it is there and answers nothing. */
  | { readonly verb: "kill" | "freeze" | "restore"; readonly subject: Subject }
  /** A service that alternates between up and down. */
  | { readonly verb: "flap"; readonly subject: Subject }
  /** A new version of the configuration has a wrong port in this check. */
  | { readonly verb: "mistype"; readonly subject: Subject }
  /** This witness alone cannot carry out some steps. */
  | { readonly verb: "lack"; readonly subject: Subject; readonly means: Means }
  /** The disk of a witness stalls, or the gate of an agent is too slow; its process keeps running. */
  | { readonly verb: "stall"; readonly subject: Subject }
  | { readonly verb: "hook"; readonly step: StepName; readonly behaviour: HookBehaviour }
  | { readonly verb: "hold" | "resume"; readonly group: string }
  | { readonly verb: "switchover"; readonly group: string; readonly to: string }
  | { readonly verb: "expect"; readonly what: Expectation }
  | { readonly verb: "end" };

export type Expectation =
  /** The site holds the ticket and the names point at it, at some moment of the next `withinMs`; 0: now. */
  | { readonly kind: "primary"; readonly group: string; readonly site: string; readonly withinMs: number }
  /** No plan of the group begins for `forMs`. */
  | { readonly kind: "stays"; readonly group: string; readonly forMs: number };

export interface Line {
  /** From 1. */
  readonly number: number;
  /** Since the scenario began. Unit: ms. */
  readonly atMs: number;
  /** The line without its time and comment. */
  readonly text: string;
  readonly happening: ScenarioEvent;
}

/** A mistake in a scenario: which line, what is wrong, what would be right. */
export class ScenarioError extends Error {
  override readonly name = "ScenarioError";
  readonly line: number;

  constructor(line: number, message: string) {
    super(`line ${line}: ${message}`);
    this.line = line;
  }
}

/** Every verb with its form and what it does, for help texts and errors. */
export const VERBS: readonly { readonly form: string; readonly help: string }[] = [
  { form: "isolate PLACE", help: "cut the links between this place (a site or a witness) and all others" },
  { form: "cut PLACE PLACE", help: "cut the link between the two" },
  { form: "oneway PLACE PLACE", help: "drop everything from the first to the second" },
  { form: "loss 30% [PLACE PLACE]", help: "lose this share of the packets, everywhere or between the two" },
  { form: "delay 200ms [PLACE PLACE]", help: "add up to this much delay" },
  { form: "heal", help: "all links work again" },
  {
    form: "kill WHAT",
    help: "a service refuses connections, a witness or agent is gone, a site has no power",
  },
  { form: "freeze WHAT", help: "it runs, but does not answer" },
  { form: "flap SERVICE", help: "it alternates between up and down" },
  { form: "stall WITNESS|AGENT", help: "its disk hangs, or its gate is too slow; its process keeps running" },
  {
    form: "lack WITNESS key|programs|line",
    help: "it alone has a wrong key, no hooks, or no link to the name server",
  },
  { form: "mistype SERVICE", help: "a new configuration with a wrong port in this check is rolled out" },
  { form: "restore WHAT", help: "it works as before" },
  { form: "hook STEP works|fails|hangs|takes 20s", help: "how your own command for a step behaves" },
  { form: "serving [GROUP] SITE", help: "at the top: the cluster is new, and this site serves already" },
  { form: "switchover [GROUP] SITE", help: "an operator moves the group" },
  { form: "hold [GROUP]", help: "an operator stops automatic switches" },
  { form: "resume [GROUP]", help: "an operator allows them again" },
  {
    form: "expect [GROUP] primary SITE [within 15s]",
    help: "the site is primary, within this time after the line above",
  },
  { form: "expect [GROUP] stays 20s", help: "no switch begins for this long" },
  { form: "end", help: "the run ends here; otherwise 30 s after the last line" },
];

/** Longer than any hold-down or failback that is rehearsed; a day of it takes minutes to play. Unit: ms. */
export const SCENARIO_MS_MAX = 7 * 86_400_000;

/** Characters pasted from web pages and chats: soft hyphens, zero-width spaces, direction marks. */
const INVISIBLE = /[\u00ad\u200b\u200e\u200f\u2060]/g;

/** What is wrong with a line that was copied or saved by another program. */
const COPIED: readonly (readonly [RegExp, string])[] = [
  [/^```/, "``` belongs to a chat or a README; delete the lines with ```"],
  [/\p{Cc}\[[\d;]*m/u, "the line has terminal colour codes, such as \\u001b[31m; copy it without colours"],
  [/^\d+( at |$)/, "the line begins with its number; copy the text without the numbers"],
  [/\{[{%]|\$[({]| `[^`]+`/, "the line has a template variable that was not filled in; write the value"],
  [/^>/, "the line begins with >, as in a quoted email; delete it"],
  [
    /["“”]|[,;]$/,
    "the line has quotes or separators, as a spreadsheet saves it; write words with spaces between them",
  ],
  [/[\u2010-\u2015]/, "the line has a typographic dash; type a hyphen (-)"],
];

/** Reads a scenario; throws `ScenarioError`. */
export function parseScenario(text: string, config: ClusterConfig): readonly Line[] {
  const lines: Line[] = [];
  let atMs = 0;
  // DOS ended files with Ctrl-Z.
  for (const [at, raw] of text
    .replaceAll("\u001a", "")
    .split(/\r\n|[\r\n\u2028\u2029]/)
    .entries()) {
    const words = raw
      .replace(/#.*$/, "")
      .replace(INVISIBLE, "")
      .trim()
      .split(/\s+/)
      .filter((word) => word !== "");
    if (words.length === 0) continue;
    const reader = new Reader(at + 1, words, config);
    const copied = COPIED.find(([pattern]) => pattern.test(words.join(" ")));
    if (copied !== undefined) reader.fail(copied[1]);
    if (/^[\d.]/.test(words[0] ?? ""))
      reader.fail(`a time needs "at" before it; write: at ${reader.rest().slice(0, 200)}`);
    if (words[0]?.toLowerCase() === "at") {
      reader.word("at");
      const next = reader.duration("a time");
      if (next < atMs)
        reader.fail(
          `${words.slice(1, reader.taken).join(" ")} is before the line above; put the lines in order of time`,
        );
      atMs = next;
    }
    if (lines.at(-1)?.happening.verb === "end") reader.fail("the run has ended in the line above");
    const rest = reader.rest();
    const happening = eventOf(reader);
    if (happening.verb === "serving") {
      if (atMs > 0 || lines.some((line) => line.happening.verb !== "serving"))
        reader.fail("serving says how the run begins; put it at the top, without a time");
      if (servingSite(lines, happening.group) !== undefined)
        reader.fail(`a line above already says which site serves ${happening.group}`);
    }
    lines.push({ number: at + 1, atMs, text: rest, happening });
  }
  if (lines.length === 0)
    throw new ScenarioError(1, "the scenario is empty; for instance: at 10s isolate SITE");
  return lines;
}

/** The site that serves the group before the cluster begins, if the scenario names one. */
export function servingSite(lines: readonly Line[], group: string): string | undefined {
  for (const { happening } of lines)
    if (happening.verb === "serving" && happening.group === group) return happening.site;
  return undefined;
}

function eventOf(line: Reader): ScenarioEvent {
  const verb = line.word("a verb").toLowerCase();
  const happening = readVerb(line, verb);
  line.end();
  return happening;
}

function readVerb(line: Reader, verb: string): ScenarioEvent {
  switch (verb) {
    case "serving": {
      const group = line.group();
      return { verb, group, site: line.site(group) };
    }
    case "isolate":
      return { verb, place: line.place() };
    case "cut":
    case "oneway": {
      const [from, to] = line.pair();
      return { verb, from, to };
    }
    case "loss":
      return { verb, share: line.share(), between: line.between() };
    case "delay":
      return { verb, ms: line.duration("a delay"), between: line.between() };
    case "heal":
    case "end":
      return { verb };
    case "kill":
    case "freeze":
    case "restore":
      return { verb, subject: line.subject(["witness", "site", "agent", "service"]) };
    case "flap":
    case "mistype":
      return { verb, subject: line.subject(["service"]) };
    case "stall":
      return { verb, subject: line.subject(["witness", "agent"]) };
    case "lack":
      return {
        verb,
        subject: line.subject(["witness"]),
        means: line.choice("something to lack", ["key", "programs", "line"] as const),
      };
    case "hook":
      return { verb, step: line.step(), behaviour: readHookBehaviour(line) };
    case "hold":
    case "resume":
      return { verb, group: line.group() };
    case "switchover":
      return readSwitchover(line);
    case "expect":
      return { verb, what: readExpectation(line) };
    default:
      return line.fail(
        `there is no verb ${verb}; there are ${[...new Set(VERBS.map(({ form }) => form.split(" ")[0]))].join(", ")}`,
      );
  }
}

function readSwitchover(line: Reader): ScenarioEvent {
  const group = line.group();
  return { verb: "switchover", group, to: line.site(group) };
}

function readHookBehaviour(line: Reader): HookBehaviour {
  const kind = line.choice("works, fails, hangs or takes", ["works", "fails", "hangs", "takes"] as const);
  return kind === "takes" ? { kind, ms: line.duration("how long it takes") } : { kind };
}

function readExpectation(line: Reader): Expectation {
  const group = line.group();
  const kind = line.choice("primary or stays", ["primary", "stays"] as const);
  if (kind === "stays") return { kind, group, forMs: line.duration("for how long") };
  const site = line.site(group);
  if (line.isAtEnd) return { kind, group, site, withinMs: 0 };
  line.choice("within", ["within"] as const);
  return { kind, group, site, withinMs: line.duration("a time") };
}

function nameOf(subject: Subject): string {
  return `${subject.kind} ${subject.kind === "service" ? subject.target : subject.id}`;
}

/** Whether `hook` can change how the step behaves: routes are carried out by the name server of the simulation. */
function hasCommand({ fence, drain, promote, announce }: GroupConfig, step: StepName): boolean {
  switch (step) {
    case "drain":
      return drain !== null;
    case "fence":
      return fence.kind === "exec";
    case "promote":
      return promote !== null;
    case "announce":
      return announce.length > 0;
    default:
      return false;
  }
}

/** The words of one line, taken one after the other. */
class Reader {
  readonly #line: number;
  readonly #words: readonly string[];
  readonly #config: ClusterConfig;
  #at = 0;

  constructor(line: number, words: readonly string[], config: ClusterConfig) {
    this.#line = line;
    this.#words = words;
    this.#config = config;
  }

  /** How many words have been read. */
  get taken(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#words.length;
  }

  fail(message: string): never {
    // A word may be as long as the file.
    throw new ScenarioError(
      this.#line,
      message.replace(/\S{80,}/g, (word) => `${word.slice(0, 79)}…`),
    );
  }

  rest(): string {
    return this.#words.slice(this.#at).join(" ");
  }

  end(): void {
    if (!this.isAtEnd) this.fail(`"${this.rest()}" is unexpected; write one event per line`);
  }

  word(what: string): string {
    const word = this.#words[this.#at++];
    return word ?? this.fail(`${what} is missing at the end`);
  }

  choice<T extends string>(what: string, of: readonly T[]): T {
    const word = this.word(what);
    return (
      of.find((each) => each === word) ?? this.fail(`${word} is not ${what}; there are ${of.join(", ")}`)
    );
  }

  duration(what: string): number {
    // The longest run of words that is a duration: `10 s`, `1 min 30 s`.
    const texts = [4, 3, 2].map((count) => this.#words.slice(this.#at, this.#at + count));
    const words = texts.find((some) => readDuration(some.join(" ")) !== null) ?? [];
    this.#at += words.length;
    const word = words.length > 0 ? words.join(" ") : this.word(what);
    const exactMs = readDuration(word);
    if (exactMs === null) return this.fail(`${word} is not ${what}; write 500ms, 10s, 2m or 1h`);
    const ms = Math.round(exactMs);
    const most = `${SCENARIO_MS_MAX / 3_600_000}h`;
    return ms <= SCENARIO_MS_MAX ? ms : this.fail(`${word} is too long; a scenario lasts at most ${most}`);
  }

  share(): number {
    const word = this.word("a share") + (this.#words[this.#at] === "%" ? this.word("%") : "");
    const [, digits] = /^(\d+(?:\.\d+)?)%$/.exec(word) ?? [];
    if (digits === undefined || Number(digits) > 100) return this.fail(`${word} is not a share; write 30%`);
    return Number(digits) / 100;
  }

  between(): readonly [Subject, Subject] | null {
    return this.isAtEnd ? null : this.pair();
  }

  /** Two different places; a place has no link to itself. */
  pair(): readonly [Subject, Subject] {
    const from = this.place();
    const to = this.place();
    return nameOf(from) === nameOf(to)
      ? this.fail("the two places are the same; name two different ones")
      : [from, to];
  }

  /** A step for which some group has a command. */
  step(): StepName {
    const step = this.choice("a step", STEP_ORDER);
    const known = STEP_ORDER.filter((one) => this.#config.groups.some((group) => hasCommand(group, one)));
    if (known.includes(step)) return step;
    const others = known.length === 0 ? "" : `; commands exist for ${known.join(", ")}`;
    return this.fail(`the line would do nothing: no group has a command for ${step}${others}`);
  }

  place(): Subject {
    return this.subject(["witness", "site"]);
  }

  /** A group name; optional if there is only one group. */
  group(): string {
    const { groups } = this.#config;
    const named = groups.find(({ id }) => id === this.#words[this.#at]);
    if (named !== undefined) {
      this.#at++;
      return named.id;
    }
    const [only, ...others] = groups;
    if (only !== undefined && others.length === 0) return only.id;
    return this.fail(`say which group: ${groups.map(({ id }) => id).join(", ")}`);
  }

  /** A site of the group. */
  site(group: string): string {
    const sites = this.#config.groups.find(({ id }) => id === group)?.sites ?? [];
    return this.choice(
      `a site of ${group}`,
      sites.map(({ site }) => site as string),
    );
  }

  subject(kinds: readonly Subject["kind"][]): Subject {
    const name = this.word(kinds.join(" or "));
    const found = this.#named(name).filter(({ kind }) => kinds.includes(kind));
    const [first, second] = found;
    if (first === undefined)
      return this.fail(`there is no ${kinds.join(" or ")} ${name}; there are ${this.#known(kinds)}`);
    if (second !== undefined)
      return this.fail(`${name} is ambiguous; write it in full: ${this.#known(["service"])}`);
    return first;
  }

  /** Whatever the name may mean: a witness, a site, `group/site/target`, `target@site`. */
  #named(name: string): Subject[] {
    const { witnesses, sites } = this.#config;
    const [target, at] = name.split("@");
    const subjects: Subject[] = [];
    if (witnesses.some(({ id }) => id === name)) subjects.push({ kind: "witness", id: name });
    // An agent with the same name as its site is written `agent:NAME`.
    if (sites.some(({ id }) => id === name)) subjects.push({ kind: "site", id: name });
    else if (allAgents(this.#config).includes(name)) subjects.push({ kind: "agent", id: name });
    if (allAgents(this.#config).some((agent) => `agent:${agent}` === name))
      subjects.push({ kind: "agent", id: name.slice("agent:".length) });
    for (const service of this.#services()) {
      const [, site, id] = service.split("/");
      if (service === name || (at !== undefined && id === target && site === at))
        subjects.push({ kind: "service", target: service });
    }
    return subjects;
  }

  #services(): string[] {
    return this.#config.groups.flatMap(({ id, sites }) =>
      sites.flatMap(({ site, targets }) => targets.map((target) => `${id}/${site}/${target.id}`)),
    );
  }

  #known(kinds: readonly Subject["kind"][]): string {
    const { witnesses, sites } = this.#config;
    return kinds
      .flatMap((kind): readonly string[] => {
        if (kind === "witness") return witnesses.map(({ id }) => id);
        if (kind === "site") return sites.map(({ id }) => id);
        return kind === "agent" ? allAgents(this.#config).map((agent) => `agent:${agent}`) : this.#services();
      })
      .join(", ");
  }
}
