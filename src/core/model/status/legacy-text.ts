/**
 * Patterns over Pointsman's own messages. Some replies supply a sentence and nothing else, so these recover the facts
 * from it, or shorten it for display. Those for stored records are in ../old-records.ts.
 *
 * New code puts its facts in fields beside the sentence. test/project/wording.test.ts enforces that, and
 * legacy-text.test.ts checks each pattern against the code that writes the sentence.
 */
import type { GroupState, Plan } from "../state.js";
import type { Fault } from "./readiness.js";

// Faults

export function isNoVerdictOn(check: string, { code, message }: Fault): boolean {
  return code === "no_verdict" && message.startsWith(`${check} `);
}

/** The check that a `service_certificate` fault is about. */
export function certificateTarget({ message }: Fault): string {
  return message.split(": ")[0] ?? "";
}

/** Witnesses of every release must log one text for one fault, whatever time each had left. */
export function withoutTimeouts(fault: string): string {
  return fault.replaceAll(/ (within|after) \d+ ms/g, " in time");
}

export const namesEpochRecord = ({ message }: Fault): boolean => message.includes("_pointsman.");
export const isRejoinFailure = (fault: string): boolean => fault.includes("rejoin failed: ");
export const offersDiscard = (obstacle: string): boolean => obstacle.includes("--discard");
export const withoutStrayRemedy = (fault: string): string => fault.replace(/, so no other site.*/s, "");

// The policy's sentences, which plans, proposals and notes store

/** Removes the failing checks with their witnesses, and the plain reason for a failover. */
export function withoutEvidence(sentence: string): string {
  return sentence
    .replace(/ \([^()]* seen down by [^()]*\)/g, "")
    .replace(/: site \S+ is primary and down; site \S+ is up and stable/, "");
}

/** The crash or freeze that a failover's reason quotes from the old primary's agent, if any. */
export function breakdownIn(reason: string): string | undefined {
  return /\((its database (?:has crashed|is frozen)[^()]*)\)/.exec(reason)?.[1];
}

export function withoutPrimaryDown(sentence: string): string {
  return sentence.replace(/^site \S+ is primary and down(, and|;) /, "");
}

/** Removes the epoch by which holds, and the reasons of later plans, name a plan that went wrong. */
export function withoutEpochs(text: string): string {
  return text.replace(/(?<= to [\w?-]+) \(epoch \d+\)(?= (failed|stopped|was stopped)\b)/g, "");
}

/** An observed group has no primary. */
export const asObserved = (reason: string): string => reason.replace("is primary and down", "is down");

/** Removes a text that the sentence quotes in parentheses. */
export const withoutQuoted = (sentence: string, text: string): string =>
  sentence.replaceAll(` (${text})`, "");

export function withoutHoldReason({ holdReason }: GroupState, sentence: string): string {
  return holdReason === null ? sentence : sentence.replace(` (${holdReason})`, "");
}

export function withoutHold(group: GroupState, sentence: string): string {
  return withoutHoldReason(group, sentence).replace(/^on hold; /, "");
}

export function namesRequester({ by, reason }: Pick<Plan, "by" | "reason">): boolean {
  return reason.includes(`asked for by ${by}`);
}

/** "route failed after 1 attempt [foreign_change]", without the long sentence after the code. */
export const withoutStepMessage = (endReason: string): string => endReason.replace(/(\[\w+\]): .*/, "$1");

// A witness's evidence on a target

/** Strips the false-alarm probability from the text. */
export const withoutOdds = (evidence: string): string => evidence.replace(/, a healthy target .*/, "");

