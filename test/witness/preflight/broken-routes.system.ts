/** Broken prerequisites of providers (on mocks), webhooks, commands, embedded zones and `verify.probe`. */
import { chmod, rm, writeFile } from "node:fs/promises";
import { describe, type TestContext } from "node:test";
import { startCloudflare } from "../../support/cloudflare.js";
import { skipNameServer, startNameServer } from "../../support/name-servers.js";
import { freePort } from "../../support/ports.js";
import { startRoute53 } from "../../support/route53.js";
import { CLOSED_ADDRESS, configure, configureRoutes, directoryOf, script } from "../steps/fixture.js";
import { ZONE } from "./fixture.js";
import { MINUTE_MS, table, webServer } from "./table.js";

const WWW = `www.${ZONE}`;
const withinMs = 10 * MINUTE_MS;

async function cloudflare(t: TestContext) {
  const api = await startCloudflare();
  t.after(() => api.close());
  const config = configure(
    `    route: [{ cloudflare: { zone: ${ZONE}, zoneId: "${api.zoneId}", url: "${api.url}", secretEnv: K } }]`,
  );
  const add = (type: string, content: string, proxied = false): void =>
    api.add({ name: WWW, type, content, ttl: 60, proxied });
  const refuse = (status: number, code: number, message: string): void => {
    api.batchRefusal = { status, code, message };
  };
  return { api, config, add, refuse, secret: api.token, routesOnly: true as const };
}

async function route53(t: TestContext) {
  const api = await startRoute53();
  t.after(() => api.close());
  const lines = `    route: [{ route53: { zone: ${ZONE}, hostedZoneId: ${api.zoneId}, url: "${api.url}", key: { id: ${api.id}, secretEnv: K } } }]`;
  const put = (Type: string, Value: string, more = {}): void =>
    api.put({ Name: WWW, Type, TTL: 60, ResourceRecords: [{ Value }], ...more });
  return { api, lines, config: configure(lines), put, secret: api.secret, routesOnly: true as const };
}

async function commands(t: TestContext) {
  const directory = await directoryOf(t);
  const [api, chat] = [await webServer(t), await webServer(t)];
  const move = await script(directory, "move", `echo "$POINTSMAN_KIND" >> ${directory}/moves`);
  const hook = await script(directory, "hook", "");
  const config =
    configureRoutes(`[{ webhook: "http://${api.address}/" }, { exec: { command: [${move}], rehearse: [${move}] } }]
    promote: { exec: [${hook}] }
    announce: [{ webhook: "http://${chat.address}/" }]`);
  return { config, api, chat, move, hook };
}

async function probed(t: TestContext) {
  const port = await freePort();
  const [a, b] = [await webServer(t, "a", "127.0.0.1", port), await webServer(t, "b", "127.0.0.2", port)];
  const server = await startNameServer("bind", { zone: ZONE });
  t.after(() => server.close());
  const lines = `    route: [{ rfc2136: { zone: ${ZONE}, server: "${server.address}", key: { name: pointsman, secretEnv: K } } }]
    verify: { servers: "${server.address}", timeout: 3s, probe: { http: "http://${WWW}:${port}/" } }`;
  const configWith = (more: string) => configure(lines + more, "", [], [["192.0.2.", "127.0.0."]]);
  const withHook = configWith('\n    promote: { exec: ["true"] }');
  return { a, b, config: configWith(""), withHook, secret: server.key.secret };
}

/** BIND stands for the witnesses' name servers as they answer after the switch, and for a resolver. */
async function embedded(t: TestContext) {
  const start = async () => {
    const server = await startNameServer("bind", {
      zone: ZONE,
      records: ["www A 192.0.2.2", "api.gtm A 192.0.2.4"],
    });
    t.after(() => server.close());
    return server;
  };
  const [a, b, resolver] = await Promise.all([start(), start(), start()]);
  const config = configure(
    `    route: [{ embedded: ${ZONE} }]\n    verify: { resolvers: "${resolver.address}" }`,
    `dns: { zones: { ${ZONE}: { nameServers: ns.${ZONE}, contact: a@${ZONE} } } }`,
    [a.address, b.address, CLOSED_ADDRESS],
    [["peer: h:1", "site: a, peer: h:1"]],
  );
  return { config, a, b, resolver };
}

