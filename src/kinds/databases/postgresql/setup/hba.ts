/** The lines that pg_hba.conf lacks for the agents' role. */
import { BlockList, isIP, isIPv6 } from "node:net";
import { shellWord } from "../../../../io/exec/shell-word.js";
import { appendTo } from "../../setup/lines.js";

const WITH_PASSWORD = ["scram-sha-256", "md5", "password", "trust"];

export interface Login {
  readonly user: string;
  readonly address: string;
  readonly databases: readonly string[];
}

/** Commands that make pg_hba.conf accept these logins. `text`: the file's present contents. */
export function hbaLines(file: string, text: string, logins: readonly Login[]): string[] {
  const rules = text.split("\n").map((line) => line.replace(/#.*/, "").trim().split(/\s+/));
  const added: string[] = [];
  let isShadowed = false;
  for (const { user, address, databases } of logins) {
    const methods = databases.map((database) => methodFor(rules, user, address, database));
    const missing = databases.filter((_, at) => !WITH_PASSWORD.includes(methods[at] ?? ""));
    if (missing.length === 0) continue;
    added.push(`host ${missing.join()} ${user} ${address}/${isIPv6(address) ? 128 : 32} scram-sha-256`);
    isShadowed ||= methods.some((method) => method !== null && !WITH_PASSWORD.includes(method));
  }
  // The first matching rule decides, so the new rules go to the top if an existing one would shadow them.
  return isShadowed
    ? added.map((line) => `sed -i --follow-symlinks ${shellWord(`1i ${line}`)} ${shellWord(file)}`)
    : appendTo(file, added);
}

/** The method of the first matching rule; null if none matches. Rules with host names, groups or files are ignored. */
function methodFor(
  rules: readonly string[][],
  user: string,
  address: string,
  database: string,
): string | null {
  const family = isIPv6(address) ? "ipv6" : "ipv4";
  for (const [type, databases = "", users = "", range = "", method = ""] of rules) {
    const names = database === "replication" ? [database] : [database, "all"];
    if (type !== "host" && type !== "hostssl") continue;
    if (!databases.split(",").some((name) => names.includes(name))) continue;
    if (!users.split(",").some((name) => name === user || name === "all")) continue;
    const [network = "", bits = ""] = range.split("/");
    const subnet = new BlockList();
    if (isIP(network) === isIP(address) && /^\d+$/.test(bits))
      subnet.addSubnet(network, Number(bits), family);
    if (range === "all" || subnet.check(address, family)) return method;
  }
  return null;
}
