/** One row for each thing that can be broken: a group of its own, how it is broken and repaired, and what is said. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Haproxy } from "../../../support/haproxy.js";
import type { Powerdns } from "../../../support/powerdns.js";
import { ADDRESS, type Section, WITNESSES } from "../document.js";
import { type Rule, SECRET, type Zones } from "./zones.js";

export const LEADER = "w-c";

export interface Lab {
  /** Has a folder for each witness, which is its working directory and in its PATH. */
  readonly directory: string;
  readonly bind: Zones;
  readonly knot: Zones;
  readonly powerdns: Powerdns;
  /** While the rows are broken, the first runs with `brokenHaproxyConfig`, and the second is stopped. */
  readonly haproxy: readonly [Haproxy, Haproxy];
  /** Nobody listens there while the rows are broken. */
  readonly webhook: string;
}

export interface Row {
  readonly id: string;
  readonly group: Section;
  readonly code: string;
  /** `leader` and `warning`: the group stays ready. */
  readonly says: "not ready" | "leader" | "warning";
  /** Found by the proof of the right to write, which `plan` repeats. */
  readonly needsPlan?: true;
  /** Its primary is killed while it is broken. */
  readonly failsOver?: true;
  /** Called with false before the cluster starts, unless `isLive`. Absent: a whole server is changed for it. */
  readonly set?: (isBroken: boolean) => Promise<unknown>;
  readonly isLive?: true;
}

export const BACKENDS = ["level", "server", "backend", "only", "second", "second-real"];

/** The unix socket loses its level, one backend a server, and another one its name. */
export function brokenHaproxyConfig(text: string): string {
  return text
    .replace("mode 600 level admin", "mode 600 level operator")
    .replace(/(backend server\n.*\n).*\n/, "$1")
    .replace("backend backend\n", "backend renamed\n");
}

