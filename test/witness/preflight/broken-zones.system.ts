/** Broken prerequisites at real name servers: either the check names the fault, or the failover succeeds. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { type NameServerKind, skipNameServer, startNameServer, testKey } from "../../support/name-servers.js";
import { freePort } from "../../support/ports.js";
import { skipPowerdns, startPowerdns } from "../../support/powerdns.js";
import { mountSmallDisk } from "../../support/small-disk.js";
import { CLOSED_ADDRESS, configure } from "../steps/fixture.js";
import { checksWith, subjectOf, ZONE } from "./fixture.js";
import { MINUTE_MS, type Row, type Scene, table } from "./table.js";

const HOUR_MS = 60 * MINUTE_MS;
const WWW = `www.${ZONE}`;

interface Zone extends Scene {
  /** Adds a record, as somebody else would. */
  add(name: string, type: string, value: string): unknown;
  /** Replaces a piece of the configuration's text. */
  edit(from: string, to: string): void;
}

/** Makes a scene of `rest`, whose group has this route. */
function withRoute<T extends object>(route: string, address: string, rest: T) {
  const lines = `    route: [{ ${route} }]\n    verify: { servers: "${address}" }`;
  const scene = {
    ...rest,
    config: configure(lines),
    edit(from: string, to: string): void {
      scene.config = { ...configure(lines, "", [], [[from, to]]), version: 2 };
    },
  };
  return scene;
}

const FOREIGN_RECORDS: Readonly<Record<string, Row<Zone>>> = {
  "a leftover AAAA record": {
    breaks: (zone) => zone.add(WWW, "AAAA", "2001:db8::1"),
    stops: /^foreign_change.*2001:db8::1/,
  },
  "records that move no client": {
    breaks: async (zone) => {
      await zone.add(WWW, "MX", "10 mail.example.test.");
      await zone.add(WWW, "HTTPS", "1 . alpn=h2");
    },
  },
  "an HTTPS record with the old site's address": {
    breaks: (zone) => zone.add(WWW, "HTTPS", "1 . alpn=h2 ipv4hint=192.0.2.1"),
    warns: /^route_bypassed.*HTTPS.*hint/,
  },
  "an HTTPS record that leads to another name": {
    breaks: (zone) => zone.add(WWW, "HTTPS", "0 a.example.test."),
    warns: /^route_bypassed.*a\.example\.test/,
  },
  "a TXT record where the standby needs a CNAME": {
    breaks: (zone) => {
      zone.edit("A: 192.0.2.2", "CNAME: b.example.test");
      return zone.add(WWW, "TXT", '"mine"');
    },
    stops: /^foreign_change.*TXT.*CNAME/,
  },
  "a wrong port in verify": {
    breaks: (zone) => zone.edit('servers: "', `servers: "${CLOSED_ADDRESS}" } #`),
    stops: /^dns_not_converged/,
  },
};

async function nameServer(t: TestContext, kind: NameServerKind) {
  let close = async (): Promise<void> => {};
  t.after(() => close());
  const disk = mountSmallDisk(t, "8m");
  if (disk === null) return null;
  const server = await startNameServer(kind, {
    zone: ZONE,
    parent: disk.path,
    types: "A AAAA CNAME MX HTTPS TXT",
    controlPort: await freePort(),
  });
  close = () => server.stop("SIGKILL");
  const { address, key, directory } = server;
  const route = `rfc2136: { zone: ${ZONE}, server: "${address}", key: { name: pointsman, secretEnv: K } }`;
  return withRoute(route, address, {
    server,
    disk,
    secret: key.secret,
    add: (name: string, type: string, value: string) =>
      execFileSync("nsupdate", ["-y", `hmac-sha256:pointsman:${key.secret.toString("base64")}`], {
        input: `server ${server.host} ${server.port}\nzone ${ZONE}\nadd ${name} 60 ${type} ${value}\nsend\n`,
      }),
    async reconfigure(from: string | RegExp, to: string, restarts = true): Promise<void> {
      const file = join(directory, "server.conf");
      await writeFile(file, (await readFile(file, "utf8")).replace(from, to));
      if (restarts) await server.stop("SIGKILL").then(server.start);
    },
  });
}

const FULL = {
  stops: /^dns_servfail.*cannot store/,
  withinMs: HOUR_MS,
  mayPass: "the journal's last block has room",
};
/** The least that docs/guides/dns.md asks for. */
const NARROW_POLICY = [WWW, `api.gtm.${ZONE}`]
  .map((name) => `grant pointsman. name ${name} A; grant pointsman. name _pointsman.${name} TXT;`)
  .join(" ");

