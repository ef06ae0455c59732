/**
 * The path of an authorized and validated request, from the admin API or the dashboard to the core and back:
 *
 *   1. The preflight check may refuse a switchover (preflight/switchover.ts).
 *   2. The revocation guard may refuse a revocation (revocation.ts).
 *   3. The core answers. At a follower, it forwards a write to the leader.
 *   4. The response gains the facts that the core lacks: a plan's fresh findings, snapshot progress and TLS state.
 *      On request, the leader's report of the members replaces a follower's.
 *   5. The metrics count the response.
 *
 * A forwarded write enters the leader through `refuseForwarded`. It needs only the first stage, because the follower
 * runs the others.
 */
import type {
  AdminRequest,
  AdminResponse,
  ExerciseRequest,
  Refusal,
  RuntimeReport,
} from "../../core/model/admin.js";
import type { ClusterConfig } from "../../core/model/config.js";
import type { PeerMessage } from "../../core/witness/contract.js";
import type { Logins } from "../../io/tls/logins.js";
import type { Transport } from "../../protocol/transport/transport.js";
import { NODE_VERSIONS } from "../../protocol/transport/wire/frame.js";
import { reportTls } from "../../runtime/tls.js";
import type { OwnFile } from "../config/own-file.js";
import type { UnstatedFences } from "../config/unstated-fences.js";
import { checkPlan, checkSwitchover, type SwitchoverPreflight } from "../preflight/switchover.js";
import type { Runtime } from "../runtime.js";
import type { Drivers } from "../world.js";
import type { AdminBackend } from "./calls.js";
import { LeaderMembers } from "./leader-members.js";
import { guardRevocations, type RevocationFacts } from "./revocation.js";

export interface PipelineParts {
  /** The configuration that this witness was started with. */
  readonly config: ClusterConfig;
  readonly logins: Logins;
  readonly runtime: Runtime;
  readonly drivers: Drivers;
  readonly preflight: SwitchoverPreflight;
  readonly leaderMembers: LeaderMembers;
  /** Null: this witness has no configuration file. */
  readonly ownFile: Pick<OwnFile, "lonePath" | "isEdited"> | null;
  readonly unstatedFences: Pick<UnstatedFences, "groups">;
}

/** Maximum number of forwarded requests that are remembered. */
const FORWARDED_MAX = 100;

/** Returns the function that takes a request through all stages. */
export function requestPipeline(parts: PipelineParts): AdminBackend["request"] {
  const { runtime, drivers, preflight } = parts;
  const askCore = guardRevocations(revocationFacts(parts), (request, signal) =>
    runtime.request(request, signal),
  );
  return async (request, signal) => {
    const ask: SwitchoverPreflight["ask"] = (asked) => askCore(asked, signal);
    let response = await answerAfterPreflight(request, { ...preflight, ask });
    response = withSnapshots(response, drivers.transport.snapshots());
    if (request.kind === "members" && request.fromLeader === true && response.kind === "members")
      response = { kind: "members", report: await parts.leaderMembers.fetch(response.report) };
    response = withTls(response, parts);
    drivers.tallies.onAnswer(request, response);
    return response;
  };
}

/** Checks a switchover before the core sees it, and a plan after the core has made it. */
export async function answerAfterPreflight(
  request: AdminRequest | ExerciseRequest,
  preflight: SwitchoverPreflight,
): Promise<AdminResponse> {
  const refusal = request.kind === "switchover" ? await checkSwitchover(request, preflight) : null;
  const response = refusal ?? (await preflight.ask(request));
  if (response.kind !== "plan") return response;
  return { kind: "plan", preview: await checkPlan(response.preview, preflight) };
}

/** Checks a write that a follower forwarded. Returns the refusal, or null if the core should get the message. */
export async function refuseForwarded(
  { request, write }: Extract<PeerMessage, { kind: "forward" }>,
  preflight: SwitchoverPreflight,
): Promise<Refusal | null> {
  if (write.kind !== "switchover") return null;
  const { forwarded } = preflight;
  const refusal = forwarded.get(request) ?? checkSwitchover(write, preflight);
  forwarded.set(request, refusal);
  const [oldest] = forwarded.keys();
  if (forwarded.size > FORWARDED_MAX && oldest !== undefined) forwarded.delete(oldest);
  return refusal;
}

export function leaderMembersOf(runtime: Runtime, transport: Transport): LeaderMembers {
  return new LeaderMembers(
    (to, message) => transport.send(to, message, { urgent: false }),
    async () =>
      withSnapshots(
        await runtime.request({ kind: "members" }, new AbortController().signal),
        transport.snapshots(),
      ),
  );
}

function revocationFacts({ runtime, logins, drivers: { transport } }: PipelineParts): RevocationFacts {
  return {
    state: () => runtime.state(),
    certificates: () =>
      transport
        .machines()
        .flatMap(({ proof }) => (proof.kind === "verified" ? [proof.identity] : []))
        .concat(logins.endpoint?.files.current?.identity ?? []),
    acceptsExpired: logins.endpoint?.expired !== "refuse",
  };
}

/** Adds the state of TLS to a status, that of the file, and the runtimes, because the core knows none of these. */
export function withTls(
  response: AdminResponse,
  { config, logins, drivers, runtime, ownFile, unstatedFences }: PipelineParts,
): AdminResponse {
  if (response.kind !== "status") return response;
  const machines = drivers.transport.machines();
  const runtimes = new Map<string, RuntimeReport>();
  for (const { name, node, nghttp2 } of [
    { name: `witness/${response.status.witness}`, ...NODE_VERSIONS },
    ...machines,
  ])
    if (node !== undefined) runtimes.set(name, { name, node, ...(nghttp2 !== undefined && { nghttp2 }) });
  return {
    kind: "status",
    status: {
      ...response.status,
      tls: reportTls(config, logins, machines, runtime.state().config ?? config),
      runtimes: [...runtimes.values()],
      configDiffers: response.status.configDiffers || ownFile?.isEdited === true,
      ...(ownFile?.lonePath !== undefined && { loneFile: ownFile.lonePath }),
      ...(unstatedFences.groups.length > 0 && { unstatedFences: unstatedFences.groups }),
    },
  };
}

/** Adds the progress of outgoing snapshots, which only the transport knows. */
function withSnapshots(response: AdminResponse, sent: ReturnType<Transport["snapshots"]>): AdminResponse {
  if (response.kind !== "members" || sent.length === 0) return response;
  const members = response.report.members.map(({ member, progress }) => {
    const under = sent.find(({ to }) => to === member.witness);
    if (progress === null || under === undefined) return { member, progress };
    const { confirmedBytes, totalBytes } = under;
    return { member, progress: { ...progress, snapshot: { confirmedBytes, totalBytes } } };
  });
  return { kind: "members", report: { ...response.report, members } };
}
