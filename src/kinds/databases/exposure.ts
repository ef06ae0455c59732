/**
 * Finds servers that listen more widely than their operator chose, and words the command that narrows each.
 *
 * The guided setup of 0.4.0 and 0.5.0 appended a wildcard to any narrower list. It left no mark, so its line is
 * recognised by its spelling and its place in the file. No finding blocks a failover.
 */
import type { HostFault } from "../../core/model/status/readiness.js";
import { shellWord } from "../../io/exec/shell-word.js";
import type { DatabasePlace, ServerConfig } from "./contract.js";
import { addressOf } from "./hosts.js";
import {
  isWildcard,
  type ListSyntax,
  listensAt,
  names,
  nonlocalBindFor,
  nonlocalBindLine,
  ownAddressesOf,
  readList,
  virtualAddresses,
} from "./listening.js";

/** What `intended` lists to keep a wildcard. */
const INTENDED = "wildcard";

export interface Exposure {
  readonly fault: HostFault;
  /** Anybody can read the data, so `agent check` fails. */
  readonly isOpenToAll: boolean;
}

/** The list of a server's next start. */
export interface Configured {
  readonly syntax: ListSyntax;
  readonly text: string;
  /** The file that sets it. */
  readonly file: string;
  /** The list that an older setup has overridden with the wildcard; null: none has. */
  readonly before: string | null;
  readonly needsNoPassword?: boolean;
  /** The lines that set another list. */
  linesFor(list: string): readonly string[];
}

/** Never rejects. A server without its files does not run; any other failure is a finding. */
export async function findExposures(
  reading: Promise<Configured | null>,
  { config, place }: { readonly config: ServerConfig; readonly place: DatabasePlace },
): Promise<Exposure[]> {
  const configured = await reading.catch((error: Error) => error);
  if (configured === null || ("code" in configured && configured.code === "ENOENT")) return [];
  const found = (message: string, isOpenToAll = false, code = "database_setup"): Exposure[] => [
    { fault: { code, message, blocks: false }, isOpenToAll },
  ];
  if (configured instanceof Error)
    return found(`cannot tell where the server listens: ${configured.message}`, false, "database_caution");
  const { syntax, text, before, needsNoPassword = false } = configured;
  const list = await readList(syntax, text);
  if (!list.some(({ addresses }) => addresses.some(isWildcard))) {
    for (const address of virtualAddresses(place).filter((one) => names(list, one))) {
      const setting = await nonlocalBindFor(address);
      if (!setting.isOn)
        return found(
          `\`${syntax.setting}\` names ${address}, which the server cannot bind while another site has it: run \`${nonlocalBindLine(setting)}\``,
        );
    }
    return [];
  }
  if ((before === null && !needsNoPassword) || place.intended?.includes(INTENDED)) return [];
  const what =
    before === null ? "the server listens at every address" : "an earlier `join` opened every address";
  const command = await narrowing(configured, config, place);
  return found(
    `${what}${needsNoPassword ? ", without a password" : ""}: under a hold, run \`${command}\`, or list \`${INTENDED}\` under \`intended\``,
    needsNoPassword,
  );
}

async function narrowing(
  { syntax, file, before, linesFor }: Configured,
  { hosts, unit }: ServerConfig,
  place: DatabasePlace,
): Promise<string> {
  const kept = await readList(syntax, before ?? "127.0.0.1");
  const own = await ownAddressesOf(addressOf({ hosts }, place.site).host);
  const virtual = virtualAddresses(place);
  const added = [...own, ...virtual].filter((address) => !listensAt(kept, address));
  const list = [
    ...kept.map(({ written }) => written),
    ...added,
    ...(own.length === 0 ? ["OWN_ADDRESS"] : []),
  ];
  // At boot, the server may also start before the host has its own address.
  const ofOwn = await Promise.all(own.filter((address) => added.includes(address)).map(nonlocalBindFor));
  const settings = [
    ...(await Promise.all(virtual.map(nonlocalBindFor))),
    ...ofOwn.filter((one) => one.isWritable),
  ];
  const words = linesFor(list.join(syntax.separator)).map((line) =>
    line.includes("'") ? `"${line}"` : shellWord(line),
  );
  return [
    ...new Set(settings.map(nonlocalBindLine)),
    `printf '\\n%s\\n' ${words.join(" ")} >>${shellWord(file)}`,
    unit === null ? "RESTART_THE_SERVER" : `systemctl restart ${shellWord(unit)}`,
  ].join(" && ");
}
