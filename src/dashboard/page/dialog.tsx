/**
 * The action buttons, and the dialog that shows the facts before each action.
 *
 * A request carries the epoch, log index and target that were shown, so it has no effect once they are out of date. It
 * also has a session id, so it can be retried if its response is lost and is still executed only once.
 */
import { type ComponentChildren, h, type VNode } from "preact";
import type { PlanPreview } from "../../core/model/admin.js";
import { span } from "../../text/words.js";
import type { Act, GroupView } from "../server/view.js";
import { ask, type Data, type Dialog, isRefused, isWall, page, update } from "./live.js";
import { isSecure, openLogin } from "./login.js";
import { Prose } from "./parts.js";

/** How long a request is retried. Unit: ms. */
const TIMEOUT_MS = 15_000;
const RETRY_MS = 500;
const PLAN_EVERY_MS = 2000;

/** By minutes. */
const HOLD_ENDS: Readonly<Record<number, string>> = {
  0: "when somebody resumes the group",
  10: "after 10 minutes",
  30: "after 30 minutes",
  60: "after 1 hour",
  240: "after 4 hours",
  1440: "after 24 hours",
};

/** Counts the dialogs that were opened, so that a late answer does not reach the next one. */
let opened = 0;

function openDialog(kind: Dialog["kind"], group: GroupView, to: string | null = null): void {
  opened++;
  update({
    dialog: {
      kind,
      to,
      epoch: group.epoch,
      index: shownIndex(),
      plan: null,
      text: "",
      typed: "",
      primaryDown: false,
      holdMinutes: 0,
      isBusy: false,
      problem: null,
    },
  });
  if (kind === "switchover" || kind === "approve") void followPlan(group.id, opened);
}

function shownIndex(): number {
  return page.data?.now.recordIndex ?? 0;
}

function change(part: Partial<Dialog>): void {
  if (page.dialog !== null) update({ dialog: { ...page.dialog, ...part } });
}

const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Lets the browser close the dialog, which restores the focus. */
function close(): void {
  document.querySelector("dialog")?.close();
}

function showModal(dialog: HTMLDialogElement | null): void {
  if (dialog !== null && !dialog.open) dialog.showModal();
}

async function followPlan(group: string, number: number): Promise<void> {
  while (number === opened && page.dialog !== null) {
    const answer = await ask<{ readonly preview: PlanPreview }>(
      `plan?${new URLSearchParams({ group, to: page.dialog.to ?? "" })}`,
    );
    if (number === opened && answer !== null && !isRefused(answer)) change({ plan: answer.preview });
    await pause(PLAN_EVERY_MS);
  }
}

async function act(request: Omit<Act, "session">): Promise<void> {
  if (page.dialog?.isBusy !== false) return;
  change({ isBusy: true, problem: null });
  const number = opened;
  const id = [...crypto.getRandomValues(new Uint8Array(16))]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");
  const body: Act = { ...request, session: { id, sequence: 1 } };
  const untilMs = performance.now() + TIMEOUT_MS;
  let isInDoubt = false;
  for (;;) {
    const answer = await ask<object>("act", { method: "POST", body });
    if (number !== opened) return;
    if (answer !== null && !isRefused(answer)) return close();
    const isLost = answer === null || answer.code === "unknown_outcome";
    isInDoubt ||= isLost;
    if ((isLost || answer.isPassing) && performance.now() < untilMs) {
      await pause(RETRY_MS);
      // A user who has closed the dialog no longer expects the action to happen.
      if (number !== opened || page.dialog === null) return;
      continue;
    }
    if (isLost || (isInDoubt && answer.code !== "outdated"))
      return change({
        isBusy: false,
        problem: `The outcome is unknown: it may have been done. Close this and look at the group before you try again.${isLost ? "" : ` The last answer was: ${answer.message}`}`,
      });
    return change({
      isBusy: false,
      problem: `Refused (${answer.code}): ${answer.message}`,
      ...(answer.code === "outdated" && asShownNow()),
    });
  }
}

