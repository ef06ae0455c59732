/** The cluster's side of a witness's join: it becomes a learner, and votes once it has caught up. */

import { setTimeout as sleep } from "node:timers/promises";
import { AdminError } from "../../client/error.js";
import { siteId, witnessId } from "../../core/base/ids.js";
import type { StatusReport } from "../../core/model/admin.js";
import { type ClusterConfig, WITNESSES_MAX, type WitnessConfig } from "../../core/model/config.js";
import { type Member, samePeers, witnessConfigOf } from "../../core/model/members.js";
import { hostsOf } from "../../io/tls/warnings.js";
import { editedConfig } from "../config/edit.js";
import { setAlone } from "../config/set-alone.js";
import { CliError, calledOffError, EXIT } from "../exit-codes.js";
import { updateFounderFile } from "../setup/founder-file.js";
import { entryOf, hostOf, movedTo } from "./addresses.js";
import {
  type Cluster,
  type InviteOptions,
  type Newcomer,
  type Summary,
  type View,
  viewOf,
  votersIn,
} from "./cluster.js";
import { joinError } from "./codes.js";
import type { WitnessOffer } from "./messages.js";

export async function planWitness(cluster: Cluster, options: InviteOptions): Promise<Newcomer> {
  const { client, config, status } = cluster;
  const { by } = options;
  const name = options.replace ?? options.name ?? usualName(config, options.site);
  const { voter, learner } = membersNamed(status, name);
  await refuseIfWrong(cluster, name, options);
  const former = config.witnesses.find(({ id }) => id === name);
  const site = options.site === undefined ? ((learner ?? voter)?.site ?? null) : siteId(options.site);
  const dns = config.witnesses.find((one) => one.dns !== null)?.dns ?? null;
  const model: WitnessConfig = { ...(former ?? { ...cluster.relay, dns }), id: witnessId(name), site };
  const members = async (): Promise<ReturnType<typeof membersNamed>> => {
    const now = membersNamed((await viewOf(client)).status, name);
    // The voter that is to be replaced does not count.
    return now.voter?.node === voter?.node ? { ...now, voter: undefined } : now;
  };
  /** A learner from before this invitation, while it runs. */
  const isEarlierLearner = async (): Promise<boolean> => {
    const { status: now } = await viewOf(client);
    return (
      learner !== undefined &&
      membersNamed(now, name).learner?.node === learner.node &&
      now.tls?.certificates.some((one) => one.name === `witness/${name}`) === true
    );
  };
  const place = site === null ? "outside all sites" : `at site ${site}`;
  return {
    kind: "witness",
    name,
    replaces: former !== undefined,
    keepsKey: learner !== undefined,
    needsFormerKey: false,
    intro: [`Run this on the machine that ${former ? "replaces" : "becomes"} witness ${name}, ${place}:`],
    unfinished: `if \`pointsman members\` lists ${name} as a learner, invite it again or remove it`,
    offer: () => offerOf(cluster, model, former !== undefined),
    hostsAt: (host) => hostsOf(movedTo(model, host)),

    async admit(host, disk) {
      const { id: witness, ...addresses } = movedTo(model, host);
      const { voter: done, learner: begun } = await members();
      const isThis = (one: Member): boolean =>
        samePeers(one.peers, addresses.peers) && one.site === site && (one.disk ?? disk) === disk;
      if ([done, begun].some((one) => one !== undefined && isThis(one))) return;
      if (done !== undefined) throw existsError(name);
      if (begun !== undefined) await whenSettled(() => client.removeMember({ witness, by }));
      const request = { witness, ...addresses, by };
      await whenSettled(() =>
        voter === undefined ? client.addMember(request) : client.replaceMember(request),
      );
    },

    async dismiss() {
      if ((await members()).learner === undefined) return true;
      if (await isEarlierLearner()) return false;
      await whenSettled(() => client.removeMember({ witness: name, by }));
      // The learner has hidden whether the voter of that name is running.
      if (voter !== undefined) await sleep(2 * config.timings.viewTimeoutMs);
      return true;
    },

    async inUse() {
      const now = await members();
      if (voter !== undefined && now.learner !== undefined) return `${name} is still being replaced`;
      if (now.voter !== undefined)
        return `${name} votes already, so first run \`pointsman members remove ${name}\``;
      const isUp = votersIn(await viewOf(client)).some((one) => one.id === name && one.isUp);
      return isUp || (await isEarlierLearner()) ? `the earlier ${name} is running` : null;
    },

    async complete() {
      const now = await members();
      if (now.voter !== undefined) return null;
      if (now.learner === undefined) throw calledOffError(`somebody has removed ${name}`);
      // The leader promotes a replacement by itself.
      if (voter !== undefined) return `${name} has not caught up with the log`;
      try {
        await client.promoteMember({ witness: name, by });
        return null;
      } catch (error) {
        if (error instanceof AdminError && ["not_caught_up", "change_running"].includes(error.code))
          return error.message;
        throw error;
      }
    },

    async summary(host) {
      const view = await viewOf(client);
      const remarks = await updateFounderFile(view.config, config.witnesses, options.dir);
      return summaryOf(view, movedTo(model, host), remarks, former);
    },
  };
}

