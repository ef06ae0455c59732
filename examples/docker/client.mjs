// The client in docker-compose.yml. It ignores DNS and keeps asking both sites, so two primaries would take turns
// in its output.
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

const SITES = { a: "10.77.0.11", b: "10.77.0.12" };
const ASK_EVERY_MS = 100;
const TIMEOUT_MS = 2000;
const SUMMARY_EVERY_MS = 15_000;

const answers = { a: 0, b: 0 };
/** The site that answered last, with the times of its first and its latest answer. */
let current = null;
let isServed = false;

const say = (text) => console.log(`${new Date().toISOString().slice(11, 21)}  ${text}`);

function ask(site) {
  return new Promise((resolve) => {
    const options = { host: SITES[site], port: 8080, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
    get(options, (response) => resolve(response.resume().statusCode === 200)).on("error", () => resolve(false));
  });
}

async function visit(site) {
  const askedAt = performance.now();
  if (!(await ask(site))) return;
  answers[site]++;
  const now = performance.now();
  if (site === current?.site) {
    if (!isServed) say(`site ${site} answers again`);
    current.last = now;
  } else if (current === null) {
    say(`site ${site} answers`);
    current = { site, first: now, last: now };
  } else {
    // A slow answer may be from before the other site took over.
    if (askedAt < current.first) return;
    say(`site ${site} answers, ${seconds(current.last)} s after the last answer of site ${current.site}`);
    current = { site, first: now, last: now };
  }
  isServed = true;
}

function seconds(since) {
  return ((performance.now() - since) / 1000).toFixed(1);
}

say(`dashboard: ${process.argv[2]}`);
setInterval(() => say(`answers so far: ${answers.a} from site a, ${answers.b} from site b`), SUMMARY_EVERY_MS);
for (;;) {
  for (const site in SITES) void visit(site);
  await sleep(ASK_EVERY_MS);
  if (isServed && seconds(current.last) >= 0.5) {
    say(`site ${current.site} has stopped answering; no site serves`);
    isServed = false;
  }
}