describe("routes on mocks", { concurrency: 3 }, () => {
  table("Cloudflare", cloudflare, {
    "a token that may only read": {
      breaks: ({ refuse }) => refuse(403, 10000, "Authentication error"),
      stops: /^api_denied/,
      withinMs,
    },
    "batches are refused for another reason": {
      breaks: ({ refuse }) => refuse(400, 1000, "The zone is locked"),
      stops: /^api_rejected.*locked/,
      withinMs,
    },
    "batches end in an internal error": {
      breaks: ({ refuse }) => refuse(500, 1000, "Internal"),
      stops: /^api_busy/,
      withinMs,
    },
    "a closed port": { breaks: ({ api }) => api.close(), stops: /^api_unreachable/ },
    "a leftover AAAA record": { breaks: ({ add }) => add("AAAA", "2001:db8::1"), stops: /^foreign_change/ },
    "a proxied record": { breaks: ({ add }) => add("A", "192.0.2.9", true), stops: /^api_rejected.*proxied/ },
    "an HTTPS record with an address": {
      breaks: ({ add }) => add("HTTPS", '1 . ipv4hint="192.0.2.1"'),
      warns: /^route_bypassed/,
    },
  });

  table("Route 53", route53, {
    "no right to change": {
      breaks: ({ api }) =>
        api.refusals.set("ChangeResourceRecordSets", ["AccessDenied", "not authorized", 403]),
      stops: /^api_denied/,
      withinMs,
    },
    "no right to follow a change": {
      breaks: ({ api }) => api.refusals.set("GetChange", ["AccessDenied", "not authorized: GetChange", 403]),
      stops: /^api_denied.*GetChange/,
      withinMs,
    },
    "the id of another zone": {
      breaks: ({ api }) =>
        api.refusals.set("ChangeResourceRecordSets", [
          "InvalidChangeBatch",
          `RRSet with DNS name ${WWW}. is not permitted in zone example.org.`,
          400,
        ]),
      stops: /^api_rejected.*not permitted in zone/,
      withinMs,
    },
    "a closed port": { breaks: ({ api }) => api.close(), stops: /^api_unreachable/ },
    "a weighted record": {
      breaks: ({ put }) => put("A", "192.0.2.1", { SetIdentifier: "old" }),
      stops: /^api_rejected.*routing policy/,
    },
    "an MX record where the standby needs a CNAME": {
      breaks: (lab) => {
        lab.put("MX", "10 mail.example.test.");
        lab.config = configure(lab.lines, "", [], [["A: 192.0.2.2", "CNAME: b.example.test"]]);
      },
      stops: /^foreign_change.*MX.*CNAME/,
    },
  });

  table("webhook, exec and hooks", commands, {
    "a closed port": { breaks: ({ api }) => api.stop(), stops: /^api_unreachable/ },
    "a closed port for announcements": { breaks: ({ chat }) => chat.stop(), warns: /^webhook_unreachable/ },
    "a command that may not be run": { breaks: ({ move }) => chmod(move, 0o644), stops: /^hook_missing/ },
    "a command whose disk is full": {
      breaks: ({ move }) => writeFile(move, "#!/bin/sh\necho b > /dev/full\n"),
      stops: /^rehearsal_failed/,
    },
    "a hook that is gone": { breaks: ({ hook }) => rm(hook), stops: /^hook_missing/ },
    "a hook whose interpreter is gone": {
      breaks: ({ hook }) => writeFile(hook, "#!/no/python\n"),
      stops: /^hook_missing/,
    },
  });
});

describe("verify", { skip: skipNameServer("bind"), concurrency: 3 }, () => {
  table("verify.probe", probed, {
    "a closed port at the standby": { breaks: ({ b }) => b.stop(), stops: /^address_not_serving.*site b/ },
    "a missing virtual host at the standby": {
      breaks: ({ b }) => Object.assign(b, { status: 404 }),
      stops: /^address_not_serving.*404/,
    },
    "a dead primary": { breaks: ({ a }) => a.stop() },
    "a standby that answers only after promote": {
      breaks: (lab) => Object.assign(lab, { config: lab.withHook }).b.stop(),
      mayPass: "that is up to the hook",
    },
    "a probe that fails at the primary, where the standby cannot be tried": {
      breaks: (lab) => Object.assign(lab, { config: lab.withHook }).a.stop(),
      warns: /^address_not_serving.*site a/,
    },
  });

  table("embedded", embedded, {
    "no witness answers": {
      breaks: ({ a, b }) => Promise.all([a.stop(), b.stop()]),
      stops: /no witness answers/,
    },
    "only the primary's site answers": { breaks: ({ b }) => b.stop(), warns: /outside site a/ },
    "a resolver does not answer": {
      breaks: ({ resolver }) => resolver.stop(),
      stops: /resolver .* does not answer/,
    },
  });
});