/** Changes of the members take turns. */
async function whenSettled(change: () => Promise<unknown>): Promise<unknown> {
  for (let tries = 1; ; tries++) {
    try {
      return await change();
    } catch (error) {
      if (!(error instanceof AdminError) || error.code !== "change_running" || tries === 20) throw error;
      await sleep(250);
    }
  }
}

function usualName({ witnesses, sites }: ClusterConfig, site: string | undefined): string {
  const taken = [...witnesses.map(({ id }) => id), ...sites.map(({ id }) => `w-${id}`)];
  return `w-${site ?? [..."cdefghijklmnopqrstuvwxyz"].find((letter) => !taken.includes(`w-${letter}`))}`;
}

function membersNamed({ members }: StatusReport, name: string): Record<Member["role"], Member | undefined> {
  const find = (role: Member["role"]): Member | undefined =>
    members.find(({ member }) => member.witness === name && member.role === role)?.member;
  return { voter: find("voter"), learner: find("learner") };
}

function existsError(name: string): CliError {
  const message = `${name} votes already. If it is lost, give --replace ${name}; for a further witness, give --name`;
  return new CliError(EXIT.refused, "member_exists", message);
}

async function refuseIfWrong(
  { client, config, status }: Cluster,
  name: string,
  { site, replace }: InviteOptions,
): Promise<void> {
  const { voter, learner } = membersNamed(status, name);
  const ids = (all: readonly { id: string }[]): string => all.map(({ id }) => id).join(", ");
  if (site !== undefined && !config.sites.some(({ id }) => id === site))
    throw new CliError(
      EXIT.refused,
      "unknown_site",
      `there is no site ${site}: give one of ${ids(config.sites)}, or no --site for a tie-breaker`,
    );
  if (replace === undefined) {
    if (voter !== undefined) throw existsError(name);
    if (config.witnesses.length < WITNESSES_MAX) return;
    throw joinError("cannot_invite", `${WITNESSES_MAX} witnesses are the limit`, "remove one first");
  }
  if (learner !== undefined) return;
  if (voter === undefined)
    throw new CliError(
      EXIT.refused,
      "unknown_witness",
      `there is no witness ${name}: give one of ${ids(config.witnesses)}`,
    );
  // One that has just stopped looks alive until its view is overdue, and each new leader starts that wait again.
  let since = { term: status.raft.term, atMs: performance.now() };
  for (;;) {
    const view = await viewOf(client);
    if (!votersIn(view).some(({ id, isUp }) => id === name && isUp)) return;
    const { term } = view.status.raft;
    if (term !== since.term) since = { term, atMs: performance.now() };
    if (name === status.witness || performance.now() - since.atMs > 2 * config.timings.viewTimeoutMs)
      throw new CliError(
        EXIT.refused,
        "member_active",
        `${name} is running and votes. To replace it anyway, stop it first: systemctl disable --now pointsman@${name}`,
      );
    await sleep(250);
  }
}

async function offerOf(
  { client, ca }: Cluster,
  model: WitnessConfig,
  replaces: boolean,
): Promise<WitnessOffer> {
  const view = await viewOf(client);
  const members = view.status.members.map(({ member }) => member);
  // A new witness can contact only those in its file, and a learner may soon lead.
  const { document } = await editedConfig(client, (yaml, { version, groups }) => {
    yaml.set("version", version);
    // A new witness requires the key, which a text from an earlier release may lack.
    for (const { id, fence } of groups)
      if (fence.kind === "none") setAlone(yaml, ["groups", id, "fence"], "none");
    for (const one of members.filter(({ role }) => role === "learner"))
      yaml.setIn(["witnesses", one.witness], entryOf(witnessConfigOf(one)));
  });
  const disks = members.flatMap(({ witness, disk }) => (witness === model.id && disk !== null ? disk : []));
  const witnesses = votersIn(view).filter(({ id }) => id !== model.id);
  return {
    kind: "witness",
    name: model.id,
    cluster: view.config.cluster,
    ca,
    witnesses,
    document,
    model,
    replaces,
    disks,
  };
}

function summaryOf(
  { config, status }: View,
  { id, peers, dns }: WitnessConfig,
  remarks: readonly string[],
  former?: WitnessConfig,
): Summary {
  const { length } = config.witnesses;
  const host = hostOf(peers[0]);
  const lines = [...remarks];
  if (!samePeers(former?.peers ?? [], peers)) {
    const change = former === undefined ? `add ${host}` : `replace ${hostOf(former.peers[0])} with ${host}`;
    if (status.agents.length > 0)
      lines.push(
        `The agents learn this address by themselves. Where \`ports.allow\` lists witnesses by address, ${change}.`,
      );
    if (dns !== null)
      lines.push(`It is also a name server: ${change} in \`dns.zones\` and in the parent zone.`);
  }
  const bare = config.sites.find((site) => !config.witnesses.some((one) => one.site === site.id));
  if (length === 2) lines.push("Two witnesses cannot decide if either stops, so add the third now.");
  const next =
    length % 2 === 0
      ? `invite witness${bare === undefined ? "" : ` --site ${bare.id}`}`
      : config.notify === undefined && former === undefined
        ? "notify add mail ADDRESS --server HOST"
        : "status";
  return {
    result: `${id} has joined at ${host}. ${length} witnesses vote.`,
    remarks: lines,
    next: `pointsman ${next}`,
  };
}