/** Removes everything that only says how long the failure has lasted. */
export function withoutCounters(evidence: string): string {
  return withoutOdds(evidence).replace(
    /, \d+ (in a row|with those of[^(]*(?= \())|\d+ unanswered| for [\d.]+ \w+/g,
    "",
  );
}

/** A few results that have settled nothing are no news; a long silence after a refusal is. */
export function withoutLatestResults(evidence: string): string {
  return evidence.replace(/; since then (?!\d{2,} unanswered).*/, "");
}

/** The probe's own words, such as "connection refused". */
export function causeOfFailure(evidence: string): string {
  const cause = /^no answer.*? in a row[^(]*\((.*)\), a healthy target /.exec(evidence)?.[1] ?? evidence;
  return reworded(cause.replace(/, \d+ in a row$/, ""));
}

// Audit records

export const namesEpoch = (decision: string, epoch: number): boolean => decision.includes(`epoch ${epoch},`);

/** A step's record without the description of its plan. */
export const withoutPlan = (message: string): string => message.slice(message.indexOf("): ") + 3);

/** What follows "initial to SITE" in our own sentences. */
const AFTER_PLAN = [
  /( \(|, )epoch \d/,
  /: there was no primary yet/,
  / waits (for approval|until the first switch)/,
  / is (about to be proposed|stuck|waiting|withdrawn|no longer wanted): /,
  / (is rejected|was rejected|was stopped) by /,
  / (is proposed, because|was proposed \d|is stopped, and|was under way|goes on all the same)/,
  / \(pointsman approve\)| after all, or resume|, or reject it\./,
].map(({ source }) => source);
const INITIAL_PLAN = new RegExp(
  `\\b([Ii])nitial(?= \\(none\\) → |( of \\S+)? to [\\w-]+(${AFTER_PLAN.join("|")}))`,
  "g",
);

/**
 * Texts from the log in plain words; they are state, so they cannot be changed there. Evidence is written once, when an
 * opinion changes, so a duration in it would pass for the length of the outage. Safe to apply to JSON.
 *
 * The text may quote an operator's reason, so each pattern demands the surrounding words of our own sentence.
 */
export function reworded(text: string): string {
  return text
    .replace(INITIAL_PLAN, (_, first) => `${first === "I" ? "F" : "f"}irst switch`)
    .replace(/\bno answer for [\d.]+ \w+: (?=\d+ unanswered probes)/g, "no answer: ")
    .replace(/\b(agent \S+) has not reported for \d+ ms/g, "$1 is silent")
    .replace(/\bis not heard of(?=; what it saw)/g, "is silent")
    .replace(/(?<=\bwitness \S+ )is heard again/g, "is reporting")
    .replace(/\b(is reporting, but) has let no traffic in for [\d.]+ \w+/g, "$1 lets no traffic in")
    .replace(
      /, a healthy target on this path \([^()]*\) does that at most once in \de\d+/g,
      ", too many to be packet loss",
    )
    .replace(/(?<=has been up for [\w. ]{1,20}), and must be for /g, ", and counts as stable after ")
    .replace(/\bneither up nor down for a majority/g, "not known to be up or down")
    .replace(/(?<=, epoch \d+, by )([^"\n]+?): asked for by \1/g, "$1")
    .replace(/(?<=, epoch \d+, by )(([^"\n]+?): (?:[^"\n\\]|\\.)*?) \(asked for by \2\)/g, "$1")
    .replace(/; compare the ticket with what serves,/g, "; check that the primary is the site that serves,")
    .replace(/\bhas the ticket of (?=\S+: switch over)/g, "is the primary of ")
    .replace(
      /\bthe ticket of (\S+) is on its way: (.*?) when a site holds it/g,
      "$1 is changing its primary: $2 when that is done",
    );
}

// Notices

/** What follows the description of the move in the record of its decision or success; undefined for other texts. */
export function afterMove(text: string): string | undefined {
  const begun = /^\w+ of \S+ (?:from \S+ )?to \S+, epoch \d+(, by .*)/s;
  const done = /^\w+ of \S+ to \S+ \(epoch \d+\) is done: all steps are finished; \S+ is primary(.*)/s;
  return (begun.exec(text) ?? done.exec(text))?.[1];
}

export function whoAskedToLeave(text: string): string | undefined {
  return /^\S+ is leaving Pointsman \((.*)\)/s.exec(text)?.[1];
}

/** Whether `served` only says that whatever saw the outage has been removed. */
export const isNoLongerChecked = (text: string): boolean => /^\S+ (no longer has|is no longer) /.test(text);

export const namesCommand = (text: string): boolean => /\bpointsman \w/.test(text);

// Replies from other processes

/** The inviter's notes name the next command for its own machine. */
export function asSeenByJoiner(notes: string): string {
  return notes.replace(/^Next:/m, "Next, where you ran `invite`:");
}

export const asksForForce = (refusal: string): boolean => refusal.includes("--force");

/** An agent's remark on how it counted a balancer's sessions, or nothing. */
export const countCaveat = (reply: string): string => /; but .*/.exec(reply)?.[0] ?? "";

/** Whether the trial of a configuration found the secret at `place` forbidden or unreadable. */
export function isAboutSecret(result: string, place: string): boolean {
  return ["may not be", "cannot be read"].some((words) => ` ${result}`.includes(` ${place} ${words}`));
}

/** Undefined if the path may be truncated. */
export function namedLocalFile(result: string): string | undefined {
  return /under allow\.secrets in (.+?)(?:\. That file|(?<!…)$)/.exec(result)?.[1];
}

/** What an agent reports as `found` if its host runs the group's services. Any addresses follow it. */
export const SERVICES_FOUND = "runs the group's services";

/** Whether a sign of serving says only that the services run. */
export function isSignOfServices(text: string): boolean {
  return text.endsWith(SERVICES_FOUND);
}

/** Whether a sign of serving says that the services run, and perhaps more. */
export function mentionsServices(text: string): boolean {
  return text.includes(SERVICES_FOUND);
}

/** Whether a stored `by` is that of a caller who gave this name. With TLS, it also has the certificate's name. */
export function isAskedBy(by: string, claimed: string): boolean {
  return by === claimed || by.endsWith(`/${claimed}`) || by.endsWith(`(says: ${claimed})`);
}