/** After `outdated` the dialog shows the new state, and a second click acts on that. */
function asShownNow(): Partial<Dialog> {
  const group = page.data?.detail;
  if (typeof group !== "object") return {};
  const isProposal = page.dialog?.kind === "approve" || page.dialog?.kind === "reject";
  return {
    epoch: group.epoch,
    index: shownIndex(),
    typed: "",
    primaryDown: false,
    ...(isProposal && group.actions.proposal && { to: group.actions.proposal.to }),
  };
}

export function ActionButtons({
  data,
  group,
}: {
  readonly data: Data;
  readonly group: GroupView;
}): VNode | null {
  const { viewer, cluster } = data;
  const { moveTo, hold, resume, abort, proposal } = group.actions;
  if (isWall) return null;
  if (viewer.role === "viewer") {
    return (
      <p class="actions readonly">
        {viewer.canLogIn && isSecure ? (
          <button type="button" class="link" onClick={openLogin}>
            Log in as operator to act
          </button>
        ) : (
          "Read-only: logging in needs TLS."
        )}
      </p>
    );
  }
  const isOff = page.oldMs !== null || cluster.leader === null;
  const button = (kind: Act["kind"], label: string, to: string | null = null, isMain = false): VNode => (
    <button
      key={`${kind} ${to}`}
      type="button"
      class={isMain ? "button main" : "button"}
      disabled={isOff}
      onClick={() => openDialog(kind, group, to)}
    >
      {label}…
    </button>
  );
  return (
    <div class="actions">
      {abort?.isPossible === true && button("abort", "Abort")}
      {abort?.isPossible === false && (
        <button
          type="button"
          class="button"
          aria-disabled="true"
          disabled={isOff}
          title={abort.text}
          onClick={() => openDialog("abort", group)}
        >
          Abort: too late
        </button>
      )}
      {hold !== null && button("hold", abort === null ? "Hold" : "Hold after this move")}
      {resume !== null && button("resume", "Resume", null, group.advice !== null)}
      {proposal?.rejection === null && button("reject", "Reject", proposal.to)}
      {proposal !== null && button("approve", "Approve", proposal.to, true)}
      {moveTo.map((site) => button("switchover", `Move to ${site}`, site))}
    </div>
  );
}

/** What one dialog says and asks. */
interface Question {
  readonly title: string;
  /** What another person has decided against it. */
  readonly warning?: string;
  readonly facts: readonly string[];
  /** Why it cannot be done now; null: it can. */
  readonly obstacle: string | null;
  readonly reason: "none" | "optional" | "required";
  readonly button: string;
  /** The same on the command line, without the reason. */
  readonly command: string;
  readonly despiteChecks?: boolean;
  /** The plan's `drain` step would not run. */
  readonly skipsDrain?: boolean;
  /** The dialog has a checkbox to skip the drain. */
  readonly offersSkip?: boolean;
}

function switchoverQuestion(
  { to, plan, primaryDown }: Dialog,
  { id, actions }: GroupView,
  health: readonly string[],
): Question {
  const refusal = plan?.refusal ?? null;
  const despiteChecks = refusal?.remedy === "despite_checks";
  const drainsDownSite = plan?.drainsDownSite === true;
  const skipsDrain = drainsDownSite && (primaryDown || despiteChecks);
  const risk = `Checks fail: ${refusal?.message}. ${to} may lack data that the primary has, and those may be lost.`;
  const isClear = plan !== null && refusal === null && !drainsDownSite;
  const facts = [
    `${despiteChecks ? risk : isClear ? "All checks pass." : ""} ${actions.moveEffect}`,
    ...health,
  ];
  if (plan?.obstacle !== undefined) facts.push(`This witness could not do it as leader: ${plan.obstacle}`);
  if (drainsDownSite) {
    const drain = skipsDrain ? "The drain will be skipped." : "The drain may fail and stop the move.";
    facts.push(`The primary is down, so writes that were not replicated may be lost. ${drain}`);
  }
  let obstacle: string | null = null;
  if (plan === null) obstacle = "Asking for the plan…";
  else if (primaryDown && !drainsDownSite)
    obstacle = 'The primary no longer counts as down. Untick "Skip the drain" to go on.';
  else if (refusal !== null && !despiteChecks) {
    // The plan includes the drain, so only the leader can tell whether the refusal holds without it.
    if (primaryDown) facts.push(`It may be refused: ${refusal.message}`);
    else obstacle = `It would be refused now: ${refusal.message}`;
  }
  return {
    title: `Move ${id} ${plan?.from == null ? "" : `from ${plan.from} `}to ${to}?`,
    facts,
    obstacle,
    reason: despiteChecks ? "required" : "optional",
    button: `Move ${id} to ${to}${despiteChecks ? " although checks fail" : ""}`,
    command: `switchover ${id} --to ${to}${primaryDown ? " --primary-down" : ""}${despiteChecks ? " --despite-checks" : ""}`,
    despiteChecks,
    skipsDrain,
    offersSkip: primaryDown || (drainsDownSite && !despiteChecks),
  };
}

