/** Which folder may import what. walls.test.ts holds every source file to this table. */
import { dirname, join } from "node:path";

/** The pure files of `kinds`, which count as part of the core. */
const SPECS = "kinds/**/spec.ts kinds/*/specs.ts";
const MODEL = `core/base core/model ${SPECS}`;
/** What all of core/witness shares. It sees most other parts of the core only through the file named after each. */
const WITNESS = `${MODEL} core/state-machine
  core/raft/{raft,types}.ts core/health/health.ts core/policy/policy.ts core/plan/plan.ts core/agent/agent.ts
  core/witness/{contract,witness-context,policy-input}.ts`;

/** The folders that act, from the lowest to the highest. */
const LAYERS = "io schema kinds config protocol text client runtime dashboard agent witness rehearse cli";

/** Everything below that layer, and the outside world. */
function below(layer: string): string {
  const layers = LAYERS.split(" ");
  return `node:* npm:* version.ts core format ${layers.slice(0, layers.indexOf(layer)).join(" ")}`;
}

/**
 * A file may import from its row's own folder, and what the row lists; imports of types count too. The last row that
 * matches a file applies. Paths leave out `src/`, and a folder includes its subfolders.
 */
const MAY_IMPORT: Readonly<Record<string, string>> = {
  "core/base": "",
  "core/raft": "core/base",
  "core/model": MODEL,
  "core/state-machine": MODEL,
  "core/health": MODEL,
  "core/policy": MODEL,
  "core/plan": MODEL,
  "core/agent": MODEL,

  "core/witness/replica": WITNESS,
  "core/witness/members": `${WITNESS} core/witness/replica`,
  "core/witness/views": `${WITNESS} core/witness/replica`,
  "core/witness/leases": `${WITNESS} core/witness/replica`,
  "core/witness/switching": `${WITNESS} core/witness/{replica,members,views,leases}`,
  "core/witness/takeover": `${WITNESS} core/witness/{replica,members,views,leases}`,
  "core/witness/status": `${WITNESS} core/witness/{replica,members,views,leases}`,
  "core/witness/alerts": `${WITNESS} core/witness/{replica,members,views,leases,switching,takeover,status}`,
  "core/witness/requests": `${WITNESS} core/witness/{replica,members,views,leases,switching,takeover,status}`,
  "core/witness/*.ts": `${WITNESS} core/witness`,

  // Turns values into bytes and back, and opens no file.
  format: "core/base core/raft/types.ts core/witness/contract.ts node:crypto",
  // The simulator has its own drivers.
  sim: `node:* npm:* core format ${SPECS}`,

  io: `${below("io")} ${SPECS}`,
  schema: `${below("schema")} kinds/spec.ts`,
  kinds: below("kinds"),
  "kinds/**/spec.ts": "core/base core/model/log/shape.ts",
  "kinds/*/specs.ts": "core/base core/model/log/shape.ts kinds/**/spec.ts",
  config: below("config"),
  protocol: below("protocol"),
  text: below("text"),
  client: below("client"),
  runtime: below("runtime"),
  dashboard: below("dashboard"),
  // Draws what a witness sends, and runs nothing of a witness.
  "dashboard/page": "npm:preact$ core/model text/words.ts dashboard/server/view.ts sim/page/browser/lanes.ts",
  agent: below("agent"),
  // Knows what a lease needs from its host, and nothing of witnesses, the wire or the command line.
  "agent/host": `node:* core/{base,model,agent} kinds/hook.ts config/host-config.ts
    io/{exec,limits} io/{outcome,files,signals,try-replace}.ts io/log/{printable,redact}.ts`,
  witness: below("witness"),
  rehearse: `${below("rehearse")} sim`,
  cli: `${below("cli")} sim`,
  "*.ts": `${below("cli")} cli`,
};

/** `*` is any part of a name, `**` any folders, and `{a,b}` either; `$` leaves out what is below. */
function matcherOf(patterns: string): RegExp {
  const source = patterns
    .trim()
    .replaceAll(".", "\\.")
    .replace(/\*\*\/|\*/g, (stars) => (stars === "*" ? "[^/]*" : "(.*/)?"))
    .replace(/[\s,]+/g, "|")
    .replaceAll("{", "(")
    .replaceAll("}", ")");
  return new RegExp(`^(${source})(/|$)`);
}

const ROWS = Object.entries(MAY_IMPORT)
  .map(([folder, listed]) => ({ files: matcherOf(folder), allowed: matcherOf(`${folder} ${listed}`) }))
  .reverse();

/** The formatter starts a line with each `import` or `export`, and with the brace that ends a long list of names. */
const IMPORT = /(?:^(?:import|export|\}).* from |^import |\b(?:import|require)\(\s*)["`]([^"`\n]+)["`]/gm;

/** The imports in `text` that the table forbids, named as in the table. `file` is relative to the repository. */
export function forbiddenImports(file: string, text: string): string[] {
  const inTable = (path: string): string => path.replace(/^src\//, "").replace(/\.(js|tsx)$/, ".ts");
  const row = ROWS.find(({ files }) => files.test(inTable(file)));
  return [...text.matchAll(IMPORT)]
    .map(([, from = ""]) => {
      if (from.startsWith(".")) return inTable(join(dirname(file), from));
      return from.startsWith("node:") ? from : `npm:${from}`;
    })
    .filter((imported) => !row?.allowed.test(imported));
}
