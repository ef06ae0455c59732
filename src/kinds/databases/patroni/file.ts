/** What the agent's file and Patroni's own say about this member. */
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import type { ServerConfig } from "../contract.js";

export interface PatroniConfig extends Omit<ServerConfig, "hosts"> {
  readonly kind: "patroni";
  readonly config: string;
  /** By site: each member's `host:port`. */
  readonly hosts: Readonly<Record<string, readonly string[]>>;
  /** The command that makes a copy. Default: pg_basebackup. */
  readonly copy?: readonly string[] | undefined;
  readonly bin: string | null;
  readonly passFile: string | null;
}

type Texts<Key extends string> = { readonly [K in Key]?: string };
type Login = Texts<"username" | "password">;
type Certificate = Texts<"certfile" | "keyfile" | "keyfile_password">;

/** The settings that let Patroni erase a member's writes. Its file overrides the dynamic configuration. */
export const REWIND_SETTINGS = [
  "use_pg_rewind",
  "remove_data_directory_on_diverged_timelines",
  "remove_data_directory_on_rewind_failure",
] as const;
export type Rewinds = { readonly [Name in (typeof REWIND_SETTINGS)[number]]?: boolean };

export interface PatroniFile extends Texts<"name" | "scope"> {
  readonly restapi?: Certificate &
    Texts<"listen" | "connect_address" | "cafile"> & { authentication?: Login };
  readonly ctl?: Certificate & Texts<"cacert">;
  readonly watchdog?: { mode?: string | boolean; device?: string };
  readonly bootstrap?: { dcs?: { standby_cluster?: object } };
  readonly postgresql?: Texts<
    "listen" | "connect_address" | "data_dir" | "config_dir" | "bin_dir" | "pre_promote" | "pgpass"
  > &
    Rewinds & {
      authentication?: { replication?: Login };
      use_unix_socket_repl?: boolean;
      create_replica_methods?: string[];
      create_replica_method?: string[];
      parameters?: Texts<"hba_file" | "ident_file">;
    };
}

/** Null: the file cannot be read. The parser's own messages could quote a password. */
export function readPatroniFile({ config }: PatroniConfig): PatroniFile | null {
  try {
    const file = parse(readFileSync(config, "utf8"), {
      version: "1.1",
      uniqueKeys: false,
      logLevel: "error",
    });
    return file.name && file.restapi.listen && file.postgresql.listen ? file : null;
  } catch {
    return null;
  }
}