function questionOf(kind: Act["kind"], dialog: Dialog, group: GroupView): Question {
  const { to } = dialog;
  const { id, actions, sites } = group;
  const { proposal, abort } = actions;
  const target = sites.find(({ site }) => site === to);
  const health = target === undefined ? [] : [`${target.site}: ${target.text}.`];
  const unproposed = proposal === null ? "Nothing is proposed any more." : null;
  const proposed = proposal === null ? [] : [proposal.text, ...proposal.evidence];
  switch (kind) {
    case "switchover":
      return switchoverQuestion(dialog, group, health);
    case "approve":
      return {
        title: `Approve the move of ${id} to ${to}?`,
        facts: proposed,
        ...(proposal?.rejection && { warning: proposal.rejection }),
        obstacle: unproposed,
        reason: "none",
        button: `Approve${proposal?.rejection ? " despite the rejection" : ""}: move ${id} to ${to}`,
        command: `approve ${id} --to ${to}`,
        // The plan is that of a switchover; a failover drains nothing.
        skipsDrain: proposal?.isPlanned !== true,
      };
    case "reject":
      return {
        title: `Reject the move of ${id} to ${to}?`,
        facts: [proposal?.ifRejected ?? "", ...proposed],
        obstacle: unproposed,
        reason: "required",
        button: `Reject the move to ${to}`,
        command: `reject ${id}`,
      };
    case "hold":
      return {
        title: `Put ${id} on hold?`,
        facts: [actions.hold ?? ""],
        obstacle: actions.hold === null ? "It is on hold already." : null,
        reason: "required",
        button: `Put ${id} on hold`,
        command: `hold ${id}${dialog.holdMinutes === 0 ? "" : ` --for ${dialog.holdMinutes}m`}`,
      };
    case "resume":
      return {
        title: `Resume ${id}?`,
        facts: actions.resume ?? [],
        obstacle: actions.resume === null ? "There is nothing to resume." : null,
        reason: "none",
        button: `Resume ${id}`,
        command: `resume ${id}`,
      };
    case "abort":
      return {
        title: `Abort the move of ${id}?`,
        facts: abort?.isPossible === true ? [abort.text] : [],
        obstacle: abort === null ? "The move has ended." : abort.isPossible ? null : abort.text,
        reason: "none",
        button: `Abort the move of ${id}`,
        command: `abort ${id}`,
      };
  }
}

