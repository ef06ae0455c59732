/** What a server, here or at another site, says about itself in one round trip. */
import { dirname, join } from "node:path";
import { type SiteId, siteId } from "../../../core/base/ids.js";
import { LOG_FILE_BYTES } from "../../../core/model/database/data.js";
import { addressOf } from "../hosts.js";
import { withoutSkipped } from "./gtids.js";
import type { Server } from "./server.js";
import type { Row, Session } from "./session.js";

/** Each binary log counts as this long, because a replica does not know the sizes of its source's files. */
export const FILE_BYTES = LOG_FILE_BYTES;

export interface State {
  readonly id: string;
  /** The server's name in GTIDs. */
  readonly origin: string;
  readonly isWritable: boolean;
  readonly executed: string;
  /** The part of `executed` that its binary log accounts for. */
  readonly logged: string;
  /** The path of the binary log that it writes; empty if it has none. */
  readonly logFile: string;
  readonly directory: string;
  /** The end of its own binary log. */
  readonly position: number;
  /** The ids of the connected replicas. */
  readonly replicas: readonly string[];
  readonly upstream: Upstream | null;
  readonly hasNamedChannel: boolean;
}

export interface Upstream {
  /** The source's site; undefined if `hosts` does not have the source's address. */
  readonly site: SiteId | undefined;
  readonly isReceiving: boolean;
  readonly isApplying: boolean;
  /** The GTIDs of the whole transactions that have arrived. */
  readonly received: string;
  /** How far it has received, and applied, the source's binary log. */
  readonly position: number;
  readonly applied: number;
  /** SHOW REPLICA STATUS, with MySQL's names. */
  readonly status: Row;
}

export function positionOf(file = "", offset = "0"): number {
  return file === ""
    ? 0
    : Number(file.split(".").at(-1)) * FILE_BYTES + Math.min(Number(offset), FILE_BYTES - 1);
}

export async function readState(server: Server, session: Session, signal?: AbortSignal): Promise<State> {
  const { origin, executed, replicated, upstreams, logEnd, replicas } = server.dialect.sql;
  const variables = `SELECT @@global.server_id id, ${origin} origin, @@read_only readOnly, ${executed} executed, ${replicated} replicated, @@datadir directory, @@log_bin_basename logs`;
  // MariaDB shows a GTID before it is on disk, but `logEnd` then waits for that.
  const [channels = [], [own = {}] = [], [end = {}] = [], connected = []] = await session.run(
    [upstreams, variables, logEnd, replicas].join(";"),
    signal,
  );
  const unnamed = channels.find((row) => !row["Channel_Name"] && !row["Connection_name"]);
  const upstream = unnamed === undefined ? null : upstreamOf(server, unnamed);
  const stored = (gtids = ""): string => withoutSkipped(gtids, own["executed"] ?? "", own["origin"] ?? "");
  return {
    id: own["id"] ?? "",
    origin: own["origin"] ?? "",
    isWritable: /^(0|OFF)$/.test(own["readOnly"] ?? ""),
    executed: [own["executed"], stored(own["replicated"])].filter(Boolean).join(),
    logged: own["executed"] ?? "",
    logFile: end["File"] ? join(dirname(own["logs"] ?? ""), end["File"]) : "",
    directory: own["directory"] ?? "",
    position: positionOf(end["File"], end["Position"]),
    replicas: connected.map((row) => row["Server_Id"] ?? row["Server_id"] ?? ""),
    upstream: upstream && { ...upstream, received: stored(upstream.received) },
    hasNamedChannel: channels.some((row) => row !== unnamed),
  };
}

/** Both must say so: a clone of the replica connects with the same id. */
export function isStreaming({ id, upstream }: State, source: State): boolean {
  const isConnected = upstream?.isReceiving === true && upstream.status["Source_Server_Id"] === source.id;
  return isConnected && source.replicas.includes(id);
}

function upstreamOf({ config }: Server, row: Row): Upstream {
  const status: Row = Object.fromEntries(
    Object.entries(row).map(([key, value]) => [
      key.replace("Master", "Source").replace("Slave", "Replica"),
      value,
    ]),
  );
  const isSource = (site: SiteId): boolean => {
    const { host, port } = addressOf(config, site);
    return host === status["Source_Host"] && `${port}` === status["Source_Port"];
  };
  const isApplying = status["Replica_SQL_Running"] === "Yes";
  const received = status["Retrieved_Gtid_Set"] ?? status["Gtid_IO_Pos"] ?? "";
  const isReceiving = status["Replica_IO_Running"] === "Yes";
  const applied = positionOf(status["Relay_Source_Log_File"], status["Exec_Source_Log_Pos"]);
  // A restart drops the relay log, but may remember how far it went.
  const position =
    isReceiving || received !== ""
      ? positionOf(status["Source_Log_File"], status["Read_Source_Log_Pos"])
      : applied;
  return {
    site: Object.keys(config.hosts).map(siteId).find(isSource),
    isReceiving,
    isApplying,
    received,
    position,
    applied,
    status,
  };
}
