/**
 * A new user protects a live PostgreSQL whose application has its own account and rules, and types only what the
 * commands print. The application is the judge: it writes throughout a drill and a power cut.
 */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { until } from "../support/until.js";
import { act } from "./harness/act.js";
import { MACHINES, MAIL_SERVER, NAME } from "./harness/lab/addresses.js";
import { Lab, skipLab } from "./harness/lab/lab.js";
import { DB_ADDRESS, DB_NAME, installDatabases, NETWORK_FILE, sql } from "./harness/lab/live-services.js";
import type { Terminal } from "./harness/lab/terminal.js";
import { invitationOf, play, transcriptsOf } from "./harness/lab/transcript.js";

const [INIT = [], WITNESSES = [], , AGENTS = []] = transcriptsOf("start/first-cluster");
const [, , ADD_DB = [], ENABLE_DB = []] = transcriptsOf("start/add-service");
const OPTIONS = { skip: skipLab(), timeout: 900_000 };
const SLOWLY = { everyMs: 500, timeoutMs: 120_000 };
const RULE = "host orders clerk 10.3.0.0/24 scram-sha-256";

const secretOf = (lab: Lab) => lab.machine("db-a").read("/etc/pointsman/db.secret").trim();

/** Only site a has the application's rule. The application runs on machine c, and connects anew for each write. */
async function startApplication(lab: Lab, host: string) {
  const [a, c] = [lab.machine("db-a"), lab.machine("c")];
  await sql(
    a,
    `CREATE USER clerk PASSWORD 'of the clerk'; CREATE DATABASE orders OWNER clerk;
    \\connect orders
    CREATE TABLE orders (id int PRIMARY KEY);
    CREATE FUNCTION buy(id int) RETURNS text SECURITY DEFINER LANGUAGE sql AS
      $$ INSERT INTO orders VALUES (id) RETURNING substr(pg_read_file('/etc/hostname'), 4, 1) $$;`,
  );
  await a.run(`echo '${RULE}' >> /etc/postgresql/15/main/pg_hba.conf; pg_ctlcluster 15 main reload`);
  const psql = `PGPASSWORD='of the clerk' PGCONNECT_TIMEOUT=2 timeout 10 psql -h ${host} -U clerk -qAt orders`;
  c.write("/tmp/orders", "");
  c.write(
    "/usr/local/bin/clerk",
    `#!/bin/sh\nid=0; while :; do id=$((id + 1)); echo $id $(${psql} -c "SELECT buy($id)" 2>&1); sleep 0.3; done >> /tmp/orders\n`,
    0o755,
  );
  await c.addUnits({ "clerk.service": "[Service]\nExecStart=/usr/local/bin/clerk" });
  await c.run("systemctl start clerk");
  /** Each attempt, with the site that acknowledged it, or the error. */
  const attempts = () =>
    [...c.read("/tmp/orders").matchAll(/^(\d+) ?(.*)\n/gm)].map(([, id = "", answer = ""]) => ({
      id,
      answer,
    }));
  const writesAt = (site: string) => {
    const known = attempts().length;
    const look = () => attempts().length > known && attempts().at(-1)?.answer === site;
    return until(`the application writes at ${site}`, look, SLOWLY);
  };
  await writesAt("a");
  return { attempts, writesAt };
}