export function OpenDialog({ dialog }: { readonly dialog: Dialog }): VNode | null {
  const { kind, text, isBusy } = dialog;
  const group = page.data?.detail;
  if (typeof group !== "object") return null;
  const {
    title,
    warning,
    facts,
    obstacle,
    reason,
    button,
    command,
    despiteChecks = false,
    skipsDrain = false,
    offersSkip = false,
  } = questionOf(kind, dialog, group);
  const isComplete =
    (reason !== "required" || text.trim() !== "") && (!despiteChecks || dialog.typed === group.id);
  const isCurrent = page.oldMs === null && page.data?.cluster.leader !== null;
  const why = isCurrent ? obstacle : "The data are old, so nothing can be done from here.";
  const request = {
    kind,
    group: group.id,
    ifEpoch: dialog.epoch,
    ifIndex: dialog.index,
    reason: text,
    despiteChecks,
    primaryDown: dialog.primaryDown,
    ...(dialog.holdMinutes > 0 && { forMs: dialog.holdMinutes * 60_000 }),
    ...(dialog.to !== null && { to: dialog.to }),
  };
  const quoted =
    text.trim() === ""
      ? reason === "required"
        ? " --reason WHY"
        : ""
      : ` --reason '${text.replaceAll("'", "'\\''")}'`;
  const steps = dialog.plan?.steps.filter(({ step }) => !(skipsDrain && step === "drain"));
  return (
    <Frame
      dialog={dialog}
      title={title}
      button={button}
      isOff={why !== null || !isComplete}
      submit={() => act(request)}
    >
      {warning !== undefined && <p class="obstacle">{warning}</p>}
      {isCurrent &&
        facts.map((fact) => (
          <p>
            <Prose text={fact} />
          </p>
        ))}
      {offersSkip && (
        <label class="choice">
          <input
            type="checkbox"
            checked={dialog.primaryDown}
            disabled={isBusy}
            onChange={() => change({ primaryDown: !dialog.primaryDown })}
          />
          Skip the drain, as a failover does
        </label>
      )}
      {steps !== undefined && <PlanTable steps={steps} />}
      {why !== null && !isBusy && (
        <p class="obstacle">
          <Prose text={why} />
        </p>
      )}
      {reason !== "none" && (
        <Field name="text" label={`Reason (${reason}, recorded in the history)`} value={text} />
      )}
      {kind === "hold" && (
        <label>
          The hold ends
          <select
            value={dialog.holdMinutes}
            onChange={({ currentTarget }) => change({ holdMinutes: Number(currentTarget.value) })}
          >
            {Object.entries(HOLD_ENDS).map(([minutes, words]) => (
              <option value={minutes}>{words}</option>
            ))}
          </select>
        </label>
      )}
      {despiteChecks && <Field name="typed" label={`Type ${group.id} to confirm`} value={dialog.typed} />}
      <p class="code">
        pointsman {command}
        {quoted}
      </p>
    </Frame>
  );
}

function PlanTable({ steps }: Pick<PlanPreview, "steps">): VNode {
  return (
    <table>
      <thead>
        <tr>
          <th>Step</th>
          <th class="wide">What is done</th>
          <th>Usually</th>
          <th>At most</th>
        </tr>
      </thead>
      <tbody>
        {steps.map(({ step, what, usualMs, longestMs }) => (
          <tr key={step}>
            <td>{step}</td>
            <td class="wide soft">{what}</td>
            <td class="nowrap">{usualMs === null ? "never run" : span(usualMs)}</td>
            <td class="nowrap">{longestMs === null ? "no limit" : span(longestMs)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Field({
  name,
  label,
  value,
}: {
  readonly name: "text" | "typed";
  readonly label: string;
  readonly value: string;
}): VNode {
  const onInput = (event: Event): void => change({ [name]: (event.currentTarget as HTMLInputElement).value });
  return (
    <label>
      {label}
      <input type="text" autocomplete="off" value={value} maxLength={500} onInput={onInput} />
    </label>
  );
}

function Frame(props: {
  readonly dialog: Dialog;
  readonly title: string;
  readonly button: string;
  readonly isOff: boolean;
  readonly submit: () => Promise<void>;
  readonly children: ComponentChildren;
}): VNode {
  const { dialog, title, button, isOff, submit, children } = props;
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    if (!isOff) void submit();
  };
  return (
    <dialog class="ask" aria-labelledby="question" ref={showModal} onClose={() => update({ dialog: null })}>
      <form onSubmit={onSubmit}>
        <h2 id="question">{title}</h2>
        {children}
        <div class="decide">
          <p class="obstacle" role="alert">
            {dialog.problem !== null && <Prose text={dialog.problem} />}
          </p>
          <div class="actions">
            <button type="button" class="button" autofocus onClick={close}>
              {dialog.isBusy ? "Close" : "Cancel"}
            </button>
            <button type="submit" class="button main" disabled={isOff || dialog.isBusy}>
              {dialog.isBusy ? "Waiting for the answer…" : button}
            </button>
          </div>
        </div>
      </form>
    </dialog>
  );
}