describe("rfc2136", { skip: skipNameServer("bind") || skipNameServer("knot") }, () => {
  table("BIND", (t) => nameServer(t, "bind"), {
    ...FOREIGN_RECORDS,
    "a full disk": { breaks: ({ disk }) => disk.fill(0), ...FULL },
    "an unwritable journal": {
      breaks: ({ disk }) => disk.readOnly(),
      stops: /^dns_servfail/,
      withinMs: HOUR_MS,
    },
    "a key for the group's names only": {
      breaks: (zone) => zone.reconfigure(/grant .*?;/, NARROW_POLICY),
      withinMs: HOUR_MS,
    },
    "a key for the group's names only, and an unwritable journal": {
      breaks: (zone) => zone.reconfigure(/grant .*?;/, NARROW_POLICY).then(zone.disk.readOnly),
      stops: /^dns_servfail/,
      withinMs: HOUR_MS,
    },
    "a policy without TXT": {
      breaks: (zone) => zone.reconfigure(" TXT;", ";"),
      stops: /^dns_refused/,
      withinMs: MINUTE_MS,
    },
    "a policy that is not loaded yet": {
      breaks: (zone) => zone.reconfigure(" TXT;", ";", false),
      withinMs: HOUR_MS,
    },
    "a frozen zone": {
      breaks: ({ server }) => server.control("freeze", ZONE),
      stops: /^dns_refused/,
      withinMs: MINUTE_MS,
    },
    "an outdated key": {
      breaks: (zone) => Object.assign(zone, { secret: testKey().secret }),
      stops: /^dns_badsig/,
    },
    "a wrong port": {
      breaks: (zone) => zone.edit(zone.server.address, CLOSED_ADDRESS),
      stops: /^dns_unreachable/,
    },
  });

  table("Knot", (t) => nameServer(t, "knot"), {
    "a full disk": {
      // Its journal reuses freed pages, so a full disk shows only once those are used up.
      breaks: (zone) => {
        zone.disk.fill(0);
        assert.throws(() => {
          for (let at = 0; at < 1000; at++) zone.add(`n${at}.${ZONE}`, "TXT", "x".repeat(250));
        });
      },
      ...FULL,
    },
    "a key for the group's names only": {
      breaks: (zone) =>
        zone.reconfigure(
          "action: update",
          "action: update\n    update-owner: name\n    update-owner-name: [www, api.gtm]",
        ),
      withinMs: HOUR_MS,
      after: (zone) => assert.throws(() => zone.add(`_pointsman-check.${ZONE}`, "TXT", "x")),
    },
  });
});

async function powerdns(t: TestContext, kind: "powerdns" | "rfc2136", hasZoneFile = false) {
  let close = async (): Promise<void> => {};
  t.after(() => close());
  const disk = mountSmallDisk(t, "8m");
  if (disk === null) return null;
  const server = await startPowerdns({
    parent: disk.path,
    hasZoneFile,
    settings: ["enable-lua-records=yes"],
  });
  close = server.close;
  const place = kind === "powerdns" ? `url: "${server.url}", secretEnv: K` : `server: "${server.address}"`;
  return withRoute(`${kind}: { zone: ${ZONE}, ${place} }`, server.address, {
    server,
    disk,
    secret: server.key,
    add: (name: string, type: string, content: string) =>
      server.api("PATCH", `/zones/${ZONE}.`, {
        rrsets: [{ name: `${name}.`, type, ttl: 60, changetype: "REPLACE", records: [{ content }] }],
      }),
    /** SQLite has no users, so a trigger stands for a missing privilege. */
    denyInserts: () =>
      execFileSync("sqlite3", [server.database], {
        input:
          ".timeout 60000\nCREATE TRIGGER deny BEFORE INSERT ON records BEGIN SELECT RAISE(ABORT, 'read-only'); END;",
      }),
  });
}

describe("PowerDNS", { skip: skipPowerdns() }, () => {
  table("API", (t) => powerdns(t, "powerdns"), {
    ...FOREIGN_RECORDS,
    "a full disk": { breaks: ({ disk }) => disk.fill(0), stops: /^api_busy.*database/, withinMs: MINUTE_MS },
    "a read-only database": {
      breaks: (zone) => zone.denyInserts(),
      stops: /^api_busy.*database/,
      withinMs: MINUTE_MS,
    },
    "a secondary zone": {
      breaks: ({ server }) => server.util("set-kind", ZONE, "secondary"),
      stops: /^api_rejected.*secondary/,
      withinMs: MINUTE_MS,
      mayPass: "the change lasts until the next zone transfer",
    },
    "a LUA record with the old site's address": {
      breaks: (zone) => zone.add(WWW, "LUA", `A "'192.0.2.1'"`),
      stops: /^route_bypassed.*LUA/,
    },
    "a delegated name": {
      breaks: (zone) => zone.add(WWW, "NS", "ns.example.test."),
      stops: /^route_bypassed.*NS/,
    },
    "an outdated key": {
      breaks: (zone) => Object.assign(zone, { secret: "another-key" }),
      stops: /^api_denied/,
    },
    "a wrong port": {
      breaks: (zone) => zone.edit(zone.server.url, `http://${CLOSED_ADDRESS}`),
      stops: /^api_unreachable/,
    },
  });

  table("rfc2136", (t) => powerdns(t, "rfc2136"), {
    "a full disk": { breaks: ({ disk }) => disk.fill(0), stops: /cannot store/, withinMs: HOUR_MS },
    "a read-only database": {
      breaks: (zone) => zone.denyInserts(),
      stops: /cannot store/,
      withinMs: HOUR_MS,
    },
  });

  test("a backend that cannot be edited is named", async (t) => {
    const zone = await powerdns(t, "powerdns", true);
    if (zone === null) return;
    const [fault] = (await checksWith(zone.secret).preflights.routine(subjectOf(zone.config))) ?? [];
    assert.match(`${fault?.code}: ${fault?.message}`, /^api_rejected.*does not support editing/);
  });
});