/** The commands that an output's "Next:" names, on its line or indented below it. */
function stepsIn(output: string): string[] {
  const next = /^Next:(.*(?:\n +.*)*)/m.exec(output)?.[1] ?? "";
  return next.split(/\n|, then /).flatMap((step) => /pointsman [^#]+/.exec(step)?.[0].trim() ?? []);
}

/** Says yes to every offer, and otherwise gives these answers, or accepts the default. */
function type(lab: Lab, machine: string, line: string, answers: readonly [RegExp, string][] = []) {
  const terminal: Terminal = lab.machine(machine).type(line, (prompt) => {
    if (prompt !== "> ") return prompt.includes("[y/N]") ? "y" : undefined;
    const question = terminal.output.split("\n").at(-2) ?? "";
    if (question.startsWith("Run them now?")) return "yes";
    if (question.startsWith("Password")) return secretOf(lab);
    return answers.find(([pattern]) => pattern.test(question))?.[1] ?? "";
  });
  return terminal;
}

/** Types the steps, and those that they print in turn, up to the first that `isLast`. Returns that one, untyped. */
async function follow(lab: Lab, machine: string, first: readonly string[], isLast: RegExp): Promise<string> {
  const steps = [...first];
  const typed: string[] = [];
  for (let step = steps.shift(); step !== undefined; step = steps.shift()) {
    if (isLast.test(step)) return step;
    // The shop stays observed. The status is read whenever nothing else is left to do.
    if (/\bshop\b/.test(step) || (step === "pointsman status" ? steps.length > 0 : typed.includes(step)))
      continue;
    assert.ok(typed.push(step) < 20, `the steps go in a circle: ${typed.join(", ")}`);
    const line = step.replace("ADDRESS", "ops@example.com").replace("HOST", MAIL_SERVER.name);
    const terminal = type(lab, machine, line);
    if (step.startsWith("pointsman invite")) {
      const site = /--site (\w)/.exec(step)?.[1];
      await type(lab, site === undefined ? "c" : `db-${site}`, await invitationOf(terminal)).succeeds();
    }
    steps.push(...stepsIn(await terminal.succeeds()));
  }
  return assert.fail(`nothing printed ${isLast}, after ${typed.join(", ")}`);
}

/** From the `enable` that was printed to a power cut. Returns what `enable` said. */
async function enableAndBreak(
  t: TestContext,
  lab: Lab,
  machine: string,
  enable: string,
  { attempts, writesAt }: Awaited<ReturnType<typeof startApplication>>,
) {
  let said = "";
  await act(t, "enabling it fails no write", async () => {
    await writesAt("a");
    const known = attempts().length;
    said = await type(lab, machine, enable).succeeds();
    await writesAt("a");
    assert.deepEqual(
      attempts()
        .slice(known)
        .filter(({ answer }) => answer !== "a"),
      [],
    );
  });
  await act(t, "the application writes at both sites during the drill that is suggested", async () => {
    const known = attempts().length;
    const [drill = "", ...rest] = stepsIn(said);
    assert.equal(drill, "pointsman drill db");
    assert.match(await type(lab, machine, drill).succeeds(), /The drill succeeded/);
    for (const step of rest) await type(lab, machine, step).succeeds();
    await writesAt("a");
    const answers = attempts()
      .slice(known)
      .map(({ answer }) => answer);
    assert.match(answers.filter(({ length }) => length === 1).join(""), /^a*b+a+$/);
    assert.doesNotMatch(answers.join("\n"), /pg_hba/);
  });
  await act(t, "after a power cut it writes at site b, which has every acknowledged row", async () => {
    await lab.machine("c").shows("status db", /ready: would fail over to b/);
    lab.machine("db-a").switchOff();
    await writesAt("b");
    const acknowledged = attempts().filter(({ answer }) => answer.length === 1);
    const rows = (await sql(lab.machine("db-b"), "\\connect orders\nTABLE orders")).split("\n");
    assert.deepEqual(
      acknowledged.filter(({ id }) => !rows.includes(id)),
      [],
    );
  });
  return said;
}

test("a database behind a DNS name is added as the manual shows", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["a", "b", "c"], everyMs: 200 }, async (lab) => {
    await installDatabases(lab, null);
    lab.point(MACHINES["db-a"][0], DB_NAME);
    const application = await startApplication(lab, DB_NAME);
    await play(lab, [...INIT, ...WITNESSES, ...AGENTS]);
    assert.deepEqual(await play(lab, ADD_DB, () => secretOf(lab)), []);
    const enable = await follow(lab, "a", stepsIn(ADD_DB[0]?.shown.join("\n") ?? ""), /enable db/);
    assert.equal(enable, ENABLE_DB[0]?.line);
    await enableAndBreak(t, lab, "a", enable, application);
  }),
);

test("a database at a virtual address is the first service", OPTIONS, (t) =>
  Lab.with({ service: NAME, machines: ["c"], everyMs: 200 }, async (lab) => {
    await installDatabases(lab, DB_ADDRESS);
    const application = await startApplication(lab, DB_ADDRESS);
    const init = type(lab, "c", `pointsman init ${DB_ADDRESS}/24`, [
      [/^Address of the service/, MACHINES["db-a"][0]],
      [/^Address of the standby/, MACHINES["db-b"][0]],
      [/^Name of the service/, "db"],
      [/^Site of this machine/, "none"],
    ]);
    const enable = await follow(lab, "c", stepsIn(await init.succeeds()), /enable db/);
    const said = await enableAndBreak(t, lab, "c", enable, application);
    assert.ok(said.includes(NETWORK_FILE), said);
    assert.match(await lab.machine("c").run("pointsman config show"), /verify:\n.*\n +probe:/);
  }),
);
