/**
 * Who is behind each listening port: a unit of systemd, a container, or else a process. Ports with the same owner are
 * taken for one service. This starts programs, so a running agent asks only after the sockets have changed.
 *
 * It goes by the socket's control group, as `ss` shows it, because an agent may not look at other processes' files.
 */
import { readdir, readFile } from "node:fs/promises";
import type { Port } from "../../config/ports.js";
import type { PublicSocket } from "../host/public-sockets.js";
import { hasSystemd, mustSucceed } from "../host/systemd/systemctl.js";
import { outputOf } from "../host/tools.js";
import { readSockets } from "./sockets.js";

export interface Listener extends Port {
  /** Such as "nginx.service", "container 172.17.0.2" or "nginx (process 812)". Null: unknown. */
  readonly owner: string | null;
  /** The name of its process. Absent: not visible to this one. */
  readonly program?: string;
  /** As in `BoundSocket`. Absent: unknown. */
  readonly address?: string;
}

/** These units also run other programs. */
export const SHARED_UNIT =
  /^((snap\.docker\.)?docker|containerd|podman(-restart)?|crio|k3s(-agent)?|kubelet|supervisor|runit|rc-local|cron|user@\d+)d?\.service$/;
const UNIT = /\.(service|socket)$|^(docker|libpod)-(?!conmon).*\.scope$/;

/** What the host says about its sockets. Each text is empty if it cannot be had. */
export interface Evidence {
  /** Of `ss -lntuep`. */
  readonly listing: string;
  /** Of `systemctl list-sockets --show-types`. */
  readonly socketUnits: string;
  /** Of `nft list ruleset`. */
  readonly ruleset: string;
  /** The command lines of docker-proxy, with spaces between their words. */
  readonly proxies: string;
  /** The control group of a process, for kernels and hierarchies whose sockets have none. */
  readonly cgroups: ReadonlyMap<string, string>;
}

/** With the ports that containers publish without a socket. Rejects if a program is too slow, or systemd fails. */
export async function findOwners(sockets: readonly PublicSocket[]): Promise<Listener[]> {
  const listing = (await outputOf("ss", ["-lntuep"])) ?? "";
  const isActivated = hasSystemd() && /\.socket\s|init\.scope|"systemd",pid=1,/.test(listing);
  const listSockets = ["list-sockets", "--show-types", "--no-legend", "--full"];
  const cgroups = new Map<string, string>();
  for (const pid of new Set([
    "self",
    ...listing.split("\n").flatMap((line) => firstProcess(line)?.pid ?? []),
  ]))
    cgroups.set(pid, cgroupIn(await procFile(pid, "cgroup")));
  return ownersIn(sockets, {
    listing,
    socketUnits: isActivated ? await mustSucceed(listSockets) : "",
    ruleset: (await outputOf("nft", ["--terse", "list", "ruleset"])) ?? "",
    proxies: /docker/.test(listing) ? await dockerProxies() : "",
    cgroups,
  });
}

export function ownersIn(sockets: readonly PublicSocket[], evidence: Evidence): Listener[] {
  const lines = new Map(evidence.listing.split("\n").map((line) => [/ ino:(\d+)/.exec(line)?.[1], line]));
  const published = publishedPorts(evidence);
  const bound = sockets.flatMap(({ protocol, port, inode }): Listener[] => {
    if (published.some((one) => one.protocol === protocol && one.port === port)) return [];
    const line = lines.get(inode) ?? "";
    const [process, address] = [firstProcess(line), readSockets(line)[0]?.address];
    const cgroup = / cgroup:(\/\S+)/.exec(line)?.[1] ?? evidence.cgroups.get(process?.pid ?? "") ?? "";
    const isActivated = /\.socket$|^\/init\.scope$/.test(cgroup);
    const owner =
      (isActivated ? activatedUnit({ protocol, port }, evidence.socketUnits) : null) ??
      unitOf(cgroup, evidence.cgroups.get("self")) ??
      (process === null || isActivated ? null : `${process.name} (process ${process.pid})`);
    return [
      { protocol, port, owner, ...(process && { program: process.name }), ...(address && { address }) },
    ];
  });
  return [...bound, ...published];
}

/** `own`: this process's control group. Whatever has started this command there may have started any server too. */
function unitOf(cgroup: string, own: string | undefined): string | null {
  const unit = cgroup.split("/").findLast((name) => UNIT.test(name));
  return unit === undefined || SHARED_UNIT.test(unit) || cgroup === own ? null : unit;
}

/** The service that systemd starts for this port. One that has an instance for each connection goes by its socket. */
function activatedUnit({ protocol, port }: Port, socketUnits: string): string | null {
  const type = protocol === "tcp" ? "Stream" : "Datagram";
  const row = new RegExp(`^\\S*:${port} +${type} +(\\S+\\.socket)(?: +([^@\\s]+\\.service))?`, "m");
  const [, socket = null, service] = row.exec(socketUnits) ?? [];
  return service ?? socket;
}

/** The oldest process that has the socket, which is a server's master. */
function firstProcess(line: string): { readonly name: string; readonly pid: string } | null {
  const all = [...line.matchAll(/\("([^"]+)",pid=(\d+)/g)].map(([, name = "", pid = ""]) => ({ name, pid }));
  return all.sort((one, other) => Number(one.pid) - Number(other.pid))[0] ?? null;
}

/** Docker and Podman hold the sockets of all containers themselves, or have only a NAT rule. */
function publishedPorts({ ruleset, proxies }: Evidence): Listener[] {
  const rules = ruleset.matchAll(
    /^(?<before>.*)\b(?<protocol>tcp|udp) dport (?<port>\d+) .*\bdnat (?:ip6? )?to (?<to>[\d.]+|\[[\da-f:]+\])/gm,
  );
  const commands = proxies.matchAll(
    /-proto (?<protocol>tcp|udp) (?<before>-host-ip \S+ )-host-port (?<port>\d+) -container-ip (?<to>\S+)/g,
  );
  return [...rules, ...commands].flatMap(({ groups = {} }): Listener[] => {
    const { before = "", protocol, port, to } = groups;
    if (/(daddr|-host-ip) (127\.|::1 )/.test(before)) return [];
    return [{ protocol: protocol === "udp" ? "udp" : "tcp", port: Number(port), owner: `container ${to}` }];
  });
}

async function dockerProxies(): Promise<string> {
  const lines: string[] = [];
  for (const pid of (await readdir("/proc")).filter((name) => /^\d+$/.test(name)))
    if ((await procFile(pid, "comm")) === "docker-proxy\n")
      lines.push((await procFile(pid, "cmdline")).replaceAll("\0", " "));
  return lines.join("\n");
}

function cgroupIn(text: string): string {
  return (/^0::(\/.+)$/m.exec(text) ?? /^\d+:name=systemd:(.+)$/m.exec(text))?.[1] ?? "";
}

/** Empty if the process has ended. */
function procFile(pid: string, name: string): Promise<string> {
  return readFile(`/proc/${pid}/${name}`, "utf8").catch(() => "");
}
