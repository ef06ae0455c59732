/** The witnesses as the answering one knows them. Pure. */

import type { MemberReport, StatusReport } from "../../core/model/admin.js";
import type { ClusterConfig, WitnessConfig } from "../../core/model/config.js";
import { isAlarm } from "../../core/model/status/condition.js";
import type { PeerFigures } from "../../protocol/transport/statistics.js";
import { formatProgress } from "../../text/members.js";
import { clusterProblems } from "../../text/problems/cluster.js";
import { describeProblem } from "../../text/problems/wording.js";
import { isLed } from "../../text/service.js";
import { whyNotReady } from "../../text/witness-health.js";
import { span } from "../../text/words.js";
import type { ClusterView, WitnessView } from "./view.js";
import { sentence, stopped } from "./words.js";

/** Without contact with the leader for longer, this witness may have missed something. Unit: ms. */
const BEHIND_MS = 2000;
/** A witness counts as responding if it was heard within this time, or within two view intervals. Unit: ms. */
const RESPONDS_MS = 3000;

export interface ClusterInput {
  readonly status: StatusReport;
  /** The replicated configuration, or this witness's file while there is none. */
  readonly config: Pick<ClusterConfig, "witnesses" | "timings">;
  /** Without a leader the replicated state does not show who is silent, so this witness's own connections are used. */
  readonly peers: readonly Pick<PeerFigures, "peer" | "lastHeardAgeMs">[];
  readonly version: string;
}

export function clusterView(input: ClusterInput): ClusterView {
  const { status, config, version } = input;
  const { witness, raft, leaderContactAgeMs } = status;
  const leader = isLed(status) ? raft.leader : null;
  const isBehind = leader !== null && (leaderContactAgeMs ?? 0) > BEHIND_MS;
  const learners = status.members.filter(({ member }) => member.role !== "voter");
  return {
    name: status.cluster,
    witness,
    version,
    configVersion: status.configVersion,
    leader,
    doubts: [
      ...(isBehind
        ? [`${witness} may be behind: it last heard from the leader ${span(leaderContactAgeMs ?? 0)} ago.`]
        : []),
      // The headline already reports a missing leader.
      ...whyNotReady(status)
        .filter(([code]) => code !== "no_leader")
        .map(([, message]) => `${witness} is not ready. ${sentence(message)}`),
    ],
    witnesses: [
      ...config.witnesses.map((voter) => witnessView(input, voter, true)),
      ...learners.map(({ member }) => witnessView(input, { ...member, id: member.witness }, false)),
    ],
    needed: Math.floor(config.witnesses.length / 2) + 1,
    warnings: clusterProblems(status)
      .filter((one) => isAlarm(one) && one.code !== "no_groups")
      .map((one) => stopped(describeProblem(one, status.clusterTimeMs))),
  };
}

function witnessView(
  { status, config, peers }: ClusterInput,
  one: WitnessConfig,
  votes: boolean,
): WitnessView {
  const { raft } = status;
  const { id, site } = one;
  const heardMs = id === status.witness ? 0 : (peers.find(({ peer }) => peer === id)?.lastHeardAgeMs ?? null);
  const responds = heardMs !== null && heardMs <= Math.max(RESPONDS_MS, 2 * config.timings.viewIntervalMs);
  const isMeant = ({ member }: MemberReport): boolean =>
    member.witness === id && (member.role === "voter") === votes;
  const progress = status.members.find(isMeant)?.progress ?? null;
  const slowMs =
    id === status.witness
      ? raft.disk.stalledMs
      : (raft.peers.find(({ witness }) => witness === id)?.slowMs ?? null);
  const abstains = status.witnesses.some(({ witness, abstaining }) => witness === id && abstaining);
  const role = !isLed(status)
    ? "responds"
    : id === raft.leader
      ? `leader, term ${raft.term}`
      : votes
        ? "follower"
        : "learner";
  const trouble =
    slowMs !== null
      ? `, its disk has written nothing for ${span(slowMs)}`
      : abstains
        ? ", was paused and is repeating its checks"
        : "";
  return {
    id,
    site,
    votes,
    responds,
    tone: !responds ? "down" : trouble === "" ? "fine" : "care",
    text: responds ? role + trouble : `no contact${heardMs === null ? "" : ` for ${span(heardMs)}`}`,
    log: raft.role === "leader" ? formatProgress(progress, raft.lastIndex) : "",
    dashboard: reachable(one),
  };
}

/** A wildcard address is useless in a link, so the host of the admin API replaces it. */
function reachable({ dashboard, admin }: WitnessConfig): string | null {
  return dashboard?.replace(/^(0\.0\.0\.0|\[::\])(?=:)/, () => admin.replace(/:\d+$/, "")) ?? null;
}