export function rowsOf({ directory, bind, knot, powerdns, haproxy: [first, second], webhook }: Lab): Row[] {
  /** Writes a file at every witness; while it is broken, `wrong` at some, or null for none. */
  const file =
    (name: string, right: string, wrong: string | null, at: readonly string[]) => (isBroken: boolean) =>
      Promise.all(
        WITNESSES.map((id) => {
          const [path, text] = [join(directory, id, name), isBroken && at.includes(id) ? wrong : right];
          return text === null ? rm(path) : writeFile(path, text, { mode: 0o700 });
        }),
      );
  const otherSecret = Buffer.alloc(32, 9).toString("base64");
  const own = (name: string): string => `/proc/self/cwd/${name}`;
  const updated = (
    id: string,
    server: string | string[],
    asked: string | string[],
    secret = "shared",
  ): Section => ({
    route: [
      { rfc2136: { zone: `${id}.test`, server, key: { name: `${id}.test`, secretFile: own(secret) } } },
    ],
    verify: { servers: asked, timeout: "10s" },
  });
  const at = (zones: Zones, id: string, secret?: string): Pick<Row, "id" | "group"> => {
    zones.rules.set(`${id}.test`, "all");
    return { id, group: updated(id, zones.address, zones.address, secret) };
  };
  const where = (says: Row["says"]): readonly string[] => (says === "leader" ? [LEADER] : WITNESSES);
  const secret = (zones: Zones, id: string, says: Row["says"], wrong: string | null, code: string): Row => {
    return { ...at(zones, id, id), code, says, set: file(id, SECRET, wrong, where(says)) };
  };
  const ruled = (zones: Zones, id: string, rule: Rule, code: string): Row => {
    const set = async (isBroken: boolean) => zones.rules.set(`${id}.test`, isBroken ? rule : "all");
    return { ...at(zones, id), code, says: "not ready", set };
  };
  const frozen = (zones: Zones, id: string): Row => {
    const set = (isBroken: boolean) => zones.freeze(`${id}.test`, isBroken);
    return { ...at(zones, id), code: "dns_refused", says: "not ready", needsPlan: true, isLive: true, set };
  };
  const edited = (zones: Zones, id: string): Row => {
    const set = (isBroken: boolean) =>
      zones.replace(`${id}.test`, `www.${id}.test`, "A", isBroken ? "203.0.113.9" : ADDRESS.a);
    return { ...at(zones, id), code: "foreign_change", says: "not ready", isLive: true, set };
  };
  const byApi = (id: string, secretName = id): Pick<Row, "id" | "group"> => ({
    id,
    group: {
      route: [{ powerdns: { zone: `${id}.test`, url: powerdns.url, secretFile: own(secretName) } }],
      verify: { servers: powerdns.address, timeout: "10s" },
    },
  });
  const apiKey = (id: string, says: Row["says"]): Row => {
    return {
      ...byApi(id),
      code: "api_denied",
      says,
      set: file(id, powerdns.key, "another-api-key", where(says)),
    };
  };
  const balanced = (backend: string, socket: string | string[], code: string, says: Row["says"]): Row => {
    const route = [{ haproxy: { socket, backend, servers: { a: ["a1"], b: ["b1"] } } }];
    return { id: `haproxy-${backend}`, group: { route }, code, says };
  };
  const hook = (id: string, says: Row["says"]): Row => {
    const set = file(id, "#!/bin/sh\n", null, where(says));
    return { id, group: { promote: { exec: [id] } }, code: "hook_missing", says, set };
  };
  const rehearsal = (id: string, says: Row["says"]): Row => {
    const set = file(id, "#!/bin/sh\n", "#!/bin/sh\necho no login\nexit 1\n", where(says));
    return {
      id,
      group: { promote: { exec: ["true"], rehearse: [id] } },
      code: "rehearsal_failed",
      says,
      set,
    };
  };
  const spare = (id: string, server: string[], asked: string[], code: string, says: Row["says"]): Row => {
    return { ...at(bind, id), group: updated(id, server, asked), code, says };
  };
  return [
    secret(bind, "bind-secret-leader", "leader", otherSecret, "dns_badsig"),
    secret(bind, "bind-secret", "not ready", otherSecret, "dns_badsig"),
    secret(bind, "bind-file-leader", "leader", null, "secret_unreadable"),
    secret(bind, "bind-file", "not ready", "no key", "secret_malformed"),
    ruled(bind, "bind-unknown-key", "no-key", "dns_badkey"),
    ruled(bind, "bind-no-zone", "no-zone", "dns_refused"),
    { ...ruled(bind, "bind-policy-type", "no-txt", "dns_refused"), needsPlan: true },
    { ...ruled(bind, "bind-policy-name", "one-name", "dns_refused"), needsPlan: true },
    frozen(bind, "bind-frozen"),
    edited(bind, "bind-edited"),
    {
      ...at(bind, "bind-epoch"),
      code: "stale_epoch",
      says: "not ready",
      isLive: true,
      set: (isBroken) =>
        bind.replace(
          "bind-epoch.test",
          "_pointsman.www.bind-epoch.test",
          "TXT",
          `"epoch=${isBroken ? 90 : 1} site=a group=bind-epoch"`,
        ),
    },
    spare("bind-only-server", [bind.spare], [bind.address], "dns_unreachable", "not ready"),
    spare("bind-second-server", [bind.address, bind.spare], [bind.address], "dns_unreachable", "warning"),
    spare("bind-verify-one", [bind.address], [bind.address, bind.spare], "dns_not_converged", "warning"),
    spare("bind-verify-all", [bind.address], [bind.spare], "dns_not_converged", "not ready"),
    secret(knot, "knot-secret-leader", "leader", otherSecret, "dns_badsig"),
    secret(knot, "knot-secret", "not ready", otherSecret, "dns_badsig"),
    { ...ruled(knot, "knot-acl", "no-txt", "dns_badkey"), needsPlan: true },
    frozen(knot, "knot-frozen"),
    edited(knot, "knot-edited"),
    apiKey("pdns-key-leader", "leader"),
    apiKey("pdns-key", "not ready"),
    {
      ...byApi("pdns-edited", "api"),
      code: "foreign_change",
      says: "not ready",
      isLive: true,
      set: (isBroken) => {
        const records = [{ content: isBroken ? "203.0.113.9" : ADDRESS.a, disabled: false }];
        const rrsets = [
          { name: "www.pdns-edited.test.", type: "A", ttl: 60, changetype: "REPLACE", records },
        ];
        return powerdns.api("PATCH", "/zones/pdns-edited.test.", { rrsets });
      },
    },
    {
      id: "pdns-update",
      group: updated("pdns-update", powerdns.address, powerdns.address),
      code: "dns_refused",
      says: "not ready",
      needsPlan: true,
      set: async (isBroken) =>
        powerdns.util(
          "set-meta",
          "pdns-update.test",
          "TSIG-ALLOW-DNSUPDATE",
          isBroken ? "other" : "pdns-update.test",
        ),
    },
    balanced("level", first.path, "haproxy_refused", "not ready"),
    balanced("server", first.socket, "haproxy_no_server", "not ready"),
    balanced("backend", first.socket, "haproxy_refused", "not ready"),
    balanced("only", second.socket, "haproxy_unreachable", "not ready"),
    balanced("second", [first.socket, second.socket], "haproxy_unreachable", "warning"),
    hook("hook-leader", "leader"),
    hook("hook", "not ready"),
    rehearsal("rehearsal-leader", "leader"),
    rehearsal("rehearsal", "not ready"),
    { id: "webhook", group: { route: [{ webhook }] }, code: "api_unreachable", says: "not ready" },
    { ...secret(bind, "real-secret", "leader", otherSecret, "dns_badsig"), failsOver: true },
    { ...edited(bind, "real-edited"), failsOver: true },
    { ...frozen(knot, "real-frozen"), failsOver: true },
    {
      ...balanced("second-real", [first.socket, second.socket], "haproxy_unreachable", "warning"),
      failsOver: true,
    },
  ];
}
